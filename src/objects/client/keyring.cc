#include "src/objects/client/keyring.h"

#include <utility>

#include "src/base/log.h"
#include "src/objects/client/client.h"
#include "src/objects/client/inspections.h"

namespace cairn::objects {

void LastMasters::Add(const MasterKey& master) { by_id_.Lock()->try_emplace(master.id, master); }

std::optional<MasterKey> LastMasters::Find(uint64_t id) {
  const auto by_id = by_id_.Lock();
  const auto found = by_id->find(id);
  return found != by_id->end() ? std::optional(found->second) : std::nullopt;
}

Keyring::Keyring(Client& client, const SessionOptions& options)
    : client_(client), options_(options) {
  CHECK(options.files == nullptr || options.last_masters != nullptr);
}

void Keyring::OnSession(SessionId session, const pb::WrappedKeys& wrapped) {
  session_ = session;
  wrapped_ = wrapped;
  Unwrap();
}

void Keyring::Refresh() {
  if (options_.files == nullptr || std::exchange(refreshing_, true)) return;
  client_.Inspect(
      EncodeInspection(Inspection::kKeys),
      lifetime_.Guard([this](const Result<std::string>& bytes) {
        refreshing_ = false;
        pb::WrappedKeys now;
        if (bytes.ok() && now.ParseFromString(*bytes) && now.keys_size() > wrapped_.keys_size())
          wrapped_ = now;
        Unwrap();
      }));
}

Status Keyring::Need(uint64_t id) {
  if (keys_.Has(id)) return OkStatus();
  if (!status_.ok()) return status_;
  Refresh();
  return {StatusCode::kUnavailable,
          "the member does not have the key of these bytes; see `cairn status`"};
}

void Keyring::Unwrap() {
  const Status before = std::exchange(status_, OkStatus());
  if (!is_encrypted() || options_.files == nullptr) return;
  Result<MasterKeys> masters = ReadMasterKeys(*options_.files, options_.master_key_file);
  if (masters.ok()) options_.last_masters->Add(masters->back());
  Announce(masters.ok() ? *masters : MasterKeys());
  if (keys_.Has(wrapped_.keys().rbegin()->id())) return;
  if (const auto known = options_.last_masters->Find(wrapped_.master()))
    masters = MasterKeys{*known};
  Result<DataKeys> unwrapped = DataKeys::Unwrap(wrapped_, masters);
  status_ = unwrapped.status();
  if (unwrapped.ok()) {
    keys_ = *std::move(unwrapped);
    log::Info("objects and files are encrypted", {{"master-key", log::Hex(wrapped_.master())}});
  } else if (status_.message() != before.message()) {
    log::Error("this member cannot read or write objects and files", {{"error", status_}});
  }
}

void Keyring::Announce(const MasterKeys& masters) {
  pb::LedgerCommand command;
  pb::KeyHolder& holder = *command.mutable_note_holder();
  holder.set_session(session_.value);
  holder.set_name(options_.name);
  for (const MasterKey& master : masters) holder.add_masters(master.id);
  const std::string bytes = EncodeCommand(command);
  if (std::exchange(announced_, bytes) == bytes) return;
  client_.Propose(bytes, lifetime_.Guard([this](const Result<std::string>& applied) {
    if (!applied.ok()) announced_.clear();
  }));
}

}  // namespace cairn::objects
