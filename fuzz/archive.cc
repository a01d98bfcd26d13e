// The target archive: a file of `cairn backup`. The first byte chooses between a whole file and the
// pieces of one store, each as a string. The target sets the checksums of those.
#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/wire.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/archive/state.h"
#include "src/store/mvcc/files/sim_files.h"

namespace cairn::archive::archive_target {

enum Form : uint8_t { kWholeFile, kPieces };

std::string FileOf(std::string_view pieces) {
  cairnpb::BackupHead head;
  head.set_last_group(1);
  cairnpb::BackupStore store;
  store.set_group(1);
  store.set_name("default");
  store.set_kind("etcd");
  Writer writer;
  std::string file = writer.Begin(head);
  file += writer.Store(store);
  for (WireReader r(pieces); !r.rest().empty();) file += writer.Piece(r.String());
  return file + writer.End();
}

std::string PiecesOf(mvcc::SortedFiles& files) {
  StateSaver saver(files, {}, /*piece_bytes=*/30);
  std::string pieces;
  for (std::string piece = *saver.Next(); !piece.empty(); piece = *saver.Next())
    WireWriter(&pieces).String(piece);
  return pieces;
}

// Restores the first store, and saves it again. Nothing if the file is refused.
std::optional<std::string> SavedAgain(std::string_view bytes) {
  fuzz::Machine machine;
  const auto file = machine.WriteFile("/given", bytes);
  auto reader = Reader::Open("given", InputOf(*file));
  if (!reader.ok() || !reader->NextStore().ok()) return std::nullopt;
  const auto files = mvcc::SimFiles::Open(machine.env().files, "/store").value();
  if (!LoadState(*reader, *files, 0).ok() || !reader->NextStore().ok()) return std::nullopt;
  return PiecesOf(*files);
}

void Read(std::string_view input) {
  const bool whole = fuzz::TakeByte(input) % 2 == kWholeFile;
  const std::optional<std::string> saved = SavedAgain(whole ? std::string(input) : FileOf(input));
  if (saved) CHECK(SavedAgain(FileOf(*saved)).has_value());
}

std::vector<std::string> Seeds() {
  fuzz::Machine machine;
  const auto files = mvcc::SimFiles::Open(machine.env().files, "/store").value();
  const auto batch = files->NewBatch();
  std::string key, value;
  mvcc::RevisionChunk chunk;
  for (const int64_t revision : {2, 3}) {
    const std::string name = "key " + std::to_string(revision);
    mvcc::EncodeVersionKey(name, {revision, 0}, &key);
    mvcc::EncodeVersion({revision, 1, 0}, "value", &value);
    batch->Put(mvcc::Family::kVersions, key, value);
    chunk.Add({revision, 0}, name);
  }
  mvcc::EncodeRevision(chunk.last(), &key);
  batch->Put(mvcc::Family::kRevisions, key, chunk.bytes());
  batch->Put(mvcc::Family::kSystem, mvcc::kDurablePointKey,
             mvcc::EncodeDurablePoint({{Term(2), LogIndex(5)}, 3, 0, 2}));
  batch->Put(mvcc::Family::kSystem, "sname", "record");
  CHECK(batch->Commit().ok());
  const std::string pieces = PiecesOf(*files);
  CHECK(SavedAgain(FileOf(pieces)) == pieces);
  return {fuzz::WithByte(kPieces, pieces), fuzz::WithByte(kWholeFile, FileOf(pieces))};
}

const bool kAdded = fuzz::AddTarget("archive", {Read, Seeds});

}  // namespace cairn::archive::archive_target
