#include "src/operations/imports/s3/users_command.h"

#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/operations/imports/s3/minio_users.h"

namespace cairn::s3_import {
namespace {

Result<std::string> ReadExportedFile(env::FileSystem& files, const std::string& path) {
  const auto file = files.Open(path, env::OpenMode::kRead);
  const Result<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return size.status();
  if (*size > kMostUnpackedBytes) return Invalid("it has more than 64 MiB");
  return env::ReadUpTo(**file, 0, *size);
}

// Some browsers unpack an archive at once, so a folder will do.
Result<FileTexts> ReadExport(env::FileSystem& files, std::string path) {
  if (!files.Exists(path)) return Invalid("it does not exist");
  if (files.Exists(path + "/iam-assets")) path += "/iam-assets";
  const auto names = files.List(path);
  if (!names.ok()) {
    const Result<std::string> archive = ReadExportedFile(files, path);
    return archive.ok() ? UnpackZip(*archive) : archive.status();
  }
  path += '/';
  FileTexts texts;
  for (const std::string& name : *names) {
    if (!name.ends_with(".json")) continue;
    Result<std::string> text = ReadExportedFile(files, path + name);
    if (!text.ok()) return text.status();
    texts[name] = *std::move(text);
  }
  return texts;
}

// Only their owner can read new files and folders. The file that names the others sorts last.
Status WriteUsersFolder(env::FileSystem& files, const std::string& folder, const FileTexts& texts) {
  for (const auto& [name, text] : texts) {
    const std::string path = std::string(folder).append("/").append(name);
    if (Status s = files.CreateDirectories(env::ParentOf(path)); !s.ok()) return s;
    const auto file = files.Open(path, env::OpenMode::kCreateNew);
    if (Status s = file.ok() ? (*file)->WriteAt(0, text) : file.status(); !s.ok()) return s;
  }
  return OkStatus();
}

}  // namespace

Result<int> RunUsersImport(const frontend::Invocation& call) {
  const std::string &from = call.operands[0], folder = env::NormalPath(call.operands[1]);
  env::posix::RealEnv real;
  env::FileSystem& files = real.env().files;
  if (const auto names = files.List(folder); names.ok() ? !names->empty() : files.Exists(folder))
    return Invalid(Quoted(folder) + " exists already; name a new or empty folder");
  const Result<FileTexts> exported = ReadExport(files, from);
  const Result<MovedUsers> moved =
      exported.ok() ? TranslateMinioUsers(*exported, call.Get("root-user")) : exported.status();
  if (!moved.ok()) {
    return frontend::Complain(Quoted(from) + ": " + moved.status().message() +
                                  "; give the file of `mc admin cluster iam export ALIAS`",
                              frontend::kFailed);
  }
  if (Status s = WriteUsersFolder(files, folder, moved->files); !s.ok())
    return frontend::Complain(s.message() + "; remove the folder, and try again",
                              frontend::kFailed);
  for (const std::string& note : moved->notes) frontend::Complain(monitor::Printable(note), 0);
  frontend::Complain("MinIO's root key is in no export; see `cairn key create --help`", 0);
  const std::string file = monitor::Printable(folder + "/" + kUsersFile);
  frontend::Say("wrote " + monitor::Counted(moved->users, "user", "users") + ", " +
                monitor::Counted(moved->roles, "role", "roles") + " and " +
                monitor::Counted(moved->keys, "key", "keys") + " to " + file +
                "; its folder has their secrets");
  if (moved->keys_with_policies > 0) {
    frontend::Say(monitor::Counted(moved->keys_with_policies, "key has", "keys have") +
                  " a policy, because the permissions of users and roles alone would allow more");
  }
  frontend::Say("Read that file, and give it to `cairn apply`.");
  return 0;
}

}  // namespace cairn::s3_import
