#include "src/objects/remote/store_calls.h"

#include <algorithm>
#include <array>
#include <utility>

#include "src/objects/chain/data_node.h"
#include "src/objects/chain/frames.h"
#include "src/objects/client/client.h"
#include "src/objects/client/inspections.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

// A reason travels as its position here, so only add to the end. All others travel as kOther.
constexpr std::array kTravellingReasons = {
    Reason::kOther,    Reason::kNone,     Reason::kTooManyRequests, Reason::kRequestTooLarge,
    Reason::kTimedOut, Reason::kNoLeader, Reason::kNoSpace,         Reason::kCorrupt};

Done<std::string> RespondWithOutcome(Respond respond) {
  return [respond = std::move(respond)](const Result<std::string>& outcome) mutable {
    std::string fields = EncodeOutcome(outcome);
    if (fields.size() > kMaxMessageBytes) {
      fields = EncodeOutcome(Status::OutcomeUnknown(StatusCode::kResourceExhausted,
                                                    "the answer is too large for the data port"));
    }
    respond({.fields = std::move(fields)});
  };
}

// Those below are common to all stores: alarms, compactions, the ends of leases.
bool IsCommandOfFiles(std::string_view bytes) {
  if (bytes.empty()) return false;
  const auto kind = static_cast<command::Kind>(bytes.front());
  return kind >= kLedgerCommand && kind < command::Kind::kRehearsal;
}

void ServeRead(Client& client, std::string_view fields, Done<std::string> done) {
  catalogpb::Read read;
  if (!read.ParseFromArray(fields.data(), static_cast<int>(fields.size())))
    return done(command::Malformed());
  client.Read(std::move(read),
              [done = std::move(done)](const Result<catalogpb::ReadReply>& reply) mutable {
                if (!reply.ok()) return done(reply.status());
                done(reply->SerializeAsString());
              });
}

// The inspection needs a ReadIndex, so an answer also shows that this member reaches a leader.
void ServeVisit(Client& client, std::string head, Done<std::string> done) {
  client.Inspect(
      EncodeInspection(Inspection::kPorts),
      [head = std::move(head), done = std::move(done)](const Result<std::string>& ports) mutable {
        if (!ports.ok()) return done(ports.status());
        done(head + *ports);
      });
}

}  // namespace

void ServeStore(DataNode& node, Client& client, bool never_alone) {
  using View = std::string_view;
  node.Serve(FrameType::kVisit, [&client, never_alone](const Peer& peer, View, Respond respond) {
    ServeVisit(client, EncodeFields(peer.address, never_alone),
               RespondWithOutcome(std::move(respond)));
  });
  node.Serve(FrameType::kCatalogRead, [&client](const Peer&, View fields, Respond respond) {
    ServeRead(client, fields, RespondWithOutcome(std::move(respond)));
  });
  node.Serve(FrameType::kPropose, [&client](const Peer&, View fields, Respond respond) {
    Done<std::string> done = RespondWithOutcome(std::move(respond));
    if (!IsCommandOfFiles(fields)) return done(command::Unknown());
    client.Propose(std::string(fields), std::move(done));
  });
  node.Serve(FrameType::kAskLeader, [&client](const Peer&, View fields, Respond respond) {
    Done<std::string> done = RespondWithOutcome(std::move(respond));
    if (fields.empty()) return done(command::Malformed());
    client.AskLeader(std::string(fields), std::move(done));
  });
  node.Serve(FrameType::kInspect, [&client](const Peer&, View fields, Respond respond) {
    client.Inspect(std::string(fields), RespondWithOutcome(std::move(respond)));
  });
}

std::string EncodeOutcome(const Result<std::string>& outcome) {
  const Status status = outcome.status();
  std::string fields = EncodeFields(status);
  if (outcome.ok()) return fields.append(*outcome);
  const auto reason = std::ranges::find(kTravellingReasons, status.reason());
  const auto position =
      reason == kTravellingReasons.end() ? 0 : reason - kTravellingReasons.begin();
  return fields.append(EncodeFields(static_cast<uint32_t>(position), status.outcome_unknown()));
}

Result<std::string> DecodeOutcome(std::string_view fields) {
  WireReader in(fields);
  Status status;
  uint32_t position = 0;
  bool unknown = false;
  if (!codec::Read(in, status) || !(status.ok() || DecodeFields(in.rest(), &position, &unknown)))
    return Status::OutcomeUnknown(StatusCode::kInternal, "a member's answer is malformed");
  if (status.ok()) return std::string(in.rest());
  const Reason reason = kTravellingReasons[position < kTravellingReasons.size() ? position : 0];
  const Status error(status.code(), reason, status.message());
  return unknown ? Status::OutcomeUnknown(error) : error;
}

}  // namespace cairn::objects
