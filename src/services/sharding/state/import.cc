#include "src/services/sharding/state/import.h"

#include "src/services/sharding/state/coding.h"
#include "src/services/sharding/state/commands.h"

namespace cairn::sharding {

void AppendVersion(const mvcc::Change& change, std::string* to) {
  WireWriter writer(to);
  coding::PutNumber(writer, change.revision.main);
  writer.String(change.kv.key);
  coding::PutNumber(writer, change.deleted ? 0 : change.kv.version);
  if (change.deleted) return;
  coding::PutNumber(writer, change.kv.create_revision);
  coding::PutNumber(writer, change.kv.lease);
  writer.String(change.kv.value);
}

mvcc::Change ReadVersion(WireReader& from) {
  mvcc::Change change;
  change.kv.mod_revision = change.revision.main = coding::GetNumber(from);
  change.kv.key = from.String();
  change.kv.version = coding::GetNumber(from);
  change.deleted = change.kv.version <= 0;
  if (change.deleted) return change;
  change.kv.create_revision = coding::GetNumber(from);
  change.kv.lease = coding::GetNumber(from);
  change.kv.value = from.String();
  return change;
}

std::string ImportCommand(const Import& piece) {
  std::string command = coding::Begin(kImport);
  WireWriter writer(&command);
  for (const int64_t revision : {piece.base, piece.after, piece.through}) {
    coding::PutNumber(writer, revision);
  }
  writer.Varint(piece.kept);
  return command.append(piece.versions);
}

std::optional<Import> DecodeImport(std::string_view body) {
  WireReader reader(body);
  const Import piece{coding::GetNumber(reader), coding::GetNumber(reader),
                     coding::GetNumber(reader), reader.Varint(), reader.rest()};
  return reader.ok() ? std::optional(piece) : std::nullopt;
}

std::string Encode(const Imported& imported) {
  std::string bytes;
  WireWriter writer(&bytes);
  coding::PutNumber(writer, imported.base);
  coding::PutNumber(writer, imported.through);
  writer.Varint(imported.kept);
  return bytes;
}

std::optional<Imported> DecodeImported(std::string_view reply) {
  WireReader reader(reply);
  const Imported imported{coding::GetNumber(reader), coding::GetNumber(reader), reader.Varint()};
  return reader.done() ? std::optional(imported) : std::nullopt;
}

std::string ImportRequestsCommand(std::string_view records) {
  return coding::Begin(kImportRequests).append(records);
}

}  // namespace cairn::sharding
