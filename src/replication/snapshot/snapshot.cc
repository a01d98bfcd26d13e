#include "src/replication/snapshot/snapshot.h"

#include <set>

#include "src/base/checksum.h"
#include "src/base/file_fields.h"

namespace cairn::snapshot {
namespace {

constexpr uint8_t kFormat = 1;

Status Malformed(std::string_view what) {
  return {StatusCode::kInvalidArgument, "malformed snapshot " + std::string(what)};
}

// Whether the name means a file in the folder itself, and is not the manifest.
bool IsPlainName(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && !name.starts_with(kManifestName) &&
         name.find('/') == std::string_view::npos && name.find('\0') == std::string_view::npos;
}

}  // namespace

void Fields(auto& io, Is<FileInfo> auto& v) {
  io(v.name, v.bytes);
  io.Check(IsPlainName(v.name) && v.bytes <= INT64_MAX);
}
void Fields(auto& io, Is<Manifest> auto& v) {
  io(codec::Always(kFormat), v.id.term, v.id.index, v.since, v.files);
  io.Check(v.files.size() <= kMaxFiles);
}
void Fields(auto& io, Is<Request> auto& v) {
  io(v.group, v.id.term, v.id.index, codec::Fixed(v.identity), v.file, v.offset, v.length, v.have);
  io.Check(v.file <= kMaxFiles && v.offset <= INT64_MAX);
  io.Check(v.length > 0 && v.length <= kMaxPieceBytes);
}
void Fields(auto& io, Is<Wanted> auto& v) { io(v.group, v.least); }
void Fields(auto& io, Is<Offered> auto& v) { io(v.group, v.id.term, v.id.index); }
// The checksum of its bytes follows, and then they do.
void Fields(auto& io, Is<Piece> auto& v) {
  io(v.group, v.id.term, v.id.index, codec::Fixed(v.identity), v.file, v.offset,
     codec::Fixed(v.state));
  io.Check(v.file <= kMaxFiles && v.state <= PieceState::kLater);
}

uint64_t Manifest::TotalBytes() const {
  uint64_t total = 0;
  for (const FileInfo& file : files) total += file.bytes;
  return total;
}

std::string EncodeManifest(const Manifest& manifest) { return codec::Encode(manifest); }

Result<Manifest> DecodeManifest(std::string_view bytes) {
  if (WireReader(bytes).U8() != kFormat) return Malformed("manifest: not of this version");
  Manifest manifest;
  if (!codec::Decode(bytes, manifest)) return Malformed("manifest");
  std::set<std::string_view> names;
  for (const FileInfo& file : manifest.files) {
    if (!names.insert(file.name).second) return Malformed("manifest: file names");
  }
  return manifest;
}

uint64_t IdentityOf(std::string_view encoded_manifest) { return Checksum(encoded_manifest); }

std::string EncodeRequest(const Request& request) { return codec::Encode(request); }

Result<Request> DecodeRequest(std::string_view payload) {
  if (Request request; codec::Decode(payload, request)) return request;
  return Malformed("request");
}

std::string EncodeWanted(const Wanted& wanted) { return codec::Encode(wanted); }

Result<Wanted> DecodeWanted(std::string_view payload) {
  if (Wanted wanted; codec::Decode(payload, wanted)) return wanted;
  return Malformed("offer request");
}

std::string EncodeOffered(const Offered& offered) { return codec::Encode(offered); }

Result<Offered> DecodeOffered(std::string_view payload) {
  if (Offered offered; codec::Decode(payload, offered)) return offered;
  return Malformed("offer");
}

std::string EncodePieceHead(const Piece& piece) {
  return codec::Encode(piece, codec::Fixed(Checksum(piece.bytes.view())));
}

Result<Piece> DecodePiece(const SharedBytes& payload) {
  Piece piece;
  uint64_t checksum = 0;
  std::string_view bytes;
  if (!codec::Decode(payload.view(), piece, codec::Fixed(checksum), codec::Rest(bytes)))
    return Malformed("piece");
  if (Checksum(bytes) != checksum) {
    return Status(StatusCode::kDataLoss, "a piece of a snapshot was altered in transit");
  }
  piece.bytes = payload.Slice(payload.size() - bytes.size(), bytes.size());
  return piece;
}

}  // namespace cairn::snapshot
