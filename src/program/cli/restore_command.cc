#include "src/program/cli/restore_command.h"

#include <memory>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/env/posix/pipe.h"
#include "src/program/cli/services.h"
#include "src/program/offline/restore_archive.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/etcd/restore/restore.h"

namespace cairn::cli {
namespace {

std::string NotesOf(const etcd::restore::Restored&) { return ""; }

std::string NotesOf(const offline::RestoredArchive& restored) {
  std::vector<std::string> kinds;
  kinds.reserve(restored.stores.size());
  for (const offline::RestoredArchive::Store& store : restored.stores) kinds.push_back(store.kind);
  return NotesOn(kinds, &frontend::OutsideData::after_backup) +
         NotesOn(kinds, &frontend::OutsideData::after_going_back);
}

}  // namespace

Result<std::string> RunRestore(env::posix::RealEnv& real, datadir::RestoreOptions options,
                               const RestoreFlags& flags) {
  using env::posix::Pipe;
  offline::ArchiveOptions archive{.store = flags.store, .witness = flags.witness};
  std::unique_ptr<Pipe> pipe;
  if (Pipe::IsNamedBy(flags.backup)) {
    auto opened = Pipe::Open(flags.backup, Pipe::Direction::kIn);
    if (!opened.ok()) return opened.status();
    pipe = *std::move(opened);
    archive.pipe = [&pipe](std::span<char> into) { return pipe->Read(into); };
  }
  const bool whole = pipe != nullptr || archive::IsArchive(real.env().files, flags.backup);
  if (!whole && !flags.store.empty()) {
    const auto file = etcd::restore::BackupFile::Open(real.env().files, flags.backup, false);
    if (!file.ok()) return file.status();
    return Invalid(Quoted(flags.backup) + " is a backup of a single store; leave out --store");
  }
  Result<std::string> outcome = Status(StatusCode::kInternal, "it did not end");
  const auto done = [&](const auto& restored) {
    outcome = restored.ok() ? Result<std::string>(Describe(*restored) + NotesOf(*restored))
                            : restored.status();
    real.loop().Stop();
  };
  const auto restoring =
      whole ? offline::RestoreArchive(real.env(), std::move(options), std::move(archive), done)
            : etcd::restore::Restore(real.env(), std::move(options), done);
  real.loop().Run();
  return outcome;
}

}  // namespace cairn::cli
