#include "sim/mount/program.h"

#include <fmt/format.h>

#include <cerrno>

#include "src/services/mount/client/flags.h"

namespace cairn::sim::fs {
namespace {

constexpr uint64_t kLargestOffset = 6 * kPageBytes;
constexpr uint32_t kDirectoryMode = mount::ModeOf(mount::FileType::kDirectory, 0755);

}  // namespace

Program::Program(const Place& place, const Habits& habits, uint64_t owner)
    : place_(place), habits_(habits), owner_(owner), random_(place.device.random().Fork()) {}

Syscall Program::Begin(const std::string& name) {
  return {.kernel = place_.kernel_number,
          .began = place_.tree.Tick(),
          .name = name,
          .locked_in = locked_in_};
}

void Program::End(const Syscall& call, int error) {
  place_.tree.OnReturn(call);
  ++place_.counts["calls"];
  if (error == EINTR) ++place_.counts["interrupted calls"];
  if (error == EIO) ++place_.counts["reported losses"];
}

env::Duration Program::ThinkTime() {
  const env::Duration until_storm = habits_.UntilStorm(place_.device.now());
  if (habits_.period - until_storm < kStorm) return env::sim::Upto(random_, kStorm / 50);
  return random_.Chance(0.7) ? until_storm : env::sim::Upto(random_, until_storm);
}

Routine Program::Loop() {
  while (!stopping_) {
    co_await place_.device.Sleep(ThinkTime());
    Syscall call = Begin("");
    File& file = files_[random_.Below(files_.size())];
    const uint64_t choice = random_.Below(100);
    int error = 0;
    if (choice < (locked_file_.inode != nullptr ? 15 : habits_.locking)) {
      error = co_await LockOrUnlock(call);
    } else if (choice < 25 && locked_file_.inode != nullptr) {
      error = co_await Write(call, locked_file_);
    } else if (choice < 60 && file.inode != nullptr) {
      error = co_await Use(call, file);
    } else if (choice < 60) {
      error = co_await Open(call, file);
    } else if (!random_.Chance(habits_.changing)) {
      error = co_await Look(call);
    } else if (choice < 92) {
      error = co_await ChangeNames(call);
    } else {
      error = co_await ChangeAttributes(call);
    }
    if (habits_.dirsync && error == 0) {
      for (const Stamp change : call.changes) place_.tree.Promise(change);
    }
    End(call, error);
    if (random_.Chance(0.01)) place_.kernel.Shrink();
  }
  Syscall call = Begin("exit");
  for (File& file : files_)
    if (file.inode != nullptr) co_await place_.kernel.Close(call, file, owner_);
  if (locked_file_.inode != nullptr) co_await place_.kernel.Close(call, locked_file_, owner_);
  locked_in_ = {};  // TouchRoot may follow
  co_return 0;
}

// ---- Paths ----

std::string Program::AnyName(bool directory) {
  return fmt::format("{}{}{}", habits_.stem, directory ? 'd' : 'f',
                     random_.Below(directory ? habits_.directories : habits_.files));
}

std::set<std::string> Program::AllNames() const {
  std::set<std::string> names;
  for (size_t i = 0; i < habits_.directories; ++i)
    names.insert(fmt::format("{}d{}", habits_.stem, i));
  for (size_t i = 0; i < habits_.files; ++i) names.insert(fmt::format("{}f{}", habits_.stem, i));
  return names;
}

Routine Program::Walk(Syscall& call, InodePtr* directory, bool deep) {
  *directory = place_.kernel.root();
  call.name += " ";
  while (random_.Chance(deep ? 0.9 : habits_.deeper)) {
    const std::string name = AnyName(true);
    InodePtr next;
    if (const int error = co_await place_.kernel.Step(call, *directory, name, &next))
      co_return error;
    if (next == nullptr || !next->is(mount::FileType::kDirectory)) break;
    call.name += name + "/";
    *directory = next;
  }
  co_return 0;
}

Routine Program::FindByHandle(Syscall& call, InodePtr* inode) {
  const Ino ino = place_.tree.AnyInode(random_);
  call.name += fmt::format(" by handle {:x}", ino.value);
  co_return co_await place_.kernel.FindByHandle(call, ino, inode);
}

Routine Program::Find(Syscall& call, InodePtr* inode) {
  if (random_.Chance(habits_.by_handle)) co_return co_await FindByHandle(call, inode);
  InodePtr directory;
  if (const int error = co_await Walk(call, &directory)) co_return error;
  const std::string name = AnyName(random_.Chance(0.2));
  call.name += name;
  if (const int error = co_await place_.kernel.Step(call, directory, name, inode)) co_return error;
  co_return *inode != nullptr ? 0 : ENOENT;
}

// ---- Calls by name ----

Routine Program::Look(Syscall& call) {
  ModelKernel& kernel = place_.kernel;
  const uint64_t choice = random_.Below(10);
  call.name = choice < 2 ? "list" : choice < 3 ? "getxattr" : "stat";
  InodePtr inode;
  if (choice < 2 || choice == 3) {
    if (const int error = co_await Walk(call, &inode)) co_return error;
  } else if (const int error = co_await Find(call, &inode)) {
    co_return error;
  }
  if (choice < 2) co_return co_await kernel.List(call, inode, AllNames());
  if (choice < 3) co_return co_await kernel.GetXattr(call, inode);
  co_return co_await kernel.Stat(call, inode);
}

Routine Program::ChangeNames(Syscall& call) {
  ModelKernel& kernel = place_.kernel;
  const uint64_t choice = random_.Below(10);
  const bool of_directory = choice < 2 || random_.Chance(choice < 5 ? 0.2 : 0.5);
  call.name = choice < 2 ? "make" : choice < 3 ? "link" : choice < 5 ? "unlink" : "rename";
  InodePtr directory, other;
  if (const int error = co_await Walk(call, &directory, choice < 2)) co_return error;
  const std::string name = AnyName(of_directory);
  call.name += name;
  if (choice < 2) {
    const auto type = random_.Chance(0.9) ? mount::FileType::kDirectory : mount::FileType::kSymlink;
    co_return co_await kernel.Make(call, directory, name, mount::ModeOf(type, 0755));
  }
  if (choice < 3) {
    if (const int error = co_await Find(call, &other)) co_return error;
    co_return co_await kernel.Link(call, other, directory, name);
  }
  if (choice < 5) co_return co_await kernel.Unlink(call, directory, name);
  if (const int error = co_await Walk(call, &other, of_directory)) co_return error;
  mount::item::Rename rename{directory->ino, name, other->ino, AnyName(of_directory)};
  if (random_.Chance(0.3)) rename.how = static_cast<mount::item::Rename::How>(random_.Below(3));
  call.name += rename.to_name;
  co_return co_await kernel.Rename(call, directory, other, rename);
}

Routine Program::ChangeAttributes(Syscall& call) {
  const uint64_t choice = random_.Below(4);
  call.name = choice == 0 ? "setxattr" : choice == 1 ? "chmod" : "truncate";
  InodePtr inode;
  if (const int error = co_await Find(call, &inode)) co_return error;
  const std::string value = std::to_string(call.began);
  if (choice == 0) co_return co_await place_.kernel.SetXattr(call, inode, value);
  mount::item::SetAttributes change{.ino = inode->ino};
  if (choice == 1) {
    change.mode = static_cast<uint32_t>(random_.Below(01000));
  } else {
    change.size = random_.Below(kLargestOffset);
  }
  co_return co_await place_.kernel.SetAttributes(call, inode, change);
}

// ---- Open files ----

Routine Program::Open(Syscall& call, File& file) {
  call.name = "open";
  if (random_.Chance(habits_.by_handle)) {
    InodePtr inode;
    if (const int error = co_await FindByHandle(call, &inode)) co_return error;
    co_return co_await place_.kernel.OpenInode(call, inode, mount::kOpenReadWrite, &file);
  }
  InodePtr directory;
  if (const int error = co_await Walk(call, &directory)) co_return error;
  const std::string name = AnyName(false);
  call.name += name;
  const bool create = random_.Chance(habits_.changing);
  int flags = mount::kOpenReadWrite;
  if (random_.Chance(0.25)) flags |= mount::kOpenAppend;
  if (create && random_.Chance(0.15)) flags |= mount::kOpenTruncate;
  if (create && random_.Chance(0.1)) flags |= mount::kOpenExclusive;
  co_return co_await place_.kernel.Open(call, directory, name, flags, create, &file);
}

Routine Program::Write(Syscall& call, File& file) {
  const uint64_t offset = random_.Below(kLargestOffset);
  const size_t size = random_.Between(1, random_.Chance(0.7) ? 20 : 3 * kPageBytes);
  if (random_.Chance(0.05)) {
    call.name += "punch";
    co_return co_await place_.kernel.Punch(call, file, offset, size);
  }
  call.name += fmt::format("write {} at {}", size, offset);
  for (size_t i = 0; i < size; ++i) call.bytes += static_cast<char>(random_.Between(1, 127));
  const bool sync = file.opened.direct_io && random_.Chance(0.1);
  co_return co_await place_.kernel.Write(call, file, offset, sync);
}

Routine Program::Use(Syscall& call, File& file) {
  ModelKernel& kernel = place_.kernel;
  const uint64_t choice = random_.Below(20);
  call.name = fmt::format("{:x}: ", file.inode->ino.value);
  int error = 0;
  if (choice < 2) {
    call.name += "fsync";
    error = co_await kernel.Sync(call, file);
  } else if (choice < 4) {
    call.name += "fstat";
    error = co_await kernel.Stat(call, file.inode);
  } else if (choice < 5) {
    call.name += "seek";
    error = co_await kernel.SeekData(call, file, random_.Below(kLargestOffset));
  } else if (random_.Chance(habits_.changing)) {
    error = co_await Write(call, file);
  } else {
    // Most reads want the end, where an old size shows.
    const uint64_t size = place_.tree.Current(file.inode->ino).size();
    const uint64_t offset = random_.Chance(0.3) ? 0 : size - random_.Below(size + 1) / 2;
    call.name += fmt::format("read at {}", offset);
    error = co_await kernel.Read(call, file, offset, 5 * kPageBytes);
  }
  if (error == ESTALE && place_.device.client().session() == file.session &&
      !place_.tree.WasAway(file.session))
    place_.violations.Report("open files", call.name + " finds that its open file is gone");
  if (error == 0 && place_.tree.Current(file.inode->ino).links == 0)
    ++place_.counts["calls on unlinked files"];
  place_.tree.OnReturn(call);
  call.changes.clear();
  if (random_.Chance(error != 0 ? 0.4 : 0.08)) co_await kernel.Close(call, file, owner_ + 1);
  co_return error;
}

// Whatever the program changes while it has the lock counts as done under it.
Routine Program::LockOrUnlock(Syscall& call) {
  using Locking = mount::Client::Locking;
  ModelKernel& kernel = place_.kernel;
  int error = 0;
  if (locked_file_.inode != nullptr) {
    call.name = "unlock";
    if (random_.Chance(0.5))
      co_await kernel.SetLock(call, locked_file_, lock_, Locking::kUnlock, &locked_in_);
  } else {
    call.name = "lock";
    error = co_await kernel.Open(call, kernel.root(), "lock", mount::kOpenReadWrite, true,
                                 &locked_file_);
    place_.tree.OnReturn(call);
    call.changes.clear();
    if (error != 0) co_return error;
    lock_ = {.owner = owner_, .flock = random_.Chance(0.3), .exclusive = random_.Chance(0.7)};
    if (!lock_.flock) lock_.first = random_.Below(kLockedBytes);
    if (!lock_.flock && random_.Chance(0.5)) lock_.last = lock_.first;
    const Locking how = random_.Chance(0.6) ? Locking::kWait : Locking::kTry;
    error = co_await kernel.SetLock(call, locked_file_, lock_, how, &locked_in_);
    if (error == 0) ++place_.counts["file locks"];
    if (error == 0) co_return 0;
  }
  locked_in_ = {};
  co_await kernel.Close(call, locked_file_, owner_);
  co_return error;
}

// ---- Trials ----

Routine Program::Nest(Syscall& call, std::string name) {
  ModelKernel& kernel = place_.kernel;
  const std::string sub = "sub";
  InodePtr outer;
  int error = co_await kernel.Make(call, kernel.root(), name, kDirectoryMode);
  if (error == 0) error = co_await kernel.Step(call, kernel.root(), name, &outer);
  if (outer != nullptr) error = co_await kernel.Make(call, outer, sub, kDirectoryMode);
  if (outer != nullptr) error = co_await kernel.Step(call, outer, sub, &nest_);
  co_return error;
}

Routine Program::Perform(Act act, std::string name) {
  ModelKernel& kernel = place_.kernel;
  Syscall call = Begin(fmt::format("act {} of a trial {}", static_cast<int>(act), name));
  File& file = files_.front();
  int error = 0;
  if (act == Act::kMake) {
    error = co_await kernel.Make(call, kernel.root(), name, kDirectoryMode);
  } else if (act == Act::kNest) {
    error = co_await Nest(call, name);
  } else if (act == Act::kMoveHere && nest_ != nullptr) {
    const mount::item::Rename rename{mount::kRootIno, name, nest_->ino, name};
    error = co_await kernel.Rename(call, kernel.root(), nest_, rename);
  } else if (act == Act::kLockOrUnlock) {
    error = co_await LockOrUnlock(call);
  } else if (act == Act::kSyncOther) {
    File other;
    error = co_await kernel.Open(call, kernel.root(), name, mount::kOpenReadOnly, false, &other);
    if (error == 0) error = co_await kernel.Sync(call, other);
    if (other.inode != nullptr) co_await kernel.Close(call, other, owner_ + 1);
  } else if (act == Act::kOpen && file.inode == nullptr) {
    error = co_await kernel.Open(call, kernel.root(), name, mount::kOpenReadWrite, true, &file);
  } else if (file.inode == nullptr) {
    error = EBADF;
  } else if (act == Act::kWrite) {
    call.bytes.assign(kTrialBytes, 't');
    error = co_await kernel.Write(call, file, 0, false);
  } else if (act == Act::kPunch) {
    error = co_await kernel.Punch(call, file, 0, 1);
  } else if (act == Act::kStat) {
    error = co_await kernel.Stat(call, file.inode);
  } else if (act == Act::kSync) {
    error = co_await kernel.Sync(call, file);
  }
  End(call, error);
  co_return 0;
}

// ---- The survey ----

Routine Program::TouchRoot() {
  Syscall call = Begin("setxattr of the root");
  const std::string value = "last";
  const int error = co_await place_.kernel.SetXattr(call, place_.kernel.root(), value);
  End(call, error);
  co_return 0;
}

Routine Program::Visit(InodePtr directory) {
  ModelKernel& kernel = place_.kernel;
  Syscall call = Begin("the survey");
  int error = co_await kernel.List(call, directory, AllNames());
  for (const std::string& name : AllNames()) {
    InodePtr inode;
    if (error == 0) error = co_await kernel.Step(call, directory, name, &inode);
    if (inode == nullptr) continue;
    error = co_await kernel.Stat(call, inode);
    if (error == 0) error = co_await kernel.GetXattr(call, inode);
    if (inode->is(mount::FileType::kDirectory)) co_await Visit(inode);
    if (error != 0 || !inode->is(mount::FileType::kRegular)) continue;
    File file;
    error = co_await kernel.Open(call, directory, name, mount::kOpenReadOnly, false, &file);
    if (error != 0) continue;
    error = co_await kernel.Read(call, file, 0, inode->attributes.size + 1);
    co_await kernel.Close(call, file, owner_);
  }
  if (error != 0) place_.violations.Report("survey", fmt::format("it gets errno {}", error));
  co_return 0;
}

}  // namespace cairn::sim::fs
