#include "src/services/etcd/restore/backup_file.h"

#include <algorithm>

#include "src/base/file_kind.h"
#include "src/base/quoted.h"
#include "src/cluster/archive/file.h"
#include "src/services/etcd/backup/sha256.h"

namespace cairn::etcd::restore {
namespace {

constexpr size_t kHashBytes = 32;
// Pages are a multiple of this. So what is left over tells whether there is a hash, as for etcd.
constexpr uint64_t kUnit = 512;
constexpr size_t kBlockBytes = 1 << 20;

Status NotAFile(env::FileSystem& files, const std::string& path) {
  const std::string database = path + "/member/snap/db";
  std::string advice = "give a file that `cairn backup` or `etcdctl snapshot save` wrote";
  if (files.Exists(path + "/version-2"))
    advice = "it seems to be ZooKeeper's, and `cairn import-zookeeper --snapshot` reads that";
  if (files.Exists(path + "/member/identity"))
    advice = "it seems to be a member's, and `cairn recover` makes a cluster from that";
  if (files.Exists(database))
    advice = "stop its etcd, and give " + Quoted(database) + " and --skip-hash-check";
  return {StatusCode::kInvalidArgument, Quoted(path) + " is a directory; " + advice};
}

}  // namespace

Result<BackupFile> BackupFile::Open(env::FileSystem& files, const std::string& path,
                                    bool check_hash) {
  if (files.List(path).ok()) return NotAFile(files, path);
  auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) {
    return Status(file.status().code(), "cannot read the backup: " + file.status().message());
  }
  return Read(*std::move(file), path, check_hash);
}

Result<BackupFile> BackupFile::Read(std::unique_ptr<env::File> file, const std::string& path,
                                    bool check_hash) {
  const Result<uint64_t> size = file->Size();
  if (!size.ok()) return size.status();
  const bool has_hash = *size % kUnit == kHashBytes;
  const uint64_t bytes = has_hash ? *size - kHashBytes : *size;
  const auto database = bolt::Reader::Open(*file, bytes);
  if (database.status().code() == StatusCode::kInvalidArgument) {
    const Result<std::string> begin = env::ReadUpTo(*file, 0, kFileKindBytes);
    return begin.ok() ? archive::NoBackup(path, *begin) : begin.status();
  }
  if (!database.ok()) return Explain(path, database.status());
  BackupFile backup(path, std::move(file), bytes, *database);
  if (Status s = check_hash ? backup.CheckHash(*size) : OkStatus(); !s.ok()) return s;
  return backup;
}

Status BackupFile::CheckHash(uint64_t file_bytes) const {
  if (file_bytes == bytes_) {
    return {StatusCode::kFailedPrecondition,
            Quoted(path_) +
                " has no hash at its end, so nobody can tell whether it is whole. If it is a copy "
                "of etcd's own member/snap/db, give --skip-hash-check; otherwise take another copy "
                "of the backup"};
  }
  std::string expected(kHashBytes, '\0');
  const Result<size_t> read = file_->ReadAt(bytes_, expected);
  if (!read.ok()) return read.status();
  const Result<std::string> hash = Hash("");
  if (!hash.ok()) return hash.status();
  if (*hash == expected) return OkStatus();
  return Explain(path_, {StatusCode::kDataLoss, "it does not match the hash at its end"});
}

Result<std::string> BackupFile::Hash(std::string_view salt) const {
  backup::Sha256 hash;
  hash.Add(salt);
  std::string block(kBlockBytes, '\0');
  for (uint64_t at = 0; at < bytes_; at += block.size()) {
    block.resize(std::min<uint64_t>(block.size(), bytes_ - at));
    const Result<size_t> read = file_->ReadAt(at, block);
    if (!read.ok()) return read.status();
    hash.Add(std::string_view(block).substr(0, *read));
  }
  return hash.End();
}

Status BackupFile::Explain(const std::string& path, const Status& why) {
  if (why.code() != StatusCode::kDataLoss) return why;
  return {why.code(), "the backup " + Quoted(path) + " is damaged: " + why.message() +
                          "; take another copy of the backup"};
}

}  // namespace cairn::etcd::restore
