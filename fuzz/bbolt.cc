// The target bbolt: a database of etcd. Most of a page is zeros, so the input has only the beginning
// of each page. The target sets the checksums.
#include <cstring>
#include <optional>

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/services/etcd/bolt/reader.h"
#include "src/services/etcd/bolt/writer.h"

namespace cairn::bolt::bbolt_target {

constexpr size_t kBeginningBytes = 128;
constexpr size_t kMostPages = 32;

using Records = std::vector<std::pair<std::string, std::string>>;

std::string FileOf(std::string_view input) {
  std::string file;
  for (const std::string_view beginning :
       fuzz::Pieces(input.substr(0, kMostPages * kBeginningBytes), kBeginningBytes)) {
    std::string page(beginning);
    page.resize(kPageBytes);
    Meta meta;
    std::memcpy(&meta, page.data() + sizeof(PageHeader), sizeof meta);
    if (meta.magic == kMagic) meta.checksum = MetaChecksum(meta);
    std::memcpy(page.data() + sizeof(PageHeader), &meta, sizeof meta);
    file += page;
  }
  return file;
}

std::string Written(const Records& records) {
  const auto add = [&](Writer& writer) {
    writer.BeginBucket("key");
    for (const auto& [key, value] : records) writer.Add(key, value);
  };
  Writer plan;
  add(plan);
  Writer writer(plan.Finish());
  add(writer);
  writer.Finish();
  return writer.TakePages();
}

// Nothing if the file is damaged.
std::optional<Records> Visit(env::File& file, const std::string& from = "") {
  const Result<Reader> reader = Reader::Open(file, file.Size().value());
  if (!reader.ok()) return std::nullopt;
  Records records;
  const auto take = [&](std::string_view key, std::string_view value) {
    CHECK(!key.empty() && key >= from && (records.empty() || records.back().first < key));
    records.emplace_back(key, value);
    return OkStatus();
  };
  const Result<bool> visited = reader->Visit("key", take, from);
  CHECK(visited.ok() || visited.status().code() == StatusCode::kDataLoss);
  return visited.ok() ? std::optional(records) : std::nullopt;
}

void Read(std::string_view input) {
  fuzz::Machine machine;
  const auto file = machine.WriteFile("/given", FileOf(input));
  Visit(*file, "c");
  const std::optional<Records> records = Visit(*file);
  if (!records || records->empty()) return;
  const auto copy = machine.WriteFile("/copy", Written(*records));
  CHECK(Visit(*copy) == records);
  CHECK(Visit(*copy, records->back().first) == Records{records->back()});
}

std::vector<std::string> Seeds() {
  const std::string most(kPageBytes - kBeginningBytes / 2 + 20, '\0');
  std::vector<std::string> seeds;
  for (const Records& records : {Records{}, Records{{"a", "one"}, {"d", "two"}},
                                 Records{{"a", most}, {"b", most}, {"d", most + most}}}) {
    const std::string file = Written(records);
    std::string& seed = seeds.emplace_back();
    for (const std::string_view page : fuzz::Pieces(file, kPageBytes)) {
      seed += page.substr(0, kBeginningBytes);
    }
    CHECK(FileOf(seed) == file);
  }
  return seeds;
}

const bool kAdded = fuzz::AddTarget("bbolt", {Read, Seeds});

}  // namespace cairn::bolt::bbolt_target
