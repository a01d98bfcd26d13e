#include "src/operations/sites/marks.h"

#include <algorithm>
#include <vector>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/operations/backups/repository/marks.h"

namespace cairn::standby {
namespace {

constexpr uint64_t kMostMarkBytes = 4096;
// A reader needs the backup on which it stands, and one that it has applied in part. If it fails again
// and again, it must not keep each backup that it has tried.
constexpr size_t kLastingPins = 2;

std::string SiteFile(uint64_t site, const std::string& what) {
  return "sites/" + log::Hex(site) + "." + what;
}

// It is never 0, which is the operator's pin.
uint64_t PinOf(uint64_t standby, NodeId reader) {
  return Checksum(codec::Encode(standby, reader)) | 1;
}

}  // namespace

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

Result<uint64_t> SiteMarks::ReadNumber(const std::string& name) const {
  const Result<std::optional<uint64_t>> number = Read<uint64_t>(name);
  if (!number.ok()) return number.status();
  return number->value_or(0);
}

std::string SiteMarks::Sealed(const std::string& name, const std::string& plain) const {
  std::string file;
  repository_.cipher().Seal(name, plain, &file);
  return file;
}

// It looks first, because some servers ignore the condition of a write.
Result<uint64_t> SiteMarks::WriteOnce(const std::string& name, uint64_t number) const {
  Result<uint64_t> found = ReadNumber(name);
  if (!found.ok() || *found != 0) return found;
  const Status written = repository_.place().PutIfAbsent(name, Sealed(name, codec::Encode(number)));
  if (!written.ok()) return repository_.Explain(written);
  found = ReadNumber(name);
  if (found.ok() && *found == 0) return repository_.Damaged(name, "missing");
  return found;
}

Result<uint64_t> SiteMarks::SuccessorOf(uint64_t site) const {
  return ReadNumber(SuccessorFile(site));
}

Result<uint64_t> SiteMarks::TakeOver(uint64_t site, uint64_t successor) const {
  return WriteOnce(SuccessorFile(site), successor);
}

Result<std::optional<HandOver>> SiteMarks::LastHandOver(uint64_t site) const {
  return Read<HandOver>(SiteFile(site, "hand-over"));
}

Status SiteMarks::Announce(uint64_t site, const HandOver& hand_over) const {
  const std::string name = SiteFile(site, "hand-over");
  return repository_.Explain(repository_.place().Put(name, Sealed(name, codec::Encode(hand_over))));
}

Result<Verdict> SiteMarks::Decide(uint64_t site, NodeId fence, Verdict wanted) const {
  const Result<uint64_t> first = WriteOnce(SiteFile(site, "verdict-" + std::to_string(fence.value)),
                                           static_cast<uint64_t>(wanted));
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

}  // namespace cairn::standby
