#include "src/store/mvcc/files/sim_files.h"

#include <algorithm>
#include <cstdio>
#include <map>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/hidden_versions.h"

namespace cairn::mvcc {
namespace {

constexpr std::string_view kManifest = "MANIFEST";
constexpr std::string_view kRunMagic = "cairnrun";
constexpr uint8_t kFormat = 1;
// When there are this many runs, the next batch is merged with the newer half of them. Every other
// time, it is merged with all. This keeps reads short.
constexpr size_t kMaxRuns = 6;

Status DamagedFile(std::string what) {
  return {StatusCode::kDataLoss, "store: " + std::move(what) + " is damaged"};
}
// Data that the disk cannot read counts as damaged, as in RocksDbFiles.
Result<std::string> ReadOrDamaged(env::FileSystem& files, const std::string& path) {
  auto bytes = env::ReadWholeFile(files, path);
  if (!bytes.ok() && bytes.status().code() == StatusCode::kInternal) return DamagedFile(path);
  return bytes;
}

// Makes the folder durable, with all folders above it, whoever created them. If one of them were
// lost, the manifest would be lost too.
Status MakeFolder(env::FileSystem& files, const std::string& folder) {
  if (Status s = files.CreateDirectories(folder); !s.ok()) return s;
  for (size_t slash = folder.find('/'); slash != std::string::npos;
       slash = folder.find('/', slash + 1)) {
    const std::string parent = slash == 0 ? "/" : folder.substr(0, slash);
    if (Status s = files.SyncDirectory(parent); !s.ok()) return s;
  }
  return OkStatus();
}

std::string EncodeRun(const SimFiles::Run& run) {
  std::string bytes;
  WireWriter w(&bytes);
  for (const auto& family : run.families) {
    w.Varint(family.size());
    for (const auto& [key, value] : family) {
      w.String(key);
      w.U8(value.has_value() ? 1 : 0);
      if (value.has_value()) w.String(*value);
    }
  }
  return bytes;
}

bool DecodeRun(std::string_view bytes, SimFiles::Run* run) {
  WireReader r(bytes);
  for (auto& family : run->families) {
    const uint64_t count = r.Varint();
    for (uint64_t i = 0; i < count && r.ok(); ++i) {
      SimFiles::Entry entry;
      entry.first = r.String();
      if (r.U8() != 0) entry.second = r.String();
      family.push_back(std::move(entry));
    }
  }
  return r.done();
}

// Newer runs win. A deletion is dropped if there is no older run in which it could hide something.
std::vector<SimFiles::Entry> MergeFamily(const SimFiles::Runs& runs, size_t from, size_t family) {
  std::map<std::string, std::optional<std::string>> all;
  for (size_t i = from; i < runs.size(); ++i) {
    for (const auto& [key, value] : runs[i]->families[family]) all.insert_or_assign(key, value);
  }
  std::vector<SimFiles::Entry> merged;
  for (auto& [key, value] : all) {
    if (value.has_value() || from > 0) merged.emplace_back(key, std::move(value));
  }
  return merged;
}

const SimFiles::Entry* FirstAtOrAfter(const std::vector<SimFiles::Entry>& entries,
                                      std::string_view key) {
  auto it = std::lower_bound(entries.begin(), entries.end(), key,
                             [](const auto& e, std::string_view k) { return e.first < k; });
  return entries.data() + (it - entries.begin());
}

class RunsCursor final : public SortedFiles::Cursor {
 public:
  RunsCursor(std::shared_ptr<const SimFiles::Runs> runs, Family family) : runs_(std::move(runs)) {
    for (auto run = runs_->rbegin(); run != runs_->rend(); ++run) {  // newest first
      const auto& entries = (*run)->families[static_cast<size_t>(family)];
      sources_.push_back({&entries, entries.data() + entries.size()});
    }
  }

  void Seek(std::string_view target) override {
    for (Source& s : sources_) s.at = FirstAtOrAfter(*s.entries, target);
    Settle();
  }
  void Next() override {
    CHECK(Valid());
    Pass(current_->first);
    Settle();
  }
  bool Valid() const override { return current_ != nullptr; }
  std::string_view key() const override { return current_->first; }
  std::string_view value() const override { return *current_->second; }
  Status status() const override { return OkStatus(); }

 private:
  struct Source {
    const std::vector<SimFiles::Entry>* entries;
    const SimFiles::Entry* at;
    bool end() const { return at == entries->data() + entries->size(); }
  };
  void Pass(std::string_view key) {
    for (Source& s : sources_) {
      if (!s.end() && s.at->first == key) ++s.at;
    }
  }
  void Settle() {
    while (true) {
      current_ = nullptr;
      for (const Source& s : sources_) {  // the newest wins among equals
        if (!s.end() && (current_ == nullptr || s.at->first < current_->first)) current_ = s.at;
      }
      if (current_ == nullptr || current_->second.has_value()) return;
      Pass(current_->first);
    }
  }

  std::shared_ptr<const SimFiles::Runs> runs_;
  std::vector<Source> sources_;
  const SimFiles::Entry* current_ = nullptr;
};

}  // namespace

class SimFiles::BatchImpl final : public SortedFiles::Batch {
 public:
  explicit BatchImpl(SimFiles* files) : files_(files) {}
  void Put(Family family, std::string_view key, std::string_view value) override {
    Add(family, key, std::string(value));
  }
  void Delete(Family family, std::string_view key) override { Add(family, key, std::nullopt); }
  Status Commit() override { return files_->Commit(std::move(run_)); }

 private:
  void Add(Family family, std::string_view key, std::optional<std::string> value) {
    auto& entries = run_->families[static_cast<size_t>(family)];
    CHECK(entries.empty() || entries.back().first < key, "the keys of a batch must rise");
    entries.emplace_back(key, std::move(value));
  }
  SimFiles* files_;
  std::shared_ptr<Run> run_ = std::make_shared<Run>();
};

Result<std::unique_ptr<SimFiles>> SimFiles::Open(env::FileSystem& files, std::string folder) {
  std::unique_ptr<SimFiles> opened(new SimFiles(files, std::move(folder)));
  if (Status s = opened->Load(); !s.ok()) return s;
  return opened;
}

Status SimFiles::Load() {
  if (Status s = MakeFolder(files_, folder_); !s.ok()) return s;
  // The manifest's name may only be in the page cache. The log will be cut at the durable point
  // that we report, and runs that no manifest names are removed. After that, an older manifest must
  // not come back.
  if (Status s = files_.SyncDirectory(folder_); !s.ok()) return s;
  Runs runs;
  std::vector<std::string> wanted;
  if (const std::string path = folder_ + "/" + std::string(kManifest); files_.Exists(path)) {
    Result<std::string> bytes = ReadOrDamaged(files_, path);
    if (!bytes.ok()) return bytes.status();
    if (bytes->size() < sizeof(uint64_t)) return DamagedFile(path);
    const std::string_view body(bytes->data(), bytes->size() - sizeof(uint64_t));
    WireReader sum(std::string_view(*bytes).substr(body.size()));
    if (sum.U64() != Checksum(body)) return DamagedFile(path);
    WireReader r(body);
    if (r.Bytes(kRunMagic.size()) != kRunMagic || r.U8() != kFormat) return DamagedFile(path);
    next_number_ = r.Varint();
    for (uint64_t n = r.Varint(); n > 0 && r.ok(); --n) {
      auto run = std::make_shared<Run>();
      run->number = r.Varint();
      run->size = r.Varint();
      run->checksum = r.U64();
      if (Status s = LoadRun(run.get()); !s.ok()) return s;
      wanted.push_back(RunPath(run->number));
      runs.push_back(std::move(run));
    }
    if (!r.done()) return DamagedFile(path);
    wanted.push_back(path);
  }
  Result<std::vector<std::string>> names = files_.List(folder_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const std::string path = folder_ + "/" + name;
    if (std::find(wanted.begin(), wanted.end(), path) != wanted.end()) continue;
    if (Status s = files_.Remove(path); !s.ok()) return s;
  }
  runs_ = std::make_shared<Runs>(std::move(runs));
  return OkStatus();
}

Status SimFiles::LoadRun(Run* run) const {
  const std::string path = RunPath(run->number);
  if (!files_.Exists(path)) return DamagedFile(path);  // named, so it was durable once
  Result<std::string> bytes = ReadOrDamaged(files_, path);
  if (!bytes.ok()) return bytes.status();
  if (bytes->size() != run->size || Checksum(*bytes, run->number) != run->checksum ||
      !DecodeRun(*bytes, run)) {
    return DamagedFile(path);
  }
  return OkStatus();
}

Status SimFiles::Commit(std::shared_ptr<Run> run) {
  std::lock_guard changing(changing_);
  Runs all = *runs();
  if (all.size() < kMaxRuns) return Replace(all.size(), std::move(run));
  all.push_back(std::move(run));
  const size_t from = merge_all_next_ ? 0 : all.size() / 2;
  merge_all_next_ = !merge_all_next_;
  return Replace(from, Merge(all, from));
}

Status SimFiles::RemoveHidden() {
  std::lock_guard changing(changing_);
  const std::shared_ptr<const Runs> all = runs();
  return all->empty() ? OkStatus() : Replace(0, Merge(*all, 0));
}

std::shared_ptr<SimFiles::Run> SimFiles::Merge(const Runs& runs, size_t from) const {
  const int64_t bound = hidden_below_;
  auto merged = std::make_shared<Run>();
  for (size_t f = 0; f < kFamilies; ++f) merged->families[f] = MergeFamily(runs, from, f);
  HiddenVersions hidden(bound, /*whole=*/from == 0);
  std::erase_if(merged->families[static_cast<size_t>(Family::kVersions)], [&](const Entry& entry) {
    return entry.second.has_value() && hidden.Drops(entry.first, *entry.second);
  });
  std::erase_if(merged->families[static_cast<size_t>(Family::kRevisions)], [&](const Entry& entry) {
    const auto last = DecodeRevision(entry.first);
    return entry.second.has_value() && last.has_value() && last->main < bound;
  });
  return merged;
}

Status SimFiles::Replace(size_t from, std::shared_ptr<Run> run) {
  const std::shared_ptr<const Runs> old = runs();
  if (Status s = WriteRun(run.get()); !s.ok()) return s;
  Runs next(old->begin(), old->begin() + static_cast<ptrdiff_t>(from));
  next.push_back(std::move(run));
  if (Status s = WriteManifest(next); !s.ok()) return s;
  {
    std::lock_guard lock(mutex_);
    runs_ = std::make_shared<const Runs>(std::move(next));
  }
  for (size_t i = from; i < old->size(); ++i) {
    // The next Open removes what an error leaves.
    (void)files_.Remove(RunPath((*old)[i]->number));
  }
  return OkStatus();
}

Result<uint64_t> SimFiles::CountVersions() {
  uint64_t versions = 0;
  for (const auto& run : *runs()) {
    versions += run->families[static_cast<size_t>(Family::kVersions)].size();
  }
  return versions;
}

Status SimFiles::WriteRun(Run* run) {
  run->number = next_number_++;
  const std::string bytes = EncodeRun(*run);
  run->size = bytes.size();
  run->checksum = Checksum(bytes, run->number);
  Result<std::unique_ptr<env::File>> file =
      files_.Open(RunPath(run->number), env::OpenMode::kCreateNew);
  if (!file.ok()) return file.status();
  if (Status s = (*file)->WriteAt(0, bytes); !s.ok()) return s;
  if (Status s = (*file)->Sync(); !s.ok()) return s;
  // The name must be durable too before a manifest refers to it.
  return files_.SyncDirectory(folder_);
}

Status SimFiles::WriteManifest(const Runs& runs) {
  std::string bytes;
  WireWriter w(&bytes);
  w.Bytes(kRunMagic);
  w.U8(kFormat);
  w.Varint(next_number_);
  w.Varint(runs.size());
  for (const auto& run : runs) {
    w.Varint(run->number);
    w.Varint(run->size);
    w.U64(run->checksum);
  }
  w.U64(Checksum(bytes));
  return ReplaceFile(files_, folder_ + "/" + std::string(kManifest), bytes);
}

std::string SimFiles::RunPath(uint64_t number) const {
  char name[32];
  std::snprintf(name, sizeof name, "/%06llu.run", static_cast<unsigned long long>(number));
  return folder_ + name;
}

std::shared_ptr<const SimFiles::Runs> SimFiles::runs() const {
  std::lock_guard lock(mutex_);
  return runs_;
}

Result<bool> SimFiles::Get(Family family, std::string_view key, std::string* value) {
  const std::shared_ptr<const Runs> all = runs();
  for (auto run = all->rbegin(); run != all->rend(); ++run) {
    const auto& entries = (*run)->families[static_cast<size_t>(family)];
    const Entry* at = FirstAtOrAfter(entries, key);
    if (at == entries.data() + entries.size() || at->first != key) continue;
    if (!at->second.has_value()) return false;
    *value = *at->second;
    return true;
  }
  return false;
}

Result<std::optional<bool>> SimFiles::GetNow(Family family, std::string_view key,
                                             std::string* value) {
  if (++asked_now_ % 3 == 0) return std::optional<bool>();
  return SortedFiles::GetNow(family, key, value);
}

std::unique_ptr<SortedFiles::Cursor> SimFiles::NewCursor(Family family, Reach) {
  return std::make_unique<RunsCursor>(runs(), family);
}

std::unique_ptr<SortedFiles::Batch> SimFiles::NewBatch() {
  return std::make_unique<BatchImpl>(this);
}

Status SimFiles::Checkpoint(const std::string& folder) {
  CHECK(!files_.Exists(folder));
  std::lock_guard changing(changing_);
  if (Status s = MakeFolder(files_, folder); !s.ok()) return s;
  SimFiles copy(files_, folder);
  copy.next_number_ = next_number_;
  const std::shared_ptr<const Runs> all = runs();
  for (const auto& run : *all) {
    auto file = files_.Open(copy.RunPath(run->number), env::OpenMode::kCreateNew);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->WriteAt(0, EncodeRun(*run)); !s.ok()) return s;
    if (Status s = (*file)->Sync(); !s.ok()) return s;
  }
  if (Status s = files_.SyncDirectory(folder); !s.ok()) return s;
  return copy.WriteManifest(*all);
}

Status SimFiles::VerifyRun(const Run& run) const {
  Run read;
  read.number = run.number;
  read.size = run.size;
  read.checksum = run.checksum;
  return LoadRun(&read);
}

Status SimFiles::Verify() {
  for (const auto& run : *runs()) {
    if (Status s = VerifyRun(*run); !s.ok()) return s;
  }
  return OkStatus();
}

Result<std::vector<SortedFiles::Part>> SimFiles::Parts() {
  std::vector<Part> parts;
  for (const auto& run : *runs()) parts.push_back({RunPath(run->number), run->size});
  return parts;
}

Status SimFiles::VerifyPart(const Part& part) {
  const auto find = [&]() -> std::shared_ptr<const Run> {
    const std::shared_ptr<const Runs> all = runs();
    for (const auto& run : *all) {
      if (RunPath(run->number) == part.name) return run;
    }
    return nullptr;
  };
  const std::shared_ptr<const Run> run = find();
  if (run == nullptr) return OkStatus();
  Status status = VerifyRun(*run);
  // A batch may have merged it into another meanwhile.
  return status.ok() || find() == nullptr ? OkStatus() : status;
}

uint64_t SimFiles::SizeBytes() const {
  uint64_t bytes = 0;
  for (const auto& run : *runs()) bytes += run->size;
  return bytes;
}

}  // namespace cairn::mvcc
