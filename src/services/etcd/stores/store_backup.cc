#include "src/services/etcd/stores/store_backup.h"

#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/pipe.h"
#include "src/services/etcd/restore/backup_file.h"

namespace cairn::etcd::stores {
namespace {

Status SendWholeFile(env::File& file, SendBytes send) {
  const archive::Input input = archive::InputOf(file);
  std::string bytes(1 << 20, '\0');
  while (true) {
    const Result<size_t> read = input(bytes);
    if (!read.ok() || *read == 0) return read.status();
    if (Status s = send(std::string_view(bytes).substr(0, *read)); !s.ok()) return s;
  }
}

// Sends an archive that has only the reader's current store.
Status SendCurrentStore(archive::Reader& reader, const cairnpb::BackupStore& store,
                        SendBytes send) {
  archive::Writer writer;
  if (Status s = send(writer.Begin(reader.head())); !s.ok()) return s;
  if (Status s = send(writer.Store(store)); !s.ok()) return s;
  while (true) {
    const Result<std::string_view> piece = reader.NextPiece();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) return send(writer.End());
    if (Status s = send(writer.Piece(*piece)); !s.ok()) return s;
  }
}

Status SendFromArchive(const std::string& path, env::File& file, const std::string& name,
                       bool volume, cairnpb::StoreRequest* request, SendBytes send) {
  auto reader = archive::Reader::Open(path, archive::InputOf(file));
  if (!reader.ok()) return reader.status();
  while (true) {
    const auto next = reader->NextStore();
    if (!next.ok()) return next.status();
    if (!*next) return archive::NoSuchStore(path, name, {});
    const cairnpb::BackupStore& store = **next;
    if (store.name() != name) continue;
    if (!placement::HasEtcdApi(store.kind()) && store.kind() != placement::kShardedKind) {
      return Invalid("the store " + Quoted(name) + " is for clients of " + store.kind() +
                     "; `cairn restore --store=" + name + "` makes a new cluster with it");
    }
    if (volume != (store.kind() == placement::kVolumeKind)) {
      return Invalid(Quoted(name) +
                     (volume ? " is no volume in this backup; use `cairn store create`"
                             : " is a volume in this backup; use `cairn volume create`"));
    }
    if (request->quota_bytes() == 0) request->set_quota_bytes(store.quota_bytes());
    if (!request->has_copies() && request->members().empty() && name != placement::kDefaultStore)
      request->set_copies(store.copies());
    return SendCurrentStore(*reader, store, send);
  }
}

}  // namespace

Result<std::string> SendStoreBackup(env::FileSystem& files, const std::string& path,
                                    const std::string& store, bool volume,
                                    cairnpb::StoreRequest* request, SendBytes send) {
  // The whole file is checked before a part of it is sent, and a pipe can be read only once.
  if (env::posix::Pipe::IsNamedBy(path))
    return Invalid("--from cannot read a pipe; write the backup to a file first");
  const bool whole = archive::IsArchive(files, path);
  if (!whole) {
    // The member checks the hash.
    const auto backup = etcd::restore::BackupFile::Open(files, path, /*check_hash=*/false);
    if (volume && backup.status().code() != StatusCode::kNotFound) {
      return Invalid(
          "--from takes a file of `cairn backup`. To import an SQLite database, see `cairn help "
          "volume`");
    }
    if (!backup.ok()) return backup.status();
    if (!store.empty())
      return Invalid(Quoted(path) + " is a backup of a single store; leave out --from-store");
  }
  const auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  if (!whole) {
    if (Status s = SendWholeFile(**file, send); !s.ok()) return s;
    return std::string();
  }
  const std::string name = store.empty() ? request->name() : store;
  auto others = archive::ListStores(path, **file, name);
  if (others.status().code() == StatusCode::kNotFound)
    return Status(StatusCode::kNotFound, others.status().message() + "; give one as --from-store");
  if (!others.ok()) return others.status();
  if (Status s = SendFromArchive(path, **file, name, volume, request, send); !s.ok()) return s;
  std::erase(*others, name);
  if (others->empty()) return std::string();
  return "These stores of the backup are left out: " + monitor::Listed(*others) + ".\n";
}

}  // namespace cairn::etcd::stores
