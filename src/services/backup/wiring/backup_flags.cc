#include "src/services/backup/wiring/backup_flags.h"

#include <array>
#include <cstdlib>

#include "src/services/common/config/flag_reader.h"

namespace cairn::config {
namespace {

constexpr std::array kBackupFlags = std::to_array<FlagSpec>({
    {"backup-credentials-file", FlagKind::kPath, "", FlagTopic::kOwn,
     "file with the variables AWS_... for a repository in S3 (default: those of the process)"},
    {"backup-encryption-key-file", FlagKind::kPath, "", FlagTopic::kOwn,
     "file with the repository's key or passphrase"},
    {"backup-every", FlagKind::kDuration, "1h", FlagTopic::kOwn, "how often a backup begins"},
    {"backup-keep", FlagKind::kList, "last=10,hourly=24,daily=7,weekly=4", FlagTopic::kOwn,
     "retention rule for these backups; all keeps every one"},
    {"backup-limit-rate", FlagKind::kText, "", FlagTopic::kOwn,
     "the most bytes that a backup saves in a second, such as 50MB"},
    {"backup-repository", FlagKind::kPath, "", FlagTopic::kOwn,
     "make backups into this folder, or into https://HOST/BUCKET/PREFIX"},
});

std::vector<std::string> VariablesOfProcess() {
  std::vector<std::string> variables;
  for (const std::string name :
       {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION",
        "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_CA_BUNDLE"}) {
    if (const char* value = std::getenv(name.c_str())) variables.push_back(name + "=" + value);
  }
  return variables;
}

template <class T>
T OrRefuse(Reader& reader, std::string_view flag, const Result<T>& value) {
  if (value.ok()) return *value;
  reader.Refuse(flag, ": " + value.status().message());
  return {};
}

}  // namespace

FlagSet BackupFlags() { return {kBackupFlags, "Backups on a schedule:"}; }

Result<BackupConfig> ReadBackup(const FlagValues& values, TextOfFile read, Common* member) {
  Reader reader(values, &member->warnings);
  BackupConfig made{{reader.Text("backup-repository")}, reader.Text("backup-credentials-file"), {}};
  if (made.access.place.empty()) {
    for (const FlagSpec& flag : kBackupFlags) {
      if (values.Get(flag.name) != flag.fallback)
        return Invalid(values.Shown(flag.name) + " needs --backup-repository");
    }
    return made;
  }
  const auto text_of = [&](std::string_view flag) {
    return OrRefuse(reader, flag, read(reader.Text(flag)));
  };
  if (const char* flag = "backup-encryption-key-file"; !reader.Text(flag).empty())
    made.access.passphrase = OrRefuse(reader, flag, backup::PassphraseIn(text_of(flag)));
  made.access.variables = made.credentials_file.empty()
                              ? VariablesOfProcess()
                              : backup::VariablesIn(text_of("backup-credentials-file"));
  if (backup::IsUrl(made.access.place)) {
    const auto place = backup::S3Place(made.access.place, made.access.variables, nullptr);
    if (!place.ok()) reader.Refuse("backup-repository", ": " + place.status().message());
  }
  backup::Schedule::Options& schedule = made.schedule;
  schedule.every_seconds = reader.NotNegative("backup-every") / env::seconds(1);
  if (schedule.every_seconds < 1 || schedule.every_seconds > 366 * 86400)
    reader.RefuseValue("backup-every", ": give a time from a second to a year, such as 1m or 24h");
  if (const std::string rule = reader.Word("backup-keep"); rule != "all")
    schedule.keep = OrRefuse(reader, "backup-keep", frontend::Retention::Parse(rule));
  schedule.bytes_a_second =
      OrRefuse(reader, "backup-limit-rate", backup::ParseRate(reader.Text("backup-limit-rate")));
  if (!reader.status().ok()) return reader.status();
  return made;
}

}  // namespace cairn::config
