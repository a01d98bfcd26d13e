#include "src/operations/sites/marks.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <map>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/operations/backups/repository/marks.h"

namespace cairn::standby {
namespace {

constexpr uint64_t kMostMarkBytes = 4096;
// A reader needs the backup on which it stands, and one that it has applied in part. If it fails again
// and again, it must not keep each backup that it has tried.
constexpr size_t kLastingPins = 2;

std::string VerdictFile(uint64_t site, NodeId fence) {
  return SiteFile(site, "verdict-" + std::to_string(fence.value));
}

std::string ClaimFile(const std::string& mark, const Claim& claim) {
  return mark + "." + std::to_string(claim.round) + "-" + log::Hex(claim.value);
}

std::optional<Claim> ParseClaim(const std::string& mark, const std::string& file) {
  if (!file.starts_with(mark + ".")) return std::nullopt;
  Claim claim;
  const char* const end = file.data() + file.size();
  const char* const dash = std::from_chars(file.data() + mark.size() + 1, end, claim.round).ptr;
  if (dash != end) std::from_chars(dash + 1, end, claim.value, 16);
  return ClaimFile(mark, claim) == file ? std::optional(claim) : std::nullopt;
}

Status IsBehind(const std::string& what) {
  return {StatusCode::kFailedPrecondition,
          "it does not " + what + " at once, so two sites could both take writes; a standby " +
              "needs another target, or one without a cache in front of it"};
}

// It is never 0, which is the operator's pin.
uint64_t PinOf(uint64_t standby, NodeId reader) {
  return Checksum(codec::Encode(standby, reader)) | 1;
}

}  // namespace

Result<std::unique_ptr<backup::Repository>> OpenRepository(env::FileSystem& files,
                                                           const config::BackupConfig& config,
                                                           std::function<bool()> gives_up) {
  if (config.access.place.empty()) {
    return Status(StatusCode::kFailedPrecondition,
                  "the setting backup-repository names no repository");
  }
  const Result<backup::Access> access = config.PresentAccess(files);
  if (!access.ok()) return access.status();
  return access->Open(files, backup::Repository::Mode::kOpen, std::move(gives_up));
}

std::string SiteFile(uint64_t site, const std::string& what) {
  return std::string(kSitesFolder) + "/" + log::Hex(site) + "." + what;
}

std::string SuccessorFile(uint64_t site) { return SiteFile(site, "successor"); }

template <class T>
Result<std::optional<T>> SiteMarks::Read(const std::string& name) const {
  const Result<std::string> sealed = repository_.place().Get(name, 0, kMostMarkBytes);
  if (sealed.status().code() == StatusCode::kNotFound) return std::optional<T>();
  if (!sealed.ok()) return repository_.Explain(sealed.status());
  const std::optional<std::string> plain = repository_.cipher().Open(name, 0, *sealed);
  std::optional<T> mark = plain ? codec::Parse<T>(*plain) : std::nullopt;
  if (!mark) return repository_.Damaged(name);
  return mark;
}

// Only the winner of a race has claims for its last two rounds. So those stand in for a rotten mark.
Result<uint64_t> SiteMarks::ReadNumber(const std::string& name) const {
  const Result<std::optional<uint64_t>> number = Read<uint64_t>(name);
  if (number.ok()) return number->value_or(0);
  if (number.status().code() != StatusCode::kDataLoss) return number.status();
  Result<std::vector<Claim>> claims = ListClaims(name);
  if (!claims.ok()) return claims.status();
  std::ranges::sort(*claims, std::greater());
  for (const Claim& claim : *claims) {
    const auto sealed = Read<uint64_t>(ClaimFile(name, claim));
    if (sealed.ok() && *sealed == claims->front().value) return claims->front().value;
  }
  return number.status();
}

Result<std::vector<Claim>> SiteMarks::ListClaims(const std::string& name) const {
  const Result<std::vector<std::string>> files = repository_.place().List(kSitesFolder);
  if (!files.ok()) return repository_.Explain(files.status());
  std::vector<Claim> claims;
  for (const std::string& file : *files) {
    if (const auto claim = ParseClaim(name, std::string(kSitesFolder) + "/" + file))
      claims.push_back(*claim);
  }
  return claims;
}

std::string SiteMarks::Sealed(const std::string& name, const std::string& plain) const {
  std::string file;
  repository_.cipher().Seal(name, plain, &file);
  return file;
}

Result<uint64_t> SiteMarks::RunRace(const std::string& name, uint64_t number) const {
  for (Race race(number);;) {
    const std::string file = ClaimFile(name, race.next());
    const Status put =
        repository_.place().Put(file, Sealed(file, codec::Encode(race.next().value)));
    const Result<std::vector<Claim>> listed =
        put.ok() ? ListClaims(name) : repository_.Explain(put);
    if (!listed.ok()) return listed.status();
    if (std::ranges::count(*listed, race.next()) == 0)
      return repository_.Explain(IsBehind("list a new file"));
    if (const std::optional<uint64_t> winner = race.OnListed(*listed)) return *winner;
  }
}

// A conditional write alone would not do, because some servers ignore the condition.
Result<uint64_t> SiteMarks::WriteOnce(const std::string& name, uint64_t number) const {
  Result<uint64_t> found = ReadNumber(name);
  if (!found.ok() || *found != 0) return found;
  Result<uint64_t> winner =
      MUTATION("site-verdict-by-plain-write") ? number : RunRace(name, number);
  if (!winner.ok()) return winner;
  const Status put = repository_.place().PutIfAbsent(name, Sealed(name, codec::Encode(*winner)));
  if (!put.ok()) return repository_.Explain(put);
  found = ReadNumber(name);
  if (found.ok() && *found == 0) return repository_.Damaged(name, "missing");
  return found;
}

// It looks for the file before it exists, so that a cache of missing names shows.
Status SiteMarks::ProveTarget() const {
  backup::Place& place = repository_.place();
  const std::string name = SiteFile(backup::RandomNumber(), "probe");
  Status status = Read<uint64_t>(name).status();
  for (uint64_t version = 1; version <= 2 && status.ok(); ++version) {
    status = repository_.Explain(place.Put(name, Sealed(name, codec::Encode(version))));
    const Result<std::optional<uint64_t>> read = status.ok() ? Read<uint64_t>(name) : status;
    const Result<std::vector<std::string>> files =
        read.ok() ? place.List(kSitesFolder) : read.status();
    if (!read.ok() || !files.ok()) {
      status = read.ok() ? repository_.Explain(files.status()) : read.status();
    } else if (*read != version) {
      status = repository_.Explain(IsBehind("give a file's new content"));
    } else if (std::ranges::count(*files, name.substr(sizeof(kSitesFolder))) == 0) {
      status = repository_.Explain(IsBehind("list a new file"));
    }
  }
  (void)place.Remove(name);  // a bucket with object lock may keep it
  return status;
}

Result<uint64_t> SiteMarks::SuccessorOf(uint64_t site) const {
  return ReadNumber(SuccessorFile(site));
}

Result<uint64_t> SiteMarks::TakeOver(uint64_t site, uint64_t successor) const {
  return WriteOnce(SuccessorFile(site), successor);
}

// A rotten announcement counts as none. Its site writes it again, unless that site is lost.
Result<std::optional<HandOver>> SiteMarks::OpenHandOver(uint64_t site) const {
  Result<std::optional<HandOver>> last = Read<HandOver>(SiteFile(site, "hand-over"));
  if (last.status().code() == StatusCode::kDataLoss) return std::optional<HandOver>();
  if (!last.ok() || !*last) return last;
  const Result<uint64_t> verdict = ReadNumber(VerdictFile(site, (*last)->fence));
  if (!verdict.ok()) return verdict.status();
  return static_cast<Verdict>(*verdict) == Verdict::kCancelled ? std::nullopt : *last;
}

Status SiteMarks::Announce(uint64_t site, const HandOver& hand_over) const {
  const std::string name = SiteFile(site, "hand-over");
  const Result<std::optional<HandOver>> last = Read<HandOver>(name);
  if (last.ok() && *last && (*last)->fence == hand_over.fence) return OkStatus();
  return repository_.Explain(repository_.place().Put(name, Sealed(name, codec::Encode(hand_over))));
}

Result<Verdict> SiteMarks::Decide(uint64_t site, NodeId fence, Verdict wanted) const {
  const Result<uint64_t> first = WriteOnce(VerdictFile(site, fence), static_cast<uint64_t>(wanted));
  if (!first.ok()) return first.status();
  return static_cast<Verdict>(*first);
}

Result<uint64_t> SiteMarks::SwitchOf(uint64_t standby) const {
  return ReadNumber(SiteFile(standby, "switch"));
}

Status SiteMarks::Switch(uint64_t standby, uint64_t identity) const {
  return WriteOnce(SiteFile(standby, "switch"), identity).status();
}

Status SiteMarks::Pin(uint64_t standby, NodeId reader, const backup::Manifest& manifest) const {
  Result<backup::Marks> marks = backup::Marks::Read(repository_);
  if (!marks.ok()) return marks.status();
  std::vector<backup::Pin>& pins = marks->pins;
  std::erase_if(pins,
                [&](const backup::Pin& pin) { return pin.restore != PinOf(standby, reader); });
  if (std::ranges::count(pins, manifest.id, &backup::Pin::backup) > 0 &&
      repository_.Read(manifest.id, backup::kCopy).ok())
    return OkStatus();
  std::ranges::sort(pins, {}, &backup::Pin::backup);
  for (size_t i = kLastingPins; i < pins.size(); ++i) {
    if (Status s = backup::ClearMark(repository_, backup::PinMark(pins[i])); !s.ok()) return s;
  }
  return backup::PinBackup(repository_, manifest.id, PinOf(standby, reader), manifest.unix_seconds);
}

Status SiteMarks::Unpin(uint64_t standby, NodeId reader, backup::BackupId kept) const {
  const Result<backup::Marks> marks = backup::Marks::Read(repository_);
  if (!marks.ok()) return marks.status();
  for (const backup::Pin& pin : marks->pins) {
    if (pin.restore != PinOf(standby, reader) || pin.backup == kept) continue;
    if (Status s = backup::ClearMark(repository_, backup::PinMark(pin)); !s.ok()) return s;
  }
  return OkStatus();
}

// A reader pins a backup before it applies it, and ends its older pins afterwards.
Result<SiteMarks::Applying> SiteMarks::ProgressWith(backup::BackupId backup) const {
  const Result<backup::Marks> marks = backup::Marks::Read(repository_);
  if (!marks.ok()) return marks.status();
  std::map<uint64_t, Applying> readers;
  for (const backup::Pin& pin : marks->pins) {
    if (pin.restore != 0 && pin.backup < backup) readers[pin.restore] = Applying::kNotBegun;
  }
  for (const backup::Pin& pin : marks->pins) {
    if (readers.contains(pin.restore) && pin.backup >= backup) return Applying::kUnderWay;
  }
  return readers.empty() ? Applying::kDone : Applying::kNotBegun;
}

}  // namespace cairn::standby
