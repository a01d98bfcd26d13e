// Incoming: a connection that another member dialled. The hello decides whether it is accepted.
// After that, this member only receives on it.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/net/transport/send_queue.h"
#include "src/net/transport/transport.h"
#include "src/net/transport/wire.h"

namespace cairn::transport {

class Incoming final : private env::StreamHandler {
 public:
  // Decides about the connection and receives its frames. Each call may Close the connection, but
  // none may destroy it.
  class Owner {
   public:
    // The other side sent its hello. True: the owner accepted it and called Accept. False: the
    // owner refused it, and the connection ends.
    virtual bool OnHello(Incoming& from, const Hello& hello) = 0;
    virtual void OnIncomingFrame(Incoming& from, ReceivedFrame frame) = 0;
    // The connection ended or delivered damaged data. It is already closed.
    virtual void OnIncomingBroken(Incoming& from, const Status& why) = 0;

   protected:
    ~Owner() = default;
  };

  Incoming(env::Executor& executor, const Options& options, std::unique_ptr<env::Stream> stream,
           Owner* owner);

  // Starts to read. A hello must arrive within the handshake timeout.
  void Start();
  // From now on frames arrive and are counted in `stats`, which must outlive the open connection.
  void Accept(const Hello& hello, PeerStats* stats, const Answer& answer);
  // Tells the other side why it is refused. The owner then closes the connection.
  void Refuse(const Answer& answer);
  // Sends the introduction that the other side asked for. The other side closes when it has read
  // it.
  void Introduce(const Answer& answer, Frame introduction);
  // The owner gets no calls afterwards.
  void Close();

  NodeId peer() const { return remote_.id; }  // kNobody before it is accepted
  const Remote& remote() const { return remote_; }
  Channel channel() const { return channel_; }
  bool introduced() const { return introduced_; }
  std::string RemoteName() const { return remote_name_; }

 private:
  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  bool ReadHello(std::string_view* bytes);
  void Break(const Status& why);

  env::Executor& executor_;
  const Options& options_;
  Owner* const owner_;
  const std::string remote_name_;
  std::unique_ptr<env::Stream> stream_;  // null when closed
  HandshakeReader hello_{HandshakeReader::Kind::kHello};
  FrameReader frames_;
  SendQueue answer_;
  env::Timer timer_{executor_};  // ends the handshake if it takes too long
  Remote remote_;
  Channel channel_ = Channel::kControl;
  PeerStats* stats_ = nullptr;
  bool introduced_ = false;  // the other side asked who is in the cluster and got an answer
};

}  // namespace cairn::transport
