#include "src/operations/stores/store_backup.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/pipe.h"
#include "src/operations/stores/prefix_filter.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/frontend/saved_cluster.h"

namespace cairn::stores {
namespace {

Status SendEtcdBackup(env::FileSystem& files, const frontend::Invocation& call, bool volume,
                      SendBytes send) {
  const std::string path = call.Get("from");
  // The member checks the hash.
  const auto backup = etcd::restore::BackupFile::Open(files, path, /*check_hash=*/false);
  if (volume && backup.status().code() != StatusCode::kNotFound) {
    return Invalid(
        "--from takes a file of `cairn backup`. To import an SQLite database, see `cairn help "
        "volume`");
  }
  if (!backup.ok()) return backup.status();
  if (call.Has("from-store"))
    return Invalid(Quoted(path) + " is a backup of a single store; leave out --from-store");
  if (call.Has("prefix"))
    return Invalid("--prefix needs a backup of `cairn backup`; this file comes back only whole");
  return SendWholeFile(backup->file(), send);
}

// Sends an archive that has only the reader's current store. It sends nothing if no key has the
// prefix, so that the member is free for the next try.
Status SendCurrentStore(archive::Reader& reader, const cairnpb::BackupStore& store,
                        const std::string& prefix, SendBytes send) {
  archive::Writer writer;
  PrefixFilter filter(prefix);
  std::string start = writer.Begin(reader.head());
  start += writer.Store(store);
  while (true) {
    const Result<std::string_view> piece = reader.NextPiece();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) break;
    const Result<std::string> kept = prefix.empty() ? std::string(*piece) : filter.Apply(*piece);
    if (!kept.ok()) return reader.Explain(kept.status());
    if (!prefix.empty() && !filter.found()) continue;
    if (Status s = send(std::exchange(start, {}) + writer.Piece(*kept)); !s.ok()) return s;
  }
  if (prefix.empty() || filter.found()) return send(start + writer.End());
  return {StatusCode::kNotFound,
          "in this backup, no key of " + Quoted(store.name()) + " begins with " + Quoted(prefix)};
}

Status CheckSavedKind(const cairnpb::BackupStore& store, bool volume) {
  const std::string &kind = store.kind(), name = Quoted(store.name());
  if (kind == "file_system")
    return Invalid(name + " is a file system in this backup; use `cairn fs create`");
  if (kind == "files")
    return Invalid(name + " has the buckets of this backup; use `cairn bucket create` for one");
  if (!placement::HasEtcdApi(kind) && kind != placement::kShardedKind) {
    return Invalid("the store " + name + " is for clients of " + kind +
                   "; `cairn restore --store=" + store.name() + "` makes a new cluster with it");
  }
  if (volume == (kind == placement::kVolumeKind)) return OkStatus();
  return Invalid(name + (volume ? " is no volume in this backup; use `cairn store create`"
                                : " is a volume in this backup; use `cairn volume create`"));
}

}  // namespace

Status SendWholeFile(env::File& file, SendBytes send) {
  const archive::Input input = archive::InputOf(file);
  std::string bytes(1 << 20, '\0');
  while (true) {
    const Result<size_t> read = input(bytes);
    if (!read.ok() || *read == 0) return read.status();
    if (Status s = send(std::string_view(bytes).substr(0, *read)); !s.ok()) return s;
  }
}

Result<std::string> SendStoreBackup(env::FileSystem& files, const frontend::Invocation& call,
                                    bool volume, cairnpb::StoreRequest* request, SendBytes send) {
  if (!call.Has("repository")) {
    // The whole file is checked before a part of it is sent, and a pipe can be read only once.
    if (env::posix::Pipe::IsNamedBy(call.Get("from")))
      return Invalid("--from cannot read a pipe; write the backup to a file first");
    if (!archive::IsArchive(files, call.Get("from"))) {
      if (Status s = SendEtcdBackup(files, call, volume, send); !s.ok()) return s;
      return std::string();
    }
  }
  const auto backup = call.open_backup();
  if (!backup.ok()) return backup.status();
  const std::string name = call.Has("from-store") ? call.Get("from-store") : request->name();
  const std::vector<cairnpb::BackupStore>& stores = (*backup)->stores();
  const auto store = std::ranges::find(stores, name, &cairnpb::BackupStore::name);
  Result<archive::Reader> reader = (*backup)->Open(name);
  if (store == stores.end())
    return Status(StatusCode::kNotFound, reader.status().message() + "; give one as --from-store");
  if (!reader.ok()) return reader.status();
  if (Status s = CheckSavedKind(*store, volume); !s.ok()) return s;
  if (!call.Has("quota")) request->set_quota_bytes(store->quota_bytes());
  // A copy under another name must not get the clients of the saved store.
  if (!call.Has("port") && name == request->name()) request->set_port(store->port());
  if (!request->has_copies() && request->members().empty() && name != placement::kDefaultStore)
    request->set_copies(store->copies());
  if (Status s = SendCurrentStore(*reader, *store, call.Get("prefix"), send); !s.ok()) return s;
  std::vector<std::string> others;
  for (const cairnpb::BackupStore& other : stores) {
    if (other.name() != name) others.push_back(other.name());
  }
  const std::string users =
      name == placement::kDefaultStore ? "The saved cluster's users are left out.\n" : "";
  if (others.empty()) return users;
  return users + "These stores of the backup are left out: " + monitor::Listed(others) + ".\n";
}

}  // namespace cairn::stores
