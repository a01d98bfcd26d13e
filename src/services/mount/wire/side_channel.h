// SideChannel: a Channel on a side loop, for a user on the home loop. The socket, TLS and the copy of
// file data then cost the home loop nothing. Only frames and SharedBytes pass between the two.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "src/env/side_objects.h"
#include "src/services/mount/wire/channel.h"

namespace cairn::mount::wire {

class SideChannel final : public FrameStream {
 public:
  // It runs on the side loop.
  using Open = absl::AnyInvocable<std::unique_ptr<Channel>(Handler&)>;

  SideChannel(env::SideObjects& loop, Open open, Handler& handler);
  ~SideChannel() override;

  void Flush() override;
  void SetReading(bool on) override;
  size_t unsent_bytes() const override { return unsent_bytes_; }

 private:
  class Far;
  struct Outgoing {
    std::string frame;
    std::vector<SharedBytes> data;
  };
  struct Incoming {
    Frame frame;
    SharedBytes data;
  };

  void Add(absl::FunctionRef<void(std::string*)> encode,
           std::span<const SharedBytes> data) override;
  void Deliver(std::vector<Incoming> frames);
  void OnWritten(size_t bytes);

  Handler& handler_;
  std::vector<Outgoing> outgoing_;
  size_t unsent_bytes_ = 0;
  bool* destroyed_ = nullptr;  // set during Deliver
  env::TurnTask flush_;
  const std::shared_ptr<const env::SideObjects::Handle> far_;
};

}  // namespace cairn::mount::wire
