// Channel: one connection of a link, on either side. It turns bytes into frames and back.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/env/network.h"
#include "src/net/framing/framing.h"
#include "src/services/mount/wire/frames.h"

namespace cairn::mount::wire {

size_t SizeOf(std::span<const SharedBytes> data);

// What the users of a connection see, whether it runs on their own loop or on another.
class FrameStream {
 public:
  // No event comes inside a call of the stream. In an event the handler may destroy the stream.
  class Handler {
   public:
    // `data` has a block of its own, and may be kept.
    virtual void OnFrame(Frame&& frame, SharedBytes data) = 0;
    // unsent_bytes() has fallen. It comes at the latest when that is 0 again after a Flush.
    virtual void OnDrained() {}
    // The last event. InvalidArgument: the peer has sent a bad frame.
    virtual void OnEnd(const Status& why) = 0;

   protected:
    ~Handler() = default;
  };

  // Frames that wait are lost. To send a last one, call Flush first.
  virtual ~FrameStream() = default;

  // The frames of a turn leave together, at its end. `data` is the frame's file data, in pieces.
  // Large pieces are not copied.
  void Send(const Frame& frame, std::span<const SharedBytes> data = {});
  // The same for a head and fields from Encode.
  void SendEncoded(std::string_view frame, std::span<const SharedBytes> data = {});
  // Gives the socket what it has room for, without waiting for the end of the turn.
  virtual void Flush() = 0;
  // Frames that are being read still come after a pause.
  virtual void SetReading(bool on) = 0;
  // The stream sets no limit on them.
  virtual size_t unsent_bytes() const = 0;

 private:
  virtual void Add(absl::FunctionRef<void(std::string*)> encode,
                   std::span<const SharedBytes> data) = 0;
};

class Channel final : public FrameStream, private env::StreamHandler {
 public:
  // A mount's side. Frames may be sent at once.
  Channel(env::Executor& executor, env::Network& network, const env::Address& address,
          Handler& handler);
  // A gateway's side. The first frame must be a Hello or a Join, within kMaxGreetingBytes.
  Channel(env::Executor& executor, std::unique_ptr<env::Stream> accepted, Handler& handler);
  ~Channel() override;

  void Flush() override;
  void SetReading(bool on) override;
  size_t unsent_bytes() const override { return output_.bytes(); }

 private:
  Channel(env::Executor& executor, std::unique_ptr<env::Stream> stream, Handler& handler,
          bool accepted);

  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  // Takes a head and fields from `bytes`, and returns whether they are complete.
  bool ReadFields(std::string_view& bytes);
  void Add(absl::FunctionRef<void(std::string*)> encode,
           std::span<const SharedBytes> data) override;

  std::unique_ptr<env::Stream> stream_;
  Handler& handler_;
  bool* destroyed_ = nullptr;  // set during OnData
  bool awaits_greeting_;
  bool bad_ = false;
  bool ended_ = false;

  std::string partial_;         // a head and fields that came in several reads
  std::optional<Frame> frame_;  // it waits for its file data
  SharedBytes data_;
  std::span<char> missing_;  // of `data_`

  framing::Outbox<> output_;
  bool writable_;
  env::TurnTask flush_;
};

}  // namespace cairn::mount::wire
