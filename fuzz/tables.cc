// The target tables: the files of a store, which a member may get from another. The input is the
// manifest without its checksum, then a name and the pieces of each file. Our writer adds checksums.
#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/store/mvcc/tables/manifest.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::mvcc::tables::tables_target {

constexpr char kSet[] = "/store";

void WriteSet(fuzz::Machine& machine, std::string_view input) {
  const Site site{machine.env().files, DataFolder(kSet), SmallOptions()};
  CHECK(site.system.CreateDirectories(site.folder).ok());
  WireReader in(input);
  std::string manifest(in.String());
  WireWriter(&manifest).U64(Checksum(manifest));
  machine.WriteFile(ManifestIn(site.folder), manifest);
  while (!in.rest().empty()) {
    const uint8_t number = in.U8();
    FileWriter file(site, number, in.U8() == 0 ? FileKind::kTable : FileKind::kValues);
    for (WireReader pieces(in.String()); !pieces.rest().empty();) file.Append(pieces.String());
    (void)file.Finish();
  }
}

void Read(std::string_view input) {
  fuzz::Machine machine;
  WriteSet(machine, input);
  const auto files = OpenToRead(machine.env().files, kSet);
  if (!files.ok()) return;
  std::string value;
  for (int i = 0; i < kFamilies; ++i) {
    const auto family = static_cast<Family>(i);
    const auto cursor = (*files)->NewCursor(family);
    // An index may name a block again and again.
    int entries = 0;
    for (cursor->Seek(""); cursor->Valid() && ++entries < 1000; cursor->Next()) {
      const Status got = (*files)->Get(family, cursor->key(), &value).status();
      CHECK(got.ok() || got.code() == StatusCode::kDataLoss, got.ToString());
      (*files)->NewCursor(family, SortedFiles::Reach::kOneKey)->Seek(cursor->key());
    }
    CHECK(cursor->status().ok() || cursor->status().code() == StatusCode::kDataLoss);
  }
  CHECK((*files)->Verify().ok(), "all checksums are right");
}

std::vector<std::string> Seeds() {
  fuzz::Machine machine;
  const Site site{machine.env().files, DataFolder(kSet), SmallOptions()};
  const auto files = Open(site.system, kSet).value();
  for (const size_t bytes : {10, 70}) {
    const auto batch = files->NewBatch();
    for (char key = 'a'; key < 'u'; key += static_cast<char>(1 + bytes / 20)) {
      batch->Put(Family::kVersions, {&key, 1}, std::string(bytes, key));
    }
    batch->Delete(Family::kLatest, "gone");
    CHECK(batch->Commit().ok());
  }
  const Manifest manifest = ReadManifest(site).value();
  const std::string encoded = EncodeManifest(manifest);
  std::string input;
  WireWriter to(&input);
  to.String(std::string_view(encoded).substr(0, encoded.size() - sizeof(uint64_t)));
  for (const auto& [number, file] : manifest.Files()) {
    const std::string bytes = env::ReadWholeFile(site.system, file->path()).value();
    std::string pieces;
    for (WireReader in(bytes); !in.rest().empty(); in.U64()) {
      WireWriter(&pieces).String(in.Bytes(in.U32()));
    }
    to.U8(static_cast<uint8_t>(number));
    to.U8(file->name() == FileName(number, FileKind::kTable) ? 0 : 1);
    to.String(pieces);
  }
  return {input};
}

const bool kAdded = fuzz::AddTarget("tables", {Read, Seeds});

}  // namespace cairn::mvcc::tables::tables_target
