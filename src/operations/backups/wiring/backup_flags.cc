#include "src/operations/backups/wiring/backup_flags.h"

#include <array>
#include <cstdlib>

#include "src/services/frontend/config/flag_reader.h"

namespace cairn::config {
namespace {

Status CheckBackupSettings(const FlagValues& values) { return ParseBackup(values).status(); }

constexpr SettingGroup kBackupSettings{.check = CheckBackupSettings, .place = "backup-repository"};

constexpr std::array kBackupFlags = std::to_array<FlagSpec>({
    {"backup-check-every", FlagKind::kDuration, "720h", FlagTopic::kOwn,
     "the schedule reads all of the repository once in this time, a part after each backup; 0: "
     "never",
     &kBackupSettings},
    {"backup-credentials-file", FlagKind::kPath, "", FlagTopic::kOwn,
     "file with the variables AWS_... for a repository in S3 (default: those of the process)",
     &kBackupSettings},
    {"backup-encryption-key-file", FlagKind::kPath, "", FlagTopic::kOwn,
     "file with the repository's key or passphrase", &kBackupSettings},
    {"backup-every", FlagKind::kDuration, "1h", FlagTopic::kOwn, "how often a backup begins",
     &kBackupSettings},
    {"backup-keep", FlagKind::kList, "last=10,hourly=24,daily=7,weekly=4", FlagTopic::kOwn,
     "retention rule for these backups; all keeps every one", &kBackupSettings},
    {"backup-limit-rate", FlagKind::kText, "", FlagTopic::kOwn,
     "the most bytes that a backup saves in a second, such as 50MB", &kBackupSettings},
    {"backup-plain", FlagKind::kBool, "false", FlagTopic::kOwn,
     "a new repository needs no key, and is not encrypted; CAIRN_BACKUP_PLAIN=true means the same",
     &kBackupSettings},
    {"backup-repository", FlagKind::kPath, "", FlagTopic::kOwn,
     "make backups into this folder, or into https://HOST/BUCKET/PREFIX", &kBackupSettings},
});

Result<std::vector<std::string>> VariablesOf(const std::string& credentials_file, TextOfFile read) {
  if (credentials_file.empty()) return backup::VariablesOfProcess();
  const Result<std::string> text = read(credentials_file);
  if (!text.ok()) return text.status();
  return backup::VariablesIn(*text);
}

template <class T>
T OrRefuse(Reader& reader, std::string_view flag, const Result<T>& value) {
  if (value.ok()) return *value;
  reader.Refuse(flag, ": " + value.status().message());
  return {};
}

}  // namespace

FlagSet BackupFlags() { return {kBackupFlags, "Backups on a schedule:"}; }

Result<backup::Access> BackupConfig::PresentAccess(env::FileSystem& files) const {
  const auto failed = [](const std::string& flag, const Status& why) {
    return Status(StatusCode::kFailedPrecondition, flag + ": " + why.message());
  };
  backup::Access present = access;
  if (const char* plain = std::getenv(backup::kPlainVariable))
    present.may_be_plain |= ParseBool(plain).value_or(false);
  if (!key_file.empty()) {
    const Result<std::string> text = env::ReadWholeFile(files, key_file);
    const Result<std::string> key = text.ok() ? backup::PassphraseIn(*text) : text;
    if (key.ok()) present.passphrase = *key;
    if (present.passphrase.empty()) return failed("backup-encryption-key-file", key.status());
  }
  const Result<std::vector<std::string>> variables =
      VariablesOf(credentials_file,
                  [&files](const std::string& path) { return env::ReadWholeFile(files, path); });
  if (variables.ok()) {
    present.variables = *variables;
  } else if (present.variables.empty()) {
    return failed("backup-credentials-file", variables.status());
  }
  return present;
}

Result<BackupConfig> ParseBackup(const FlagValues& values) {
  std::vector<std::string> no_warnings;
  Reader reader(values, &no_warnings);
  BackupConfig made{{reader.Text("backup-repository")},
                    reader.Text("backup-encryption-key-file"),
                    reader.Text("backup-credentials-file"),
                    {}};
  if (made.access.place.empty()) {
    for (const FlagSpec& flag : kBackupFlags) {
      if (values.Get(flag.name) != flag.fallback)
        return Invalid(values.Shown(flag.name) + " needs --backup-repository");
    }
    return made;
  }
  if (backup::IsUrl(made.access.place)) {
    const Status url = backup::CheckS3Url(made.access.place);
    if (!url.ok()) reader.Refuse("backup-repository", ": " + url.message());
  }
  made.access.may_be_plain = reader.Bool("backup-plain");
  backup::Schedule::Options& schedule = made.schedule;
  schedule.every_seconds = reader.NotNegative("backup-every") / env::seconds(1);
  if (schedule.every_seconds < 1 || schedule.every_seconds > 366 * 86400)
    reader.RefuseValue("backup-every", ": give a time from a second to a year, such as 1m or 24h");
  const env::Duration round = reader.NotNegative("backup-check-every");
  schedule.check_every_seconds = std::chrono::ceil<env::seconds>(round).count();
  if (const std::string rule = reader.Word("backup-keep"); rule != "all")
    schedule.keep = OrRefuse(reader, "backup-keep", frontend::Retention::Parse(rule));
  schedule.bytes_a_second =
      OrRefuse(reader, "backup-limit-rate", backup::ParseRate(reader.Text("backup-limit-rate")));
  if (!reader.status().ok()) return reader.status();
  return made;
}

Result<BackupConfig> ReadBackup(const FlagValues& values, TextOfFile read) {
  Result<BackupConfig> made = ParseBackup(values);
  if (!made.ok() || made->access.place.empty()) return made;
  std::vector<std::string> no_warnings;
  Reader reader(values, &no_warnings);
  backup::Access& access = made->access;
  if (const char* flag = "backup-encryption-key-file"; !made->key_file.empty()) {
    const std::string text = OrRefuse(reader, flag, read(made->key_file));
    access.passphrase = OrRefuse(reader, flag, backup::PassphraseIn(text));
  }
  access.variables =
      OrRefuse(reader, "backup-credentials-file", VariablesOf(made->credentials_file, read));
  if (backup::IsUrl(access.place)) {
    // Without the proxies of the process, which should keep no member from starting.
    const auto place = backup::S3Place(access.place, access.variables, nullptr);
    if (!place.ok()) reader.Refuse("backup-repository", ": " + place.status().message());
  }
  if (!reader.status().ok()) return reader.status();
  return made;
}

}  // namespace cairn::config
