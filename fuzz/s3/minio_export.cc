// The target minio_export: the archive of `mc admin cluster iam export`, or its files, one a line.
#include "fuzz/target.h"
#include "src/base/text.h"
#include "src/operations/imports/s3/minio_users.h"

namespace cairn::s3_import::export_target {

Result<FileTexts> FilesIn(std::string_view input) {
  if (input.starts_with("PK")) return UnpackZip(input);
  FileTexts files;
  std::vector<std::string_view> lines = Split(input, '\n');
  const auto names = Split("policies users groups svcaccts user_mappings group_mappings", ' ');
  lines.resize(names.size(), "{}");
  for (size_t i = 0; i < names.size(); ++i) files[std::string(names[i]) + ".json"] = lines[i];
  return files;
}

void Read(std::string_view input) {
  const Result<FileTexts> files = FilesIn(input);
  const Result<MovedUsers> moved = files.ok() ? TranslateMinioUsers(*files, "top") : files.status();
  if (!moved.ok()) return;
  for (const auto& [path, text] : moved->files)
    CHECK(Split(path, '/').size() <= 2 && !path.starts_with('.'), "a file stays in its folder");
}

std::vector<std::string> Seeds() {
  using namespace std::string_literals;
  const std::string policy = R"({"Statement":[{"Effect":"Allow","Action":["s3:*"],)"
                             R"("Resource":["arn:aws:s3:::box/${aws:username}/*"],)"
                             R"("Condition":{"StringLike":{"s3:prefix":["a*"]}}}]})";
  const std::string files =
      R"({"p":)" + policy + "}\n" + R"({"anna":{"secretKey":"12345678","status":"enabled"}})" +
      "\n" + R"({"staff":{"status":"enabled","members":["anna"]}})" + "\n" +
      R"({"tool":{"parent":"top","secretKey":"12345678","status":"on","sessionPolicy":)" + policy +
      "}}\n{}\n" + R"({"staff":{"policy":"p"}})";
  // One empty file without a name.
  const std::string archive = "PK\3\4" + std::string(26, '\0') + "PK\1\2" + std::string(42, '\0') +
                              "PK\5\6\0\0\0\0\1\0\1\0\x2e\0\0\0\x1e\0\0\0\0\0"s;
  CHECK(UnpackZip(archive).ok() && TranslateMinioUsers(*FilesIn(files), "top")->keys == 2,
        "the seeds are valid");
  return {files, archive};
}

const bool kAdded = fuzz::AddTarget("minio_export", {Read, Seeds});

}  // namespace cairn::s3_import::export_target
