// Splits: the pieces of the input, one for each map. They depend on the files and the Spec alone.
//
// A split is cut without a look at the bytes, so its edges fall inside records. Each edge moves
// forward to the next start of a record, and both neighbours move it alike.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

inline constexpr size_t kMaxSplits = 100'000;
inline constexpr uint32_t kMaxFilesInSplit = 100;

struct InputFile {
  std::string name;  // for messages; its suffix says whether the file is compressed
  uint64_t bytes = 0;
};

struct Split {
  uint32_t file = 0;  // its index among the job's files
  uint64_t start = 0;
  uint64_t length = 0;
  uint32_t more_files = 0;  // it also has so many whole files behind `file`

  friend bool operator==(const Split&, const Split&) = default;
};

// The splits in the order of the maps, which is that of `files`. Each file is in at least one. Not
// for NLineInputFormat, which needs the bytes: use LineSplitter. InvalidArgument: too many.
Result<std::vector<Split>> MakeSplits(const Spec& spec, std::span<const InputFile> files);

// The splits of NLineInputFormat. For each file in turn, call Begin. If it returns true, give all of
// the file's bytes to Feed, in pieces of any size.
class LineSplitter {
 public:
  explicit LineSplitter(const Spec& spec);
  ~LineSplitter();

  // False: the file is compressed or empty. It is then one split, and needs no Feed.
  bool Begin(const InputFile& file);
  // An error is final: there are too many splits.
  Status Feed(std::string_view bytes);
  Result<std::vector<Split>> Finish();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// The splits of any format, for files whose names are paths in `disk`.
Result<std::vector<Split>> MakeSplits(const Spec& spec, std::span<const InputFile> files,
                                      env::FileSystem& disk);

struct ByteRange {
  uint64_t offset = 0;
  uint64_t bytes = 0;
};

// Finds where the first record at or after `edge` starts.
class EdgeFinder {
 public:
  // An empty delimiter means LF, CRLF or CR.
  EdgeFinder(std::string_view delimiter, uint64_t edge, uint64_t file_bytes);

  // The next byte of the file that it needs. At first that is a little before the edge.
  uint64_t wanted() const { return offset_ + window_.size(); }
  // Takes the bytes at `offset`, which is at most wanted(). Those before wanted() are ignored.
  void Feed(uint64_t offset, std::string_view bytes);
  // The file's size if no record starts there or later.
  std::optional<uint64_t> found() const { return found_; }

 private:
  std::optional<uint64_t> FindLineStart() const;
  std::optional<uint64_t> FindRecordStart(uint64_t from) const;

  std::string delimiter_;
  uint64_t edge_;
  uint64_t file_bytes_;
  uint64_t offset_;  // of window_ in the file
  std::string window_;
  std::optional<uint64_t> found_;
};

// Says which bytes of a remote file a map needs: a few before its split, the split, and the rest of
// its last record. It does no I/O:
//
//     for (ByteRange r = download.Next(); r.bytes > 0; r = download.Next())
//       fetch r; append its bytes to the local file, and give them to download.Got
//
// Nearly always one range is enough. Then set MapTask::path_offset to first().
class SplitDownload {
 public:
  SplitDownload(const Spec& spec, const InputFile& file, const Split& split);

  // Where the first range begins. Each further range begins where the last one ended.
  uint64_t first() const { return first_; }
  ByteRange Next() const;
  // The next bytes, in pieces of any size. After a broken transfer, Next says what is still missing.
  void Got(std::string_view bytes);

 private:
  uint64_t file_bytes_;
  uint64_t end_;  // of the split
  EdgeFinder start_edge_;
  EdgeFinder end_edge_;
  uint64_t first_;
  uint64_t next_;
};

// The bytes of `file` that hold the split's records. `from` has the file from `from_offset` on.
Result<ByteRange> FindRecords(const Spec& spec, const InputFile& file, const Split& split,
                              env::File& from, uint64_t from_offset);

// Fills `into`. FailedPrecondition: the file has become shorter.
Status ReadInputFile(env::File& from, const InputFile& file, uint64_t offset, std::span<char> into);

}  // namespace cairn::jobs
