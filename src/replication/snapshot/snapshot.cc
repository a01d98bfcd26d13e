#include "src/replication/snapshot/snapshot.h"

#include <set>

#include "src/base/checksum.h"
#include "src/base/wire.h"

namespace cairn::snapshot {
namespace {

constexpr uint8_t kFormat = 1;
// The least that a name takes besides its text: an id and a size.
constexpr size_t kLeastFileBytes = 3;

Status Malformed(std::string_view what) {
  return {StatusCode::kInvalidArgument, "malformed snapshot " + std::string(what)};
}

void PutId(WireWriter& w, GroupId group, raft::EntryId id) {
  w.Varint(group.value);
  w.Varint(id.term.value);
  w.Varint(id.index.value);
}

raft::EntryId TakeId(WireReader& r) {
  const Term term(r.Varint());
  return {term, LogIndex(r.Varint())};
}

// Whether the name means a file in the folder itself, and is not the manifest.
bool IsPlainName(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && !name.starts_with(kManifestName) &&
         name.find('/') == std::string_view::npos && name.find('\0') == std::string_view::npos;
}

}  // namespace

uint64_t Manifest::TotalBytes() const {
  uint64_t total = 0;
  for (const FileInfo& file : files) total += file.bytes;
  return total;
}

std::string EncodeManifest(const Manifest& manifest) {
  std::string bytes;
  WireWriter w(&bytes);
  w.U8(kFormat);
  w.Varint(manifest.id.term.value);
  w.Varint(manifest.id.index.value);
  w.Varint(manifest.since);
  w.Varint(manifest.files.size());
  for (const FileInfo& file : manifest.files) {
    w.String(file.name);
    w.Varint(file.bytes);
  }
  return bytes;
}

Result<Manifest> DecodeManifest(std::string_view bytes) {
  WireReader r(bytes);
  if (r.U8() != kFormat) return Malformed("manifest: not of this version");
  Manifest manifest;
  manifest.id = TakeId(r);
  manifest.since = r.Varint();
  const uint64_t count = r.Varint();
  if (!r.ok() || count > kMaxFiles || count > r.rest().size() / kLeastFileBytes) {
    return Malformed("manifest");
  }
  std::set<std::string_view> names;
  for (uint64_t i = 0; i < count; ++i) {
    const std::string_view name = r.String();
    const uint64_t size = r.Varint();
    if (!r.ok()) return Malformed("manifest: cut short");
    if (!IsPlainName(name) || !names.insert(name).second) return Malformed("manifest: file names");
    if (size > INT64_MAX) return Malformed("manifest: file size");
    manifest.files.push_back({std::string(name), size});
  }
  if (!r.done()) return Malformed("manifest: more than it should hold");
  return manifest;
}

uint64_t IdentityOf(std::string_view encoded_manifest) { return Checksum(encoded_manifest); }

std::string EncodeRequest(const Request& request) {
  std::string payload;
  WireWriter w(&payload);
  PutId(w, request.group, request.id);
  w.U64(request.identity);
  w.Varint(request.file);
  w.Varint(request.offset);
  w.Varint(request.length);
  w.Varint(request.have);
  return payload;
}

Result<Request> DecodeRequest(std::string_view payload) {
  WireReader r(payload);
  Request request;
  request.group = GroupId(r.Varint());
  request.id = TakeId(r);
  request.identity = r.U64();
  const uint64_t file = r.Varint();
  request.offset = r.Varint();
  const uint64_t length = r.Varint();
  request.have = r.Varint();
  if (!r.done() || file > kMaxFiles || length == 0 || length > kMaxPieceBytes ||
      request.offset > INT64_MAX) {
    return Malformed("request");
  }
  request.file = static_cast<uint32_t>(file);
  request.length = static_cast<uint32_t>(length);
  return request;
}

std::string EncodeWanted(const Wanted& wanted) {
  std::string payload;
  WireWriter w(&payload);
  w.Varint(wanted.group.value);
  w.Varint(wanted.least.value);
  return payload;
}

Result<Wanted> DecodeWanted(std::string_view payload) {
  WireReader r(payload);
  const GroupId group(r.Varint());
  const LogIndex least(r.Varint());
  if (!r.done()) return Malformed("wish");
  return Wanted{group, least};
}

std::string EncodeOffered(const Offered& offered) {
  std::string payload;
  WireWriter w(&payload);
  PutId(w, offered.group, offered.id);
  return payload;
}

Result<Offered> DecodeOffered(std::string_view payload) {
  WireReader r(payload);
  Offered offered;
  offered.group = GroupId(r.Varint());
  offered.id = TakeId(r);
  if (!r.done()) return Malformed("offer");
  return offered;
}

std::string EncodePieceHead(const Piece& piece) {
  std::string head;
  WireWriter w(&head);
  PutId(w, piece.group, piece.id);
  w.U64(piece.identity);
  w.Varint(piece.file);
  w.Varint(piece.offset);
  w.U8(static_cast<uint8_t>(piece.state));
  w.U64(Checksum(piece.bytes.view()));
  return head;
}

Result<Piece> DecodePiece(const SharedBytes& payload) {
  WireReader r(payload.view());
  Piece piece;
  piece.group = GroupId(r.Varint());
  piece.id = TakeId(r);
  piece.identity = r.U64();
  const uint64_t file = r.Varint();
  piece.offset = r.Varint();
  const uint8_t state = r.U8();
  const uint64_t checksum = r.U64();
  if (!r.ok() || file > kMaxFiles || state > static_cast<uint8_t>(PieceState::kLater))
    return Malformed("piece");
  piece.file = static_cast<uint32_t>(file);
  piece.state = static_cast<PieceState>(state);
  const std::string_view bytes = r.rest();
  if (Checksum(bytes) != checksum) {
    return Status(StatusCode::kDataLoss, "a piece of a snapshot was altered in transit");
  }
  piece.bytes = payload.Slice(payload.size() - bytes.size(), bytes.size());
  return piece;
}

}  // namespace cairn::snapshot
