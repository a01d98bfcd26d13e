// cairn-convert: reads one set of files that RocksDB wrote, and converts it into tables. cairn starts
// it (converter.h) while it holds the lock of the data directory. It is a program of its own so that
// cairn need not link RocksDB.
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "src/convert/channel.h"
#include "src/convert/conversion.h"
#include "src/convert/rocksdb_files.h"
#include "src/env/posix/file.h"

namespace cairn::convert {
namespace {

constexpr int kSocket = 0;

Result<Message> Done(const Status& status) {
  if (!status.ok()) return status;
  return Message();
}

Result<Message> Get(mvcc::SortedFiles& files, mvcc::Family family, const std::string& key) {
  std::string value;
  const Result<bool> found = files.Get(family, key, &value);
  if (!found.ok()) return found.status();
  return *found ? Message{std::move(value)} : Message();
}

// Only the end of the family gives an empty reply. An error waits until the scan begins at its place.
Result<Message> Scan(mvcc::SortedFiles& files, mvcc::Family family, const std::string& from,
                     uint64_t enough_bytes) {
  Message pairs;
  uint64_t bytes = 0;
  const auto cursor = files.NewCursor(family);
  for (cursor->Seek(from); cursor->Valid() && bytes < enough_bytes; cursor->Next()) {
    pairs.emplace_back(cursor->key());
    pairs.emplace_back(cursor->value());
    bytes += cursor->key().size() + cursor->value().size();
  }
  if (Status s = cursor->status(); !s.ok() && pairs.empty()) return s;
  return pairs;
}

Result<Message> ListParts(mvcc::SortedFiles& files) {
  const auto parts = files.Parts();
  if (!parts.ok()) return parts.status();
  Message listed;
  for (const auto& [name, bytes] : *parts)
    listed.insert(listed.end(), {name, std::to_string(bytes)});
  return listed;
}

Result<Message> Read(mvcc::SortedFiles& files, const Message& request) {
  const std::string& asked = request.at(0);
  const auto family = [&request] { return static_cast<mvcc::Family>(NumberIn(request.at(1))); };
  if (asked == verb::kSize) return Message{std::to_string(files.SizeBytes())};
  if (asked == verb::kGet) return Get(files, family(), request.at(2));
  if (asked == verb::kScan) return Scan(files, family(), request.at(2), NumberIn(request.at(3)));
  if (asked == verb::kVerify) return Done(files.Verify());
  if (asked == verb::kParts) return ListParts(files);
  if (asked == verb::kVerifyPart) return Done(files.VerifyPart({request.at(1), 0}));
  return Status(StatusCode::kUnimplemented, "cairn-convert cannot " + asked);
}

Status ConvertInPlace(std::unique_ptr<mvcc::SortedFiles> old, env::FileSystem& system,
                      const std::string& set) {
  // It may hold a batch that RocksDB never took in.
  if (Status s = env::RemoveTree(system, set + "/new"); !s.ok()) return s;
  return Convert(std::move(old), system, set, mvcc::tables::Options()).status();
}

void Serve(const std::string& set) {
  const auto reply = [](Result<Message> answer) {
    SendMessage(kSocket, EncodeReply(std::move(answer)));
  };
  env::posix::PosixFileSystem system;
  auto old = OpenRocksDbFiles(system, set);
  reply(Done(old.status()));
  if (!old.ok()) return;
  while (const std::optional<Message> request = ReceiveMessage(kSocket)) {
    const std::string& asked = request->at(0);
    if (asked == verb::kConvert) return reply(Done(ConvertInPlace(*std::move(old), system, set)));
    reply(asked == verb::kCheckRoom ? Done(CheckRoomToConvert(**old, system, set))
                                    : Read(**old, *request));
  }
}

}  // namespace
}  // namespace cairn::convert

int main(int argc, char** argv) {
  if (argc != 3 || std::string_view(argv[1]) != cairn::convert::kProtocol) {
    std::fputs(
        "cairn-convert reads the stores of releases before 0.3. The cairn of the same release runs "
        "it when needed; keep the two in one folder.\n",
        stderr);
    return 2;
  }
  cairn::convert::Serve(argv[2]);
  return 0;
}
