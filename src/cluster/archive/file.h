// An archive is the file that `cairn backup` writes: a head, and then one store after another, each
// in pieces. *Attachments* may follow: named files with the bytes of objects and files.
// docs/reference/formats/backup.md#backup-file has the format.
//
// It is written and read from front to back, one block at a time. All calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/cairn/backup.pb.h"
#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::archive {

// Makes the bytes of an archive. Call Begin, then Store and its Pieces for each store, then Attachment
// if Begin has announced any, then End.
// A copy goes on from the same place, so the caller can take back what it has written since.
class Writer {
 public:
  std::string Begin(const cairnpb::BackupHead& head, bool has_attachments = false);
  std::string Store(const cairnpb::BackupStore& store);
  std::string Piece(std::string_view piece);
  std::string Attachment(std::string_view name, std::string_view bytes);
  std::string End();

 private:
  std::string Block(uint8_t kind, std::string_view body);

  uint64_t checksum_ = 0;
};

// Reads the next bytes. It returns fewer than there is room for only at the end.
using Input = std::function<Result<size_t>(std::span<char> into)>;
// `file` outlives the result.
Input InputOf(env::File& file);

// Every error has one line, which names the file and says what to do. InvalidArgument: it is no
// archive. DataLoss: it is cut or damaged. Others come from the input.
class Reader {
 public:
  // `name` is for messages.
  static Result<Reader> Open(std::string name, Input input);

  const cairnpb::BackupHead& head() const { return head_; }
  // Skips the rest of the current store. No value: the whole file has been read, and is sound.
  Result<std::optional<cairnpb::BackupStore>> NextStore();
  // Empty: the current store has no more. The view is valid until the next call.
  Result<std::string_view> NextPiece();
  // Of all that has been read.
  uint64_t checksum() const { return checksum_; }
  // Adds the file's name to DataLoss, and what to do. Other errors stay.
  Status Explain(const Status& why) const;

 private:
  Reader(std::string name, Input input) : name_(std::move(name)), input_(std::move(input)) {}
  Status ReadStart();
  Status Read(size_t bytes, std::string* to);
  Status ReadBlock();
  Status Damaged(std::string why) const { return Explain({StatusCode::kDataLoss, std::move(why)}); }
  bool Admit(const cairnpb::BackupStore& store);

  std::string name_;
  Input input_;
  cairnpb::BackupHead head_;
  uint64_t checksum_ = 0;
  uint8_t kind_ = 0;  // of the block in `body_`; 0: that block has been used
  std::string body_;
  uint64_t group_ = 0;  // of the current store
  std::set<uint64_t> groups_;
  std::set<std::string> names_;
};

// Where an attachment's bytes are in the archive.
struct Attachment {
  uint64_t offset = 0, size = 0;
};
using Attachments = std::map<std::string, Attachment>;
// Reads only the beginnings of the blocks, and so checks no sums. It ends at a block that makes no
// sense.
Result<Attachments> FindAttachments(env::File& file);
// Whether the file begins like an archive with attachments. False if it cannot be read.
bool HasAttachments(env::FileSystem& files, const std::string& path);

// For an archive that can be read only once. The result gives the same bytes as `input`, and shows
// `take` each attachment that passes. Only a Reader's end proves that these were sound.
using TakeAttachment = std::function<Status(std::string_view name, std::string_view bytes)>;
Input TapAttachments(Input input, TakeAttachment take);

// Checks the whole file, and returns the names of its stores. NotFound: `wanted` is not empty, and
// is not among them.
Result<std::vector<std::string>> ListStores(const std::string& name, env::File& file,
                                            const std::string& wanted);
Status NoSuchStore(const std::string& name, const std::string& wanted,
                   const std::vector<std::string>& stores);

// Whether the file begins like an archive. False if it cannot be read.
bool IsArchive(env::FileSystem& files, const std::string& path);
// The error for a file that is no backup of any kind. It says what the file seems to be.
Status NoBackup(const std::string& name, std::string_view first_bytes);

}  // namespace cairn::archive
