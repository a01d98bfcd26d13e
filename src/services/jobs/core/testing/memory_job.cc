#include "src/services/jobs/core/testing/memory_job.h"

#include <algorithm>
#include <utility>

#include "src/services/jobs/core/codec.h"

namespace cairn::jobs {
namespace {

void PutFile(wal::testing::MemoryDisk& disk, const std::string& path, std::string bytes) {
  disk.names()[path] = std::make_shared<wal::testing::MemoryDisk::Node>();
  disk.names()[path]->cache = std::move(bytes);
}

std::string TakeFile(wal::testing::MemoryDisk& disk, const std::string& path) {
  CHECK(disk.Exists(path), path);
  return std::move(disk.names().extract(path).mapped()->cache);
}

Status NoteResult(MemoryJob& job, const TaskResult& result, const std::string& part) {
  job.warnings.insert(job.warnings.end(), result.warnings.begin(), result.warnings.end());
  if (!result.status.ok()) return result.status;
  if (result.has_output && result.ranges.empty()) {
    job.output[part] = TakeFile(job.disk, part);
    CHECK_EQ(job.output[part].size(), result.output_bytes);
  }
  return job.counters.Add(result.counters);
}

}  // namespace

Spec TestSpec(const std::map<std::string, std::string>& properties) {
  Properties all(properties.begin(), properties.end());
  SetProperty(all, property::kInput, "in");
  SetProperty(all, property::kOutput, "out");
  return MakeSpec(std::move(all)).value();
}

std::string Packed(Spec::Compression compression, std::string_view text, size_t piece) {
  std::string packed;
  const auto append = [&](std::string_view bytes) { packed += bytes; };
  Packer packer(compression);
  for (; !text.empty(); text.remove_prefix(std::min(piece, text.size()))) {
    CHECK(packer.Write(text.substr(0, piece), append).ok());
  }
  CHECK(packer.Finish(append).ok());
  return packed;
}

Status MemoryJob::Run(const Spec& spec, const RandomJob& job) {
  std::vector<InputFile> files;
  for (const auto& [name, bytes] : job.files) {
    files.push_back({name, bytes.size()});
    PutFile(disk, name, bytes);
  }
  const Result<std::vector<Split>> splits = MakeSplits(spec, files, disk);
  for (const InputFile& file : files) TakeFile(disk, file.name);
  if (!splits.ok()) return splits.status();

  FunctionPrograms programs(job.programs, job.buffers.buffer_bytes / 2 + 1);
  const TaskTools tools = {spec, disk, programs, progress, job.buffers};
  for (uint32_t map = 0; map < splits->size(); ++map) {
    const Split& split = (*splits)[map];
    const InputFile& file = files[split.file];
    SplitDownload download(spec, file, split);
    std::string local;
    for (ByteRange range = download.Next(); range.bytes > 0; range = download.Next()) {
      // A transfer that always breaks early stops at the first byte that is not needed.
      const uint64_t bytes = range.offset < split.start + split.length ? range.bytes / 2 + 1 : 1;
      const auto piece = std::string_view(job.files.at(file.name)).substr(range.offset, bytes);
      local += piece;
      download.Got(piece);
    }
    PutFile(disk, "split", std::move(local));
    const std::string path = spec.reducers > 0 ? "map/" + std::to_string(map) : PartName(spec, map);
    const std::string skipped = MaySkip(spec, 2) ? SkippedName(map) : "";
    MapTask task{file, split, "split", download.first(), path, "tmp", skipped};
    for (const InputFile& more : std::span(files).subspan(split.file + 1, split.more_files)) {
      PutFile(disk, more.name, job.files.at(more.name));
      task.more_files.push_back({more, more.name});
    }
    maps.push_back(RunMap(tools, task));
    for (const MapTask::WholeFile& more : task.more_files) TakeFile(disk, more.path);
    TakeFile(disk, "split");
    if (Status status = NoteResult(*this, maps.back(), path); !status.ok()) return status;
    if (maps.back().skipped_bytes > 0) output[skipped] = TakeFile(disk, skipped);
  }
  for (uint32_t reducer = 0; reducer < spec.reducers; ++reducer) {
    ReduceTask task = {{}, PartName(spec, reducer), "tmp"};
    for (size_t map = 0; map < maps.size(); ++map) {
      task.inputs.push_back({"map/" + std::to_string(map), maps[map].ranges[reducer]});
    }
    const TaskResult result = RunReduce(tools, task);
    if (Status status = NoteResult(*this, result, task.output); !status.ok()) return status;
  }
  return OkStatus();
}

}  // namespace cairn::jobs
