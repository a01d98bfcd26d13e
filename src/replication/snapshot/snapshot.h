// The messages between two members about a snapshot: docs/reference/formats/wire.md#snapshots.
//
// Here a snapshot is a folder of files that do not change, and the id of the last entry that they
// include. Only the state machine knows what the files hold. The core decides who gets a snapshot
// (src/raft/snapshots.cc). The member makes them and puts them in use
// (src/cluster/member/snapshots/snapshots.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/raft/types.h"

namespace cairn::snapshot {

struct FileInfo {
  std::string name;
  uint64_t bytes = 0;
  friend bool operator==(const FileInfo&, const FileInfo&) = default;
};

struct Manifest {
  raft::EntryId id;
  std::vector<FileInfo> files;
  // 0: the files are the whole state. Otherwise they are an increment, which only holds what came
  // after this position. The state machine defines positions; they rise.
  uint64_t since = 0;
  uint64_t TotalBytes() const;
  friend bool operator==(const Manifest&, const Manifest&) = default;
};

inline constexpr std::string_view kManifestName = "manifest";
inline constexpr size_t kMaxFiles = 1 << 20;
inline constexpr uint32_t kMaxPieceBytes = 1 << 20;

std::string EncodeManifest(const Manifest& manifest);
// InvalidArgument for anything that EncodeManifest does not produce for a folder, such as names
// that lead elsewhere or appear twice.
Result<Manifest> DecodeManifest(std::string_view bytes);

inline constexpr uint32_t kManifestFile = 0;  // otherwise the number in the manifest, from 1

// Identifies a set of files. Even sets with the same last entry differ between members.
uint64_t IdentityOf(std::string_view encoded_manifest);

struct Request {
  GroupId group;
  raft::EntryId id;
  uint64_t identity = 0;  // 0 when asking for the manifest
  uint32_t file = kManifestFile;
  uint64_t offset = 0;
  uint32_t length = 0;
  // In a request for the manifest: the asker has everything up to this position. 0: nothing useful.
  uint64_t have = 0;
};

enum class PieceState : uint8_t {
  kHere = 0,
  kGone = 1,   // the snapshot is not, or no longer, offered
  kLater = 2,  // the right files for the asker are being made: ask again
};

struct Piece {
  GroupId group;
  raft::EntryId id;
  uint64_t identity = 0;  // from the request
  uint32_t file = kManifestFile;
  uint64_t offset = 0;
  PieceState state = PieceState::kHere;
  SharedBytes bytes;
};

// Any member that can offer a snapshot covering this index should do so. The asker has lost data of
// its own, which the leader cannot see from the asker's log.
struct Wanted {
  GroupId group;
  LogIndex least;
};

// The answer: this snapshot can be fetched.
struct Offered {
  GroupId group;
  raft::EntryId id;
};

std::string EncodeWanted(const Wanted& wanted);
Result<Wanted> DecodeWanted(std::string_view payload);
std::string EncodeOffered(const Offered& offered);
Result<Offered> DecodeOffered(std::string_view payload);

// Payloads of frames.
std::string EncodeRequest(const Request& request);
Result<Request> DecodeRequest(std::string_view payload);
// The piece's bytes follow the head.
std::string EncodePieceHead(const Piece& piece);
// DataLoss: the bytes are not those that were sent.
Result<Piece> DecodePiece(const SharedBytes& payload);

// Sends to other members. Messages may be lost.
class Link {
 public:
  virtual ~Link() = default;
  virtual void Send(NodeId to, const Request& request) = 0;
  virtual void Send(NodeId to, Piece piece) = 0;
};

}  // namespace cairn::snapshot
