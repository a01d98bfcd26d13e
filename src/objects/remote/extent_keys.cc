#include "src/objects/remote/extent_keys.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/wire.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/client/inspections.h"
#include "src/objects/client/keyring.h"
#include "src/objects/ledger/records.h"
#include "src/objects/remote/store_calls.h"

namespace cairn::objects {
namespace {

// Nothing: no keys come with this call. For a command, the answer has the number, if there is one.
std::optional<ExtentId> ExtentOfCall(FrameType type, std::string_view fields) {
  WireReader in(fields);
  const uint8_t kind = in.U8();
  if (type == FrameType::kInspect && Inspection{kind} == Inspection::kLocate)
    return ExtentId{in.U64(), in.U64()};
  pb::LedgerCommand command;
  if (type == FrameType::kPropose && command::Kind{kind} == kLedgerCommand &&
      ParseRecord(in.rest(), &command) &&
      (command.has_create_extent() || command.has_open_session())) {
    return ExtentId{0, command.create_extent().random()};
  }
  return std::nullopt;
}

class KeyGiver {
 public:
  explicit KeyGiver(Session* session) : session_(session) {}

  bool LacksKeys() const { return session_ != nullptr ? !session_->CheckKeys().ok() : was_asked_; }

  // If the key stays away, the caller asks again.
  void AddKey(ExtentId extent, CallAnswer& answer) {
    Result<pb::LedgerReply> reply = DecodeLedgerReply(DecodeOutcome(answer.fields));
    if (!reply.ok() || (reply->key() == 0 && !reply->has_keys())) return;
    was_asked_ = true;
    if (reply->has_keys()) reply->mutable_keys()->clear_secrets();
    if (extent.number == 0) extent.number = reply->extent();
    Keyring* keyring = session_ != nullptr && reply->key() != 0 ? session_->keyring() : nullptr;
    if (keyring != nullptr && keyring->Need(reply->key()).ok())
      reply->set_extent_key(keyring->keys().Derive(reply->key(), extent));
    answer.fields = EncodeOutcome(reply->SerializeAsString());
  }

 private:
  Session* const session_;
  bool was_asked_ = false;  // only so does a member without a session learn of the encryption
};

}  // namespace

void ServeExtentKeys(DataNode& node, Session* session) {
  const auto giver = std::make_shared<KeyGiver>(session);
  for (const FrameType type : {FrameType::kVisit, FrameType::kPropose, FrameType::kInspect}) {
    node.Serve(type, [giver, type, serve = node.TakeHandler(type)](
                         const Peer& peer, std::string_view fields, Respond respond) mutable {
      const bool gets_keys = peer.kind == PeerKind::kWorker || peer.kind == PeerKind::kGateway;
      if (type == FrameType::kVisit && gets_keys && giver->LacksKeys()) {
        const Status why(StatusCode::kUnavailable, "this member lacks the master key");
        return respond({.fields = EncodeOutcome(why)});
      }
      const std::optional<ExtentId> extent = ExtentOfCall(type, fields);
      if (!extent || !gets_keys) return serve(peer, fields, std::move(respond));
      serve(peer, fields, [giver, extent, then = std::move(respond)](CallAnswer answer) mutable {
        giver->AddKey(*extent, answer);
        then(std::move(answer));
      });
    });
  }
}

}  // namespace cairn::objects
