#include "src/operations/trust/departures.h"

#include "proto/cairn/disks.pb.h"
#include "proto/cairn/monitor.pb.h"
#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/disks/calls.h"

namespace cairn::pki {

Reply<frontend::Empty> NoteLeaving(Parts& parts, const Incoming<kLeavingCall>& call) {
  const trust::AnnounceLeave announce{call.request.member, call.request.hash};
  const Result<trust::Record> noted = co_await parts.Submit(announce, call.caller);
  if (!noted.ok()) co_return noted.status();
  co_return frontend::Empty();
}

Reply<frontend::Empty> NoteLeft(Parts& parts, const Incoming<kLeftCall>& call) {
  const trust::NoteErased erased{Fingerprint(call.request)};
  const Result<trust::Record> record = co_await parts.Submit(erased);
  if (!record.ok()) co_return record.status();
  const trust::Member* const leaver = trust::FindLeaver(*record, erased.hash);
  if (leaver == nullptr)
    co_return Status(StatusCode::kPermissionDenied, "no removed member has announced this secret");
  // The disks of a successor with the same name must stay.
  const bool has_successor =
      std::ranges::count(record->members, leaver->name, &trust::Member::name) > 0;
  if (!has_successor && parts.host.stores().Find(objects::kStoreName) != nullptr) {
    diskspb::Choice choice;
    choice.set_node(leaver->name);
    const auto asked = parts.Ask(objects::calls::kRemoveDisks, choice);
    const Result<cairnpb::Objects> removed = co_await asked;
    if (!removed.ok() && removed.status().code() != StatusCode::kNotFound)
      co_return Status(StatusCode::kUnavailable, removed.status().message());
  }
  audit::Write(audit::Kind::kChange, {.service = "process",
                                      .call = "Trust/Left",
                                      .peer = call.peer,
                                      .request = JsonObject().Text("name", leaver->name).End()});
  co_return frontend::Empty();
}

}  // namespace cairn::pki
