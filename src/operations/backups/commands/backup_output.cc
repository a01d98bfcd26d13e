#include "src/operations/backups/commands/backup_output.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/posix/file.h"

namespace cairn::backup {

// If the file stays, the next run writes over it.
BackupOutput::~BackupOutput() {
  if (lock_ != nullptr) (void)files_.Remove(PartPath());
}

Status BackupOutput::Open(const std::string& path) {
  if (env::posix::Pipe::IsNamedBy(path)) {
    auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kOut);
    if (!pipe.ok()) return pipe.status();
    pipe_ = *std::move(pipe);
    return OkStatus();
  }
  if (path.ends_with('/') || files_.List(path).ok())
    return Invalid(Quoted(path) + " is a directory; give the name of a file");
  path_ = env::posix::RealPath(path);  // a link stays a link
  auto lock = files_.Lock(PartPath());
  if (lock.status().code() == StatusCode::kUnavailable)
    return {StatusCode::kUnavailable, "another `cairn backup` is writing " + Quoted(path)};
  if (!lock.ok())
    return {lock.status().code(), "cannot write " + Quoted(path) + ": " + lock.status().message()};
  lock_ = *std::move(lock);
  auto file = files_.Open(PartPath(), env::OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  return CutTo(0);
}

Status BackupOutput::Write(std::string_view bytes) {
  const uint64_t offset = std::exchange(size_, size_ + bytes.size());
  return is_pipe() ? pipe_->Write(bytes) : file_->WriteAt(offset, bytes);
}

Status BackupOutput::CutTo(uint64_t bytes) {
  size_ = bytes;
  return file_->Truncate(bytes);
}

Status BackupOutput::Finish() {
  if (is_pipe()) return pipe_->Sync();
  if (Status s = file_->Sync(); !s.ok()) return s;
  if (Status s = files_.Rename(PartPath(), path_); !s.ok()) return s;
  lock_.reset();
  return files_.SyncDirectory(env::ParentOf(path_));
}

}  // namespace cairn::backup
