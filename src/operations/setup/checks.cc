#include "src/operations/setup/checks.h"

#include <algorithm>
#include <cstdlib>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/address.h"
#include "src/env/posix/guard/names.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/disk/folder.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/config/address.h"

namespace cairn::setup {
namespace {

// From here on, members may refuse each other's login tokens.
constexpr int64_t kMostClockErrorMs = 60'000;
// 2025-01-01. A machine without a battery or a time server begins long before that.
constexpr int64_t kEarliestSeconds = 1'735'689'600;
// The log allocates its files ahead, and a disk must take a whole extent beside its reserve.
constexpr uint64_t kLeastDataBytes = uint64_t{256} << 20, kLeastDiskBytes = uint64_t{128} << 20;
constexpr char kOrSkip[] = ". If that is intended, give --skip-checks";

// The name goes at once, so that even a kill leaves a disk's folder empty.
Status WriteAndSync(env::FileSystem& files, const std::string& folder) {
  const std::string path = folder + "/.cairn-check-" + env::posix::ProcessName();
  const auto file = files.Open(path, env::OpenMode::kCreateNew);
  if (!file.ok()) return file.status();
  if (Status s = files.Remove(path); !s.ok()) return s;
  if (Status s = (*file)->WriteAt(0, std::string(4096, 'x')); !s.ok()) return s;
  if (Status s = (*file)->Sync(); !s.ok()) return s;
  return files.SyncDirectory(folder);
}

}  // namespace

Status Checks::OfMachine() {
  if (real_.loop().UnixNanos() / 1'000'000'000 < kEarliestSeconds)
    return Invalid("this machine's clock is years behind; set it, because certificates need it");
  if (machine_.checks && config::ListenHost(machine_.address) != machine_.address &&
      env::posix::AddressesOf(machine_.address).empty()) {
    return Invalid("this machine cannot resolve its name " + machine_.address +
                   "; correct --address, or add the name to DNS" + kOrSkip);
  }
  for (const Installation* part : parts_) {
    if (part->finished()) continue;
    Status fine = Listen(*part);
    if (fine.ok())
      fine =
          OfFolder(*part, part->home(), part->role() == pki::Role::kMember ? kLeastDataBytes : 0);
    for (const std::string& disk : part->disks()) {
      if (fine.ok()) fine = OfDisk(*part, disk);
    }
    if (fine.ok() && part->role() == pki::Role::kWorker && machine_.checks) fine = OfSandbox(*part);
    if (!fine.ok()) return fine;
  }
  return OkStatus();
}

Status Checks::Listen(const Installation& part) {
  for (const config::UsualPort& port : config::kUsualPorts) {
    if (port.process != part.process()) continue;
    const std::string number(port.number);
    const bool needed = !port.advertise_flag.empty();
    if (needed) called_[number] = false;
    auto listener =
        real_.env().network.Listen({pki::HostAndPort(config::ListenHost(machine_.address), number)},
                                   [this, number, needed](const std::unique_ptr<env::Stream>&) {
                                     if (needed) called_[number] = true;
                                   });
    if (!listener.ok()) {
      return Invalid(listener.status().message() + "; the " + pki::NameOf(part.role()) +
                     " needs this port, so free it, or give another --address of this machine");
    }
    listeners_.push_back(*std::move(listener));
  }
  return OkStatus();
}

// A folder that is missing, or still belongs to another user, will be made or handed over by this process.
Status Checks::OfFolder(const Installation& part, const std::string& folder, uint64_t least_bytes) {
  std::string there = folder;
  while (!files().Exists(there)) there = env::ParentOf(there);
  const bool is_its = env::posix::BelongsTo(folder, part.account());
  {
    const env::posix::ActingAs owner(part.account());
    const std::string above = there == folder ? env::ParentOf(folder) : there;
    if (!files().Exists(above + "/.")) {
      return Invalid("the " + pki::NameOf(part.role()) + "'s user cannot enter " + above +
                     "; it must be a folder with `chmod o+x`, like those above it");
    }
  }
  if (there == folder && !is_its) {
    const Result<std::vector<std::string>> names = files().List(folder);
    if (!names.ok()) return Invalid(names.status().message());
    if (std::ranges::count(*names, "lost+found") != std::ssize(*names))
      return Invalid(folder + " has files of another user; it must be empty");
  }
  const env::posix::ActingAs writer(is_its ? part.account() : env::posix::OwnAccount());
  if (Status s = WriteAndSync(files(), there); !s.ok())
    return Invalid("cannot store data in " + folder + ": " + s.message() + "; check its disk");
  const Result<env::DiskSpace> space = files().Space(there);
  if (!space.ok() || space->free_bytes >= least_bytes || !machine_.checks) return space.status();
  return Invalid(folder + " has only " + monitor::Size(space->free_bytes) + " free, but needs " +
                 monitor::Size(least_bytes) + " to begin with; make room" + kOrSkip);
}

Status Checks::OfDisk(const Installation& part, const std::string& disk) {
  // The units have ProtectSystem=full.
  for (const std::string fixed : {"/usr", "/boot", "/efi", "/etc"}) {
    if (machine_.prefix.empty() && IsBelow(disk, fixed))
      return Invalid("the service cannot write below " + fixed + "; give another --disk");
  }
  if (IsBelow(part.home(), disk) || IsBelow(disk, part.data_dir()))
    return Invalid(disk + " overlaps the folder for keys and data; give another --disk");
  const Result<objects::DiskLabel> label = objects::ReadDiskLabel(files(), disk);
  if (label.ok()) {
    stores_[disk] = label->store;
  } else if (label.status().code() != StatusCode::kNotFound) {
    return Invalid(label.status().message() + "; see --disk");
  }
  return OfFolder(part, disk, label.ok() ? 0 : kLeastDiskBytes);
}

Status Checks::OfSandbox(const Installation& worker) {
  const env::posix::MemoryFile said;
  env::posix::ChildOptions options = OwnProgram({"worker", "--check"});
  options.descriptors = {{2, said.descriptor()}};
  Result<std::unique_ptr<env::posix::Child>> child = [&] {
    const env::posix::ActingAs owner(worker.account());
    return env::posix::Child::Start(options);
  }();
  if (!child.ok()) return child.status();
  const std::optional<env::posix::ChildExit> end = AwaitChild(**child, env::seconds(30));
  if (end && end->ok()) return OkStatus();
  std::string why(Trim(OrEmpty(env::ReadWholeFile(files(), said.path()))));
  if (why.starts_with("cairn: ")) why.erase(0, why.find(' ') + 1);
  if (why.empty()) why = "`cairn worker --check` " + (end ? end->ToString() : "hangs");
  return Invalid("this machine cannot run a worker: " + why + ". " +
                 (&worker == parts_.front() ? "" : "To do without a worker, give --no-worker. ") +
                 "To edit its settings first, give --skip-checks and --no-start");
}

pki::CheckRequest Checks::Request(const pki::JoinToken& token) const {
  pki::CheckRequest request{token.secret, machine_.name, machine_.address};
  for (const auto& port : called_) {
    if (machine_.checks) request.ports.push_back(port.first);
  }
  request.returns = parts_.front()->finished() || !stores_.empty();
  return request;
}

Status Checks::OfAnswer(const pki::CheckAnswer& answer) {
  if (Status s = answer.store != 0 ? OfDisks(answer.store) : OkStatus(); !s.ok()) return s;
  if (!machine_.checks) return OkStatus();
  if (Status s = OfClock(answer.unix_ms); !s.ok()) return s;
  if (Status s = OfOwnPorts(answer); !s.ok()) return s;
  return OfMembersPorts(answer.members);
}

Status Checks::OfDisks(uint64_t store) {
  for (const auto& [disk, its_store] : stores_) {
    if (its_store == store) continue;
    return Invalid(disk +
                   " holds the objects of another cluster; give another --disk, or empty this one "
                   "if nobody needs them");
  }
  return OkStatus();
}

Status Checks::OfClock(int64_t members_ms) {
  const int64_t ahead_ms = real_.loop().UnixNanos() / 1'000'000 - members_ms;
  if (std::abs(ahead_ms) < kMostClockErrorMs) return OkStatus();
  return Invalid(
      "this machine's clock is " + monitor::Span(static_cast<uint64_t>(std::abs(ahead_ms) / 1000)) +
      (ahead_ms > 0 ? " ahead of" : " behind") +
      " the member's, so logins would fail; synchronise both, for example with chrony" + kOrSkip);
}

Status Checks::OfOwnPorts(const pki::CheckAnswer& answer) {
  if (answer.dialled.empty() && !called_.empty()) {
    frontend::Say("The member has not tried this machine's ports, because the call came from " +
                  answer.source + ". `cairn invite --address` makes a token that allows it.");
  }
  std::vector<std::string> closed;
  std::string why;
  for (const pki::DialledPort& each : answer.dialled) {
    if (each.error.empty()) continue;
    closed.push_back(each.port);
    why = monitor::Printable(each.error);
  }
  if (!closed.empty()) {
    return Invalid("the member cannot reach " + machine_.address + " at the port" +
                   (closed.size() > 1 ? "s " : " ") + monitor::Listed(closed) + " (" + why +
                   "); allow that in the firewalls, or give another --address" + kOrSkip);
  }
  // The system has accepted the member's connections already, but a forwarder may take a moment.
  real_.loop().RunTurn({});
  const env::Time until = real_.loop().NowExact() + env::seconds(2);
  for (const pki::DialledPort& each : answer.dialled) {
    while (!called_[each.port] && real_.loop().NowExact() < until)
      real_.loop().RunTurn(env::milliseconds(50));
    if (called_[each.port]) continue;
    return Invalid("the member reaches another machine at " +
                   pki::HostAndPort(machine_.address, each.port) + "; give another --address" +
                   kOrSkip);
  }
  return OkStatus();
}

// A member that is silent on all ports may be down, and this machine may be its replacement.
Status Checks::OfMembersPorts(const std::vector<pki::MemberPorts>& members) {
  std::vector<std::string> addresses;
  for (const pki::MemberPorts& member : members)
    addresses.insert(addresses.end(), member.addresses.begin(), member.addresses.end());
  env::Routine<std::vector<std::string>> dials = pki::DialAll(real_.env(), addresses);
  for (dials.Start(); !dials.done();) real_.loop().RunTurn(env::milliseconds(100));
  auto error = dials.result().begin();
  for (const pki::MemberPorts& member : members) {
    std::vector<std::string> closed;
    std::string why;
    for (const std::string& address : member.addresses) {
      if (const std::string& its = *error++; !its.empty()) {
        closed.push_back(address);
        why = its;
      }
    }
    if (closed.empty()) continue;
    const std::string trouble =
        monitor::Printable("this machine cannot reach the member " + member.name + " at " +
                           monitor::Listed(closed) + " (" + why + ")");
    if (closed.size() < member.addresses.size())
      return Invalid(trouble + "; allow that in the firewalls" + kOrSkip);
    frontend::Say("Note: " + trouble + ". Unless it is down, allow that in the firewalls.");
  }
  return OkStatus();
}

Result<std::string> Checks::OfMasterKey(const std::optional<std::string>& id) {
  const Installation& member = *parts_.front();
  const bool encrypts = id && !id->empty(), given = !machine_.master_key_file.empty();
  if (!encrypts && !given) return std::string();
  if (id && !encrypts) {
    return Invalid(
        "the cluster does not encrypt, and --master-key-file would switch that on for all members; "
        "see docs/operating/encryption.md");
  }
  const std::string path = given ? machine_.master_key_file : member.EtcFile("master.key");
  std::vector<std::string> folders = member.disks();
  folders.push_back(member.data_dir());
  if (std::ranges::any_of(folders, [&](const std::string& each) { return IsBelow(path, each); }))
    return Invalid(path + " would be stolen or lost with the data; move it elsewhere");
  const env::posix::ActingAs owner(member.account());
  const Result<objects::MasterKeys> keys = objects::ReadMasterKeys(files(), path);
  const auto fits = [&](const objects::MasterKey& key) { return log::Hex(key.id) == *id; };
  if (keys.ok() && (!encrypts || std::ranges::any_of(*keys, fits))) return path;
  const std::string why = keys.ok() ? path + " lacks the key " + *id : keys.status().message();
  if (!encrypts) return Invalid(why + "; the member's user must be able to read it");
  return Invalid("the cluster encrypts, but " + why + ". Copy a member's master key to " + path +
                 ", readable by the member's user, or give --master-key-file");
}

}  // namespace cairn::setup
