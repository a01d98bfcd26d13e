// Channel: one connection of a link, on either side. It turns bytes into frames and back.
#pragma once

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

class Channel final : private env::StreamHandler {
 public:
  // No event comes inside a call of the channel. In an event the handler may destroy the channel.
  class Handler {
   public:
    // `data` has a block of its own, and may be kept.
    virtual void OnFrame(Frame&& frame, SharedBytes data) = 0;
    // unsent_bytes() has fallen to 0, after the socket was full.
    virtual void OnDrained() {}
    // The last event. InvalidArgument: the peer has sent a bad frame.
    virtual void OnEnd(const Status& why) = 0;

   protected:
    ~Handler() = default;
  };

  // A mount's side. Frames may be sent at once.
  Channel(env::Executor& executor, env::Network& network, const env::Address& address,
          Handler& handler);
  // A gateway's side. The first frame must be a Hello or a Join, within kMaxGreetingBytes.
  Channel(env::Executor& executor, std::unique_ptr<env::Stream> accepted, Handler& handler);
  // Frames that wait are lost. To send a last one, call Flush first.
  ~Channel() override;

  void SetHandler(Handler& handler) { handler_ = &handler; }

  // The frames of a turn leave together, at its end. `data` is the frame's file data, in pieces.
  // Large pieces are not copied.
  void Send(const Frame& frame, std::span<const SharedBytes> data = {});
  // The same for a head and fields from Encode.
  void SendEncoded(std::string_view frame, std::span<const SharedBytes> data = {});
  // Gives the socket what it has room for, now.
  void Flush();
  // Frames of the read in progress still come after a pause.
  void SetReading(bool on);

  // The channel sets no limit on them.
  size_t unsent_bytes() const { return output_.bytes(); }
  // Valid until the channel is destroyed.
  const env::Stream& stream() const { return *stream_; }

 private:
  Channel(env::Executor& executor, std::unique_ptr<env::Stream> stream, Handler& handler,
          bool accepted);

  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  // Takes a head and fields from `bytes`, and returns whether they are complete.
  bool ReadFields(std::string_view& bytes);
  void Attach(std::span<const SharedBytes> data);

  std::unique_ptr<env::Stream> stream_;
  Handler* handler_;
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
