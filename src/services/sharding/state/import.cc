#include "src/services/sharding/state/import.h"

#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {

void AppendVersion(const mvcc::Change& change, std::string* to) {
  const mvcc::KeyValue& kv = change.kv;
  codec::Append(to, change.revision.main, kv.key, change.deleted ? 0 : kv.version);
  if (!change.deleted) codec::Append(to, kv.create_revision, kv.lease, kv.value);
}

mvcc::Change ReadVersion(WireReader& from) {
  mvcc::Change change;
  mvcc::KeyValue& kv = change.kv;
  codec::Read(from, kv.mod_revision, kv.key, kv.version);
  change.revision.main = kv.mod_revision;
  change.deleted = kv.version <= 0;
  if (!change.deleted) codec::Read(from, kv.create_revision, kv.lease, kv.value);
  return change;
}

std::string ImportCommand(const Import& piece) { return coding::Command(kImport, piece); }

std::string ImportRequestsCommand(std::string_view records) {
  return coding::Command(kImportRequests, codec::Rest(records));
}

}  // namespace cairn::sharding
