// Channel: one connection of the data port. It does the handshake, and passes frames on only after
// the peer has proved who it is, and while its token works. Never destroy it inside one of its events; Close it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/env/network.h"
#include "src/net/framing/framing.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/port.h"
#include "src/objects/disk/blocks.h"

namespace cairn::objects {

class Channel final : private env::StreamHandler {
 public:
  class Handler {
   public:
    // The peer has proved itself.
    virtual void OnTrusted() {}
    // Blocks follow. To leave them in the socket until Resume, return false. The rest of one read
    // from the socket is then kept here.
    virtual bool OnBlocksAhead(const FrameHead& /*head*/) { return true; }
    // Returns false if the frame breaks the protocol. `blocks` are not verified.
    virtual bool OnFrame(const FrameHead& head, std::string_view fields, SharedBytes blocks) = 0;
    // unsent_block_bytes() has fallen.
    virtual void OnBlocksSent() {}
    // The last event. Unauthenticated: another key or version. InvalidArgument: a bad frame.
    virtual void OnEnd(const Status& why) = 0;

   protected:
    ~Handler() = default;
  };

  // A client.
  Channel(Port& port, Handler& handler, const env::Address& address);
  // A server.
  Channel(Port& port, Handler& handler, std::unique_ptr<env::Stream> accepted);

  // The frames of a turn leave together, and none before the handshake. `loan` ends once the socket
  // has taken the blocks.
  void Send(FrameType type, uint32_t call, std::string_view fields, SharedBytes blocks = {},
            Budget::Loan loan = {});
  // Inside OnFrame: later frames wait until Resume.
  void Pause() { paused_ = true; }
  void Resume();
  // Drops all that still comes. The peer can then read what was sent, which a reset might destroy.
  void IgnoreInput();
  // No event follows.
  void Close();
  // As if OnFrame had returned false.
  void EndForBadFrame();

  bool closed() const { return stream_ == nullptr; }
  bool trusted() const { return expected_ == FrameType{}; }
  bool in_tls_handshake() const { return !closed() && !trusted() && stream_->IsEncrypted(); }
  // A part of a frame has come, and the channel is ready for the rest.
  bool mid_frame() const { return !paused_ && !frame_.empty(); }
  bool has_unsent() const { return !output_.empty(); }
  size_t unsent_block_bytes() const { return output_.data_bytes(); }
  // Whether any byte has moved in this direction since the last call.
  bool TakeReceived() { return std::exchange(received_, false); }
  bool TakeSent() { return std::exchange(sent_, false); }
  const std::string& peer() const { return who_.address; }
  // Until it is trusted, this is a mere claim.
  const Peer& who() const { return who_; }

 private:
  struct EarlyFrame {
    FrameType type;
    uint32_t call;
    std::string fields;
    SharedBytes blocks;
    Budget::Loan loan;
  };

  Channel(Port& port, Handler& handler, std::unique_ptr<env::Stream> stream, std::string peer,
          FrameType expected);

  void OnConnected() override;
  void OnData(std::string_view bytes) override;
  std::span<char> NextBuffer() override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  void Consume(std::string_view bytes);
  // These take a part of a frame from `bytes`, and return whether it is complete.
  bool ReadFields(std::string_view& bytes);
  bool ReadBlocks(std::string_view& bytes);
  void Dispatch();
  bool Deliver(std::string_view fields);
  Status Shake(std::string_view fields);
  Status Challenge();
  Status Prove();
  void ChooseSecret();
  void Trust();
  Status CheckPeer();
  bool IsSigned(FrameType type) const;
  std::string NextSignature(FrameType type, uint32_t call, std::string_view fields);
  std::string NewNonce();
  void Greet(FrameType type, std::string_view fields);
  void Flush();
  void End(const Status& why);

  Port& port_;
  Handler& handler_;
  std::unique_ptr<env::Stream> stream_;
  const bool is_client_;
  Peer who_;

  FrameType expected_;  // the next frame of the handshake
  std::string client_nonce_;
  std::string server_nonce_;
  std::string server_proof_;
  uint32_t peer_version_ = 0;
  uint64_t peer_id_ = 0;
  PortKey proved_;               // with the secret of these two ends; empty: they have none
  uint64_t checked_roster_ = 0;  // its version
  std::string signing_key_;      // of the client's frames; empty with an old token
  uint64_t signed_ = 0;

  std::string frame_;   // the head and the fields, as far as they have come
  std::string joined_;  // the fields of the More frames before it
  FrameHead head_;
  bool has_fields_ = false;
  BlockBuffer blocks_;
  std::span<char> missing_;  // of `blocks_`
  bool paused_ = false;
  bool ignoring_ = false;
  bool received_ = false;
  std::string unread_;

  std::string greeting_;           // frames of the handshake, which go first
  std::vector<EarlyFrame> early_;  // they are signed after it
  framing::Outbox<Budget::Loan> output_;
  bool writable_ = true;
  bool sent_ = false;
  env::TurnTask flush_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
