#include "src/operations/sites/files_feed.h"

#include <utility>

#include "src/cluster/archive/parts.h"
#include "src/operations/backups/repository/chain.h"
#include "src/store/mvcc/codec.h"

namespace cairn::standby {
namespace {

namespace follow = objects::follow;

// An entry then takes a millisecond or two.
constexpr size_t kKeysInEntry = 512, kBytesInEntry = 256 << 10;

Status FeedKeys(const backup::Repository& repository, const backup::SavedStore& from,
                const backup::SavedStore& to, follow::Keys keys, const std::string& last_key,
                const ProposeFollow& propose) {
  size_t bytes = 0;
  const auto send = [&] {
    const Status sent = keys.changes.empty() ? OkStatus() : propose(keys).status();
    keys.changes.clear();
    bytes = 0;
    return sent;
  };
  backup::BlobReader blobs(repository);
  const Status visited = backup::VisitChangedKeys(
      blobs, from, to, "", [&](std::string_view key, std::optional<std::string_view> value) {
        if (key <= last_key || !follow::TakesKey(key)) return OkStatus();
        keys.changes.emplace_back(key, value);
        bytes += key.size() + value.value_or("").size();
        return keys.changes.size() < kKeysInEntry && bytes < kBytesInEntry ? OkStatus() : send();
      });
  return visited.ok() ? send() : visited;
}

// An empty `from` replaces everything.
Status FeedTurn(const backup::Repository& repository, const std::string& from,
                const std::string& to, version::Version format, const ProposeFollow& propose) {
  const std::optional<Label> earlier = Label::Parse(from), later = Label::Parse(to);
  if (!later || (!from.empty() && (!earlier || !earlier->LeadsTo(*later))))
    return {StatusCode::kFailedPrecondition, "the backup does not continue the applied one"};
  follow::Finish finish{.turn = backup::RandomNumber() | 1, .records = {}};
  if (format >= version::kSeventh) {
    finish.hold = later->manifest.id.run;
    finish.cluster = later->manifest.cluster;
  }
  const bool saved = !later->store().name.empty();
  // Damage here should show before anything changes.
  if (saved) {
    auto records = ReadSystemRecords(repository, later->store(), "");
    if (!records.ok()) return records.status();
    finish.records = *std::move(records);
    std::erase_if(finish.records,
                  [](const auto& each) { return !follow::TakesRecord(each.first); });
  }
  const Result<std::string> last_key = propose(follow::Begin{finish.turn, from, to});
  if (!last_key.ok()) return last_key.status();
  if (saved) {
    const Status fed = FeedKeys(repository, earlier ? earlier->store() : backup::SavedStore(),
                                later->store(), {finish.turn, {}}, *last_key, propose);
    if (!fed.ok()) return fed;
  }
  for (;;) {
    const Result<std::string> more = propose(finish);
    if (!more.ok() || more->empty()) return more.status();
  }
}

// The earlier backup is pruned or damaged, or is of another history.
bool NeedsAll(const Status& failure) {
  return failure.code() == StatusCode::kFailedPrecondition ||
         failure.code() == StatusCode::kDataLoss;
}

}  // namespace

Result<std::string> FeedFiles(const backup::Repository& repository, const Label& to,
                              const std::optional<follow::Record>& present, version::Version format,
                              const ProposeFollow& propose) {
  std::string applied = present ? present->applied : "";
  // Keys of a turn that was interrupted may be in no later backup's changes.
  if (present && !present->target.empty()) {
    const Status ended = FeedTurn(repository, applied, present->target, format, propose);
    if (!ended.ok() && !NeedsAll(ended)) return ended;
    applied = ended.ok() ? present->target : "";
  }
  if (const auto label = Label::Parse(applied); label && label->HasSameState(to)) return applied;
  const std::string target = to.Encode();
  Status status = FeedTurn(repository, applied, target, format, propose);
  if (NeedsAll(status) && !applied.empty())
    status = FeedTurn(repository, "", target, format, propose);
  if (!status.ok()) return Status(status.code(), "the store `files`: " + status.message());
  return target;
}

Result<std::map<std::string, std::string>> ReadSystemRecords(const backup::Repository& repository,
                                                             const backup::SavedStore& store,
                                                             std::string_view prefix) {
  const std::string system{static_cast<char>(archive::kRecordsPart), mvcc::kSystemRecordPrefix};
  backup::BlobReader blobs(repository);
  backup::StoreReader reader(blobs, store, system + std::string(prefix));
  std::map<std::string, std::string> records;
  for (;;) {
    const Result<std::vector<backup::Entry>> entries = reader.Next();
    if (!entries.ok()) return entries.status();
    if (entries->empty()) return records;
    for (const backup::Entry& entry : *entries)
      records.emplace(entry.key.substr(system.size()), entry.value);
  }
}

}  // namespace cairn::standby
