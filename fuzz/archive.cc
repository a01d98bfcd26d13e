// The target archive: the file of `cairn backup`. The input is its head, then a byte and a body for
// each store and piece. Our writer makes the blocks with their checksums. The input is also read as
// a file by itself.
#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/wire.h"
#include "src/cluster/archive/state.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::archive::archive_target {

constexpr uint8_t kStore = 0, kPiece = 1;

template <class Message>
Message Parsed(std::string_view bytes) {
  Message message;
  return message.ParseFromString(std::string(bytes)) ? message : Message();
}

std::string FileOf(std::string_view input) {
  WireReader in(input);
  Writer writer;
  std::string file = writer.Begin(Parsed<cairnpb::BackupHead>(in.String()));
  while (!in.rest().empty()) {
    const bool store = in.U8() == kStore;
    const std::string_view body = in.String();
    file += store ? writer.Store(Parsed<cairnpb::BackupStore>(body)) : writer.Piece(body);
  }
  return file + writer.End();
}

void AddPieces(mvcc::SortedFiles& files, WireWriter& to) {
  StateSaver saver(files, nullptr, /*piece_bytes=*/30);
  for (std::string piece; !(piece = saver.Next().value()).empty();) {
    to.U8(kPiece);
    to.String(piece);
  }
}

// Restores all stores, opens them, and saves them again as an input. Nothing if the file is refused.
std::optional<std::string> SavedAgain(std::string_view bytes) {
  fuzz::Machine machine;
  const auto file = machine.WriteFile("/backup", bytes);
  Result<Reader> reader = Reader::Open("backup", InputOf(*file));
  if (!reader.ok()) return std::nullopt;
  std::string saved;
  WireWriter to(&saved);
  to.String(reader->head().SerializeAsString());
  while (true) {
    const auto next = reader->NextStore();
    if (!next.ok()) return std::nullopt;
    if (!*next) return saved;
    auto files = mvcc::tables::Open(machine.env().files, "/stores/" + (*next)->name()).value();
    const Result<LoadedState> state = LoadState(*reader, *files, /*bump_revision=*/0);
    if (!state.ok()) return std::nullopt;
    to.U8(kStore);
    to.String((*next)->SerializeAsString());
    AddPieces(*files, to);
    const auto store = mvcc::Store::Open(machine.env().executor, std::move(files), {}).value();
    CHECK_EQ(store->revision(), state->point.revision);
  }
}

// The tap must pass all bytes on, whatever it makes of them.
void ReadAttachments(std::string_view bytes) {
  fuzz::Machine machine;
  const auto file = machine.WriteFile("/backup", bytes);
  CHECK(FindAttachments(*file).ok());
  const auto take = [](std::string_view, std::string_view) { return OkStatus(); };
  std::string passed(bytes.size() + 1, '\0');
  passed.resize(TapAttachments(InputOf(*file), take)(passed).value());
  CHECK(passed == bytes);
}

void Read(std::string_view input) {
  ReadAttachments(input);
  for (const std::string& file : {std::string(input), FileOf(input)}) {
    if (const auto saved = SavedAgain(file)) CHECK(SavedAgain(FileOf(*saved)).has_value());
  }
}

void AddSampleStore(WireWriter& to) {
  fuzz::Machine machine;
  const auto open = [&] { return mvcc::tables::Open(machine.env().files, "/store").value(); };
  const auto store = mvcc::Store::Open(machine.env().executor, open(), {}).value();
  for (const char* key : {"a", "b", "a"}) {
    mvcc::WriteTxn& txn = store->Begin({Term(1), store->applied().index.Next()});
    CHECK(txn.Put(key, "value", /*lease=*/0).ok());
    txn.SetSystem("record", key);
    txn.Commit();
  }
  store->Flush();
  CHECK(machine.WaitUntil([&] { return store->durable() == store->applied(); }));
  AddPieces(*open(), to);
}

std::vector<std::string> Seeds() {
  cairnpb::BackupHead head;
  head.set_last_group(2);
  std::string input;
  WireWriter to(&input);
  to.String(head.SerializeAsString());
  cairnpb::BackupStore store;
  store.set_kind("etcd");
  for (const char* name : {"default", "other"}) {
    store.set_group(store.group() + 1);
    store.set_name(name);
    to.U8(kStore);
    to.String(store.SerializeAsString());
    AddSampleStore(to);
  }
  CHECK(SavedAgain(FileOf(input)) == input);
  Writer writer;
  std::string attached = writer.Begin(head, /*has_attachments=*/true);
  attached += writer.Attachment("config", "bytes");
  return {input, FileOf(input), attached + writer.End()};
}

const bool kAdded = fuzz::AddTarget("archive", {Read, Seeds});

}  // namespace cairn::archive::archive_target
