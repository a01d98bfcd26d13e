#include "src/operations/backups/repository/repository.h"

#include <absl/strings/str_format.h>
#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdio>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/backups/repository/chain.h"

namespace cairn::backup {
namespace {

// Older programs refuse the second. They would take the files under a later key for damaged.
constexpr uint64_t kRepositoryFormat = 1, kFormatWithSeveralKeys = 2;
constexpr uint64_t kMostManifestBytes = 32 << 20;
constexpr std::array kConfigFiles = {"config", "config.copy"};
constexpr std::array<const char*, kStages> kStageSuffixes = {".begun", ".progress", "", ".copy"};

Status Refusal(std::string message) {
  return {StatusCode::kFailedPrecondition, std::move(message)};
}

bool IsAbsent(const Status& status) { return status.code() == StatusCode::kNotFound; }

// The salt never changes, so it tells repositories apart.
struct KeyRecord {
  static std::optional<KeyRecord> In(std::string_view config) {
    uint64_t format = 0;
    KeyRecord record;
    if (!codec::Decode(config, format, record.salt, record.sealed) ||
        (format != kRepositoryFormat && format != kFormatWithSeveralKeys))
      return std::nullopt;
    return record;
  }
  std::optional<std::string> Open(std::string_view passphrase) const {
    return Cipher::OfPassphrase(passphrase, salt).Open("key", 0, sealed);
  }

  std::string salt, sealed;
};

std::string ConfigWith(std::string_view salt, std::string_view passphrase, std::string_view keys) {
  std::string sealed;
  if (!passphrase.empty()) Cipher::OfPassphrase(passphrase, salt).Seal("key", keys, &sealed);
  return codec::Encode(
      !sealed.empty() && keys.size() > kKeyBytes ? kFormatWithSeveralKeys : kRepositoryFormat, salt,
      sealed);
}

std::string SaltIn(std::string_view config) {
  return KeyRecord::In(config).value_or(KeyRecord()).salt;
}

}  // namespace

std::string FileOf(BackupId id, Stage stage) {
  return absl::StrFormat("backups/%08u-%016x%s", id.number, id.run, kStageSuffixes[stage]);
}

std::string NameIn(const Contents& contents, BackupId id) {
  const auto first = contents.lower_bound({id.number, UINT64_MAX});
  if (std::distance(first, contents.upper_bound({id.number, 0})) <= 1)
    return std::to_string(id.number);
  return absl::StrFormat("%u-%x", id.number, id.run >> 40);
}

std::string TimeOf(const Manifest& manifest) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S", absl::FromUnixSeconds(manifest.unix_seconds),
                          absl::UTCTimeZone());
}

std::string GapsOf(const Manifest& manifest) {
  std::vector<std::string> gaps = manifest.missing_stores;
  for (std::string& gap : gaps) gap.insert(0, "the store ");
  if (manifest.missing_bytes > 0)
    gaps.push_back(monitor::Size(manifest.missing_bytes) + " of objects or files");
  return monitor::Listed(gaps);
}

Repository::Repository(std::unique_ptr<Place> place, std::string name)
    : place_(std::move(place)), name_(std::move(name)) {}

Result<std::unique_ptr<Repository>> Repository::Open(std::unique_ptr<Place> place, std::string name,
                                                     std::string_view passphrase, Mode mode) {
  auto repository = std::make_unique<Repository>(std::move(place), std::move(name));
  Status status = repository->Unlock(passphrase);
  if (IsAbsent(status) && mode == Mode::kOpenOrCreate) status = repository->Create(passphrase);
  if (!status.ok()) return status;
  return repository;
}

// Another process may be faster. Its key counts then.
Status Repository::Create(std::string_view passphrase) {
  std::string file;
  Cipher().Seal(kConfigFiles[0], ConfigWith(RandomBytes(16), passphrase, RandomBytes(kKeyBytes)),
                &file);
  if (Status s = place_->PutIfAbsent(kConfigFiles[0], file); !s.ok()) return Explain(s);
  if (Status s = Unlock(passphrase); !s.ok()) return s;
  is_new_ = true;
  return MendConfig();
}

Status Repository::Unlock(std::string_view passphrase) {
  const Result<std::string> config = ReadConfig();
  if (!config.ok()) return config.status();
  config_ = *config;
  const std::optional<KeyRecord> record = KeyRecord::In(config_);
  if (!record) return Explain(Refusal("it is from a newer release of Cairn; use that"));
  if (record->sealed.empty() != passphrase.empty()) {
    return Explain(Refusal(record->sealed.empty()
                               ? "it is not encrypted; give no key, or choose a new place"
                               : "it is encrypted; give its key with --encryption-key-file"));
  }
  if (record->sealed.empty()) return OkStatus();
  std::optional<std::string> key = record->Open(passphrase);
  if (!key) {  // a change of the key may be half done
    const Result<std::string> copy = ReadFile(kConfigFiles[1], Cipher());
    const auto other = copy.ok() && *copy != config_ ? KeyRecord::In(*copy) : std::nullopt;
    if (other && other->salt == record->salt) key = other->Open(passphrase);
    // A repetition of that change replaces the new key, so nothing may use it yet.
    if (key && key->size() > kKeyBytes) key->erase(0, kKeyBytes);
  }
  if (!key) {
    return Explain(
        Refusal("the key is wrong; give the one of its first backup, or of its last `change-key`"));
  }
  keys_ = *key;
  cipher_ = Cipher(keys_);
  return OkStatus();
}

// The new key counts once the original has it. So that changes last.
Status Repository::ChangeKey(std::string_view passphrase) const {
  CHECK(!passphrase.empty());
  if (keys_.empty())
    return Explain(Refusal("it is not encrypted; back up into a new place, with a key"));
  const std::string config =
      ConfigWith(SaltIn(config_), passphrase, RandomBytes(kKeyBytes) + keys_);
  if (Status s = CheckIdentity(); !s.ok()) return s;
  // Backups may already use the key that the other change has added.
  if (HasNewKey()) return Explain(Refusal("its key has just been changed; try again"));
  if (Status s = WriteFile(kConfigFiles[1], config, Cipher()); !s.ok()) return s;
  return WriteFile(kConfigFiles[0], config, Cipher());
}

bool Repository::HasNewKey() const {
  if (keys_.empty()) return false;
  const Result<std::string> config = ReadConfig();
  return config.ok() && *config != config_ && SaltIn(*config) == SaltIn(config_);
}

Result<std::string> Repository::ReadConfig() const {
  const Result<std::string> first = ReadFile(kConfigFiles[0], Cipher());
  if (first.ok() || first.status().code() == StatusCode::kUnavailable) return first;
  const Result<std::string> copy = ReadFile(kConfigFiles[1], Cipher());
  if (!IsAbsent(copy.status())) return copy;
  if (!IsAbsent(first.status())) return first;
  const Result<Contents> contents = List();
  if (!contents.ok()) return contents.status();
  if (!contents->empty()) return Damaged(kConfigFiles[0], "missing");
  return Status(StatusCode::kNotFound, "there is no repository of backups at " + Quoted(name_));
}

Status Repository::CheckIdentity() const {
  const Result<std::string> config = ReadConfig();
  if (!config.ok() || SaltIn(*config) == SaltIn(config_)) return config.status();
  return Explain(Refusal("another one has taken its place meanwhile; try again"));
}

std::vector<Status> Repository::CheckConfig() const {
  const Result<std::string> first = ReadFile(kConfigFiles[0], Cipher());
  const Result<std::string> copy = ReadFile(kConfigFiles[1], Cipher());
  std::vector<Status> errors = {first.status(), copy.status()};
  std::erase(errors, OkStatus());
  if (errors.empty() && *first != *copy) {
    errors.push_back(Explain(
        Refusal("a change of its key is half done; run `cairn repository change-key` again")));
  }
  return errors;
}

// What Open has read may have a key that is out of use by now.
Status Repository::MendConfig() const {
  const Result<std::string> first = ReadFile(kConfigFiles[0], Cipher());
  const Result<std::string> copy = ReadFile(kConfigFiles[1], Cipher());
  if (first.ok() == copy.ok()) return first.status();
  return WriteFile(kConfigFiles[first.ok() ? 1 : 0], first.ok() ? *first : *copy, Cipher());
}

// Numbers with more than eight digits do not sort as names.
Repository Repository::Since(uint64_t number) const {
  Repository part = *this;
  part.since_ = number < 90'000'000 ? number : 0;
  return part;
}

Result<std::vector<std::string>> Repository::ListNames() const {
  const std::string first = absl::StrFormat("%08u-", since_);
  auto names =
      is_partial() ? place_->ListAfter("backups", first, SIZE_MAX) : place_->List("backups");
  const auto is_of_first = [&](const std::string& name) {
    return name.starts_with(first) && name.find('.') == std::string::npos;
  };
  if (is_partial() && names.ok() && std::ranges::none_of(*names, is_of_first))
    names = place_->List("backups");
  if (!names.ok()) return Explain(names.status());
  return names;
}

Result<Contents> Repository::List() const {
  const auto names = ListNames();
  if (!names.ok()) return names.status();
  Contents contents;
  for (const std::string& name : *names) {
    BackupId id;
    if (std::sscanf(name.c_str(), "%" SCNu64 "-%" SCNx64, &id.number, &id.run) != 2) continue;
    for (const Stage stage : {kBegun, kProgress, kDone, kCopy}) {
      if (FileOf(id, stage) == "backups/" + name) contents[id].has[stage] = true;
    }
  }
  return contents;
}

Result<Manifest> Repository::Read(BackupId id, Stage stage) const {
  const Result<std::string> bytes = ReadFile(FileOf(id, stage), cipher_);
  if (!bytes.ok()) return bytes.status();
  Manifest manifest;
  cairnpb::BackupHead head;
  if (!DecodeManifest(*bytes, &manifest) || !head.ParseFromString(manifest.head))
    return Damaged(FileOf(id, stage));
  manifest.id = id;
  manifest.identity = head.identity();
  manifest.upgraded = head.upgraded();
  manifest.every_seconds = head.every_seconds();
  return manifest;
}

Result<Manifest> Repository::Read(BackupId id, const Stages& stages) const {
  if (!stages.finished()) return Read(id, stages.has[kProgress] ? kProgress : kBegun);
  Result<Manifest> first = Read(id, kDone);
  if (first.ok()) return first;
  Result<Manifest> copy = Read(id, kCopy);
  return IsAbsent(copy.status()) ? first : copy;
}

Result<std::vector<Manifest>> Repository::ReadFinished(const Contents& contents) const {
  std::vector<Manifest> all;
  for (const auto& [id, stages] : contents) {
    if (!stages.finished()) continue;
    Result<Manifest> manifest = Read(id, stages);
    if (IsAbsent(manifest.status()) || manifest.status().code() == StatusCode::kDataLoss) continue;
    if (!manifest.ok()) return manifest.status();
    all.push_back(*std::move(manifest));
  }
  return all;
}

Status Repository::Write(const Manifest& manifest, Stage stage) const {
  return WriteFile(FileOf(manifest.id, stage), EncodeManifest(manifest), cipher_);
}

Status Repository::Remove(BackupId id, Stage end) const {
  for (const Stage stage : {kCopy, kDone, kProgress, kBegun}) {
    if (stage >= end) continue;
    if (Status s = place_->Remove(FileOf(id, stage)); !s.ok()) return Explain(s);
  }
  return OkStatus();
}

Result<BackupId> Repository::Find(const Contents& contents, std::string_view name) const {
  for (const auto& [id, stages] : contents) {
    if (NameIn(contents, id) == name) return id;
  }
  return Explain({StatusCode::kNotFound,
                  "it has no backup " + Quoted(name) + "; `cairn repository ls` lists them"});
}

Result<std::string> Repository::ReadFile(const std::string& name, const Cipher& cipher) const {
  const Result<std::string> sealed = place_->Get(name, 0, kMostManifestBytes);
  if (IsAbsent(sealed.status()))
    return Status(StatusCode::kNotFound, Damaged(name, "missing").message());
  if (!sealed.ok()) return Explain(sealed.status());
  std::optional<std::string> plain = cipher.Open(name, 0, *sealed);
  if (plain) return *std::move(plain);
  if (&cipher != &cipher_ || keys_.empty()) return Damaged(name);
  const Result<std::string> config = ReadConfig();
  if (config.status().code() == StatusCode::kUnavailable) return config.status();
  if (!config.ok() || *config == config_) return Damaged(name);
  return Explain(
      {StatusCode::kUnavailable, "its key has been changed; try again with the new one"});
}

Status Repository::WriteFile(const std::string& name, std::string_view plain,
                             const Cipher& cipher) const {
  std::string file;
  cipher.Seal(name, plain, &file);
  return Explain(place_->Put(name, file));
}

Status Repository::Explain(const Status& error) const {
  if (error.ok()) return error;
  return {error.code(), "the repository " + Quoted(name_) + ": " + error.message()};
}

Status Repository::Damaged(std::string_view file, std::string_view how) const {
  return Explain(
      {StatusCode::kDataLoss, "its file " + std::string(file) + " is " + std::string(how)});
}

}  // namespace cairn::backup
