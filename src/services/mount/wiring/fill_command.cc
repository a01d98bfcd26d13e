#include "src/services/mount/wiring/fill_command.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/checksum.h"
#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/cluster/archive/saved_records.h"
#include "src/cluster/monitor/words.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/posix/real_env.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/saved_cluster.h"
#include "src/services/mount/machine/encrypted.h"
#include "src/services/mount/wiring/fill_calls.h"

namespace cairn::mount {
namespace {

constexpr uint64_t kRestoredAtOnce = 4 << 20;
constexpr size_t kFragmentBytes = 500 << 10;  // this passes any --max-request-bytes
constexpr env::Duration kFillTimeout = env::seconds(60);
constexpr env::Duration kBetweenFillTries = env::milliseconds(250);
constexpr env::Duration kBetweenFillLines = env::seconds(2);

Status FillFailure(const std::string& why) { return {StatusCode::kAborted, why}; }

// Reads NAME or NAME@SNAPSHOT.
Status ReadOriginName(const std::string& text, std::string* name, std::string* snapshot) {
  const size_t at = text.find('@');
  *name = text.substr(0, at);
  if (at != std::string::npos) *snapshot = text.substr(at + 1);
  if (!name->empty() && (at == std::string::npos || !snapshot->empty())) return OkStatus();
  return Invalid(Quoted(text) + " is neither NAME nor NAME@SNAPSHOT");
}

std::string AmountIn(const FillAnswer& state) {
  return monitor::Counted(state.inodes, "inode", "inodes") + " with " +
         monitor::Size(state.data_bytes);
}

class Filler {
 public:
  // Puts the next part into the step. Null for a clone.
  using Supply = std::function<Status(const FillNeed&, FillStep&)>;

  Filler(frontend::RootClient& cluster, env::posix::Loop& loop) : cluster_(cluster), loop_(loop) {}

  client::Printed Run(const FillBegin& begin, const std::string& origin, const Supply& supply) {
    Result<FillAnswer> state = Ask(begin, env::Duration(0));
    if (!state.ok()) return state.status();
    if (state->inodes > 0) Tell(begin.name + ": going on after " + AmountIn(*state));
    while (!state->complete) {
      FillStep step{state->group};
      const Status supplied =
          supply && !state->need.finished ? supply(state->need, step) : OkStatus();
      state = supplied.ok() ? Ask(std::move(step), kFillTimeout) : supplied;
      if (!state.ok()) {
        const bool resumes = state.status().code() == StatusCode::kUnavailable &&
                             (begin.from.empty() || !begin.snapshot.empty());
        return FillFailure(
            state.status().message() + ". `cairn fs rm " + begin.name +
            "` deletes the incomplete file system" +
            (resumes ? ". To go on instead, make it again from " + monitor::Printable(origin)
                     : ""));
      }
      if (!state->warning.empty()) Tell(state->warning);
      if (loop_.NowExact() >= next_line_) Tell(begin.name + ": " + AmountIn(*state) + " so far");
    }
    return "made the file system " + begin.name + " from " + monitor::Printable(origin) + ": " +
           AmountIn(*state) + "\n";
  }

 private:
  void Tell(const std::string& line) {
    next_line_ = loop_.NowExact() + kBetweenFillLines;
    std::fprintf(stderr, "%s\n", line.c_str());
  }

  Result<FillAnswer> Send(std::string_view request) {
    FillAnswer answer;
    for (FillFragment fragment{loop_.random().Next()}; !fragment.last;
         fragment.offset += kFragmentBytes) {
      fragment.bytes = request.substr(fragment.offset, kFragmentBytes);
      fragment.last = request.size() - fragment.offset <= kFragmentBytes;
      const Result<FillAnswer> reply = cluster_.Ask(kFillCall, fragment);
      if (!reply.ok()) return reply.status();
      answer = *reply;
      if (!answer.refusal.empty()) return FillFailure(answer.refusal);
      if (answer.resend)
        return Status(StatusCode::kUnavailable,
                      "no member can store the files now; see `cairn status`");
    }
    return answer;
  }

  Result<FillAnswer> Ask(const FillRequest& request, env::Duration timeout) {
    const std::string bytes = codec::Encode(request);
    for (const env::Time until = loop_.NowExact() + timeout;;) {
      Result<FillAnswer> answer = Send(bytes);
      const env::Time now = loop_.NowExact();
      if (answer.status().code() != StatusCode::kUnavailable || now >= until) return answer;
      if (now >= next_line_) Tell("trying again: " + monitor::Printable(answer.status().message()));
      while (loop_.NowExact() < now + kBetweenFillTries) loop_.RunTurn(kBetweenFillTries);
    }
  }

  frontend::RootClient& cluster_;
  env::posix::Loop& loop_;
  env::Time next_line_ = loop_.NowExact() + kBetweenFillLines;
};

View ViewOfSaved(const archive::SavedRecords& records, uint64_t snapshot) {
  const auto read = [&records](std::string_view from, std::string_view to, size_t max,
                               mvcc::RecordVisitor visit) -> Result<std::optional<std::string>> {
    std::optional<std::string> rest;
    const auto take = [&](std::string_view key, std::string_view value) {
      if (to.empty() ? key != from : key >= to) return false;
      if (max-- == 0) rest = key;
      if (!rest) visit(key, value);
      return !rest;
    };
    if (Status s = records.Scan({}, take, from); !s.ok()) return s;
    return rest;
  };
  return {read, snapshot};
}

// Unless it is `chosen`, the backup's only file system will do too.
Result<cairnpb::BackupStore> FindSavedFs(const frontend::SavedCluster& backup,
                                         const std::string& name, bool chosen) {
  std::vector<std::string> names;
  cairnpb::BackupStore last;
  for (const cairnpb::BackupStore& store : backup.stores()) {
    if (store.kind() != kStoreKind) continue;
    if (store.name() == name) return store;
    names.push_back(Quoted(store.name()));
    last = store;
  }
  if (names.size() == 1 && !chosen) return last;
  return FillFailure(
      backup.name() + " has no file system" +
      (names.empty() ? ""
                     : " " + Quoted(name) + "; choose one with --from-fs: " + Join(names, ", ")));
}

Result<View> FindSavedTree(const archive::SavedRecords& records, const std::string& snapshot) {
  const View live = ViewOfSaved(records, 0);
  Head head;
  if (const auto read = live.Get(KeyOf(Table::kHead), &head); !read.ok()) return read.status();
  if (head.life == 0)
    return FillFailure("the file system was incomplete when it was saved; use a later backup");
  if (snapshot.empty()) return live;
  uint64_t number = 0;
  std::vector<std::string> names;
  const Status read =
      records.Scan(KeyOf(Table::kSnapshots), [&](std::string_view key, std::string_view value) {
        Snapshot saved;
        if (DecodeRecord(value, &saved) && saved.name == snapshot) number = NumberIn(key, 0);
        names.push_back(Quoted(saved.name));
        return number == 0;
      });
  if (!read.ok()) return read;
  if (number != 0) return ViewOfSaved(records, number);
  return FillFailure("the saved file system has no snapshot " + Quoted(snapshot) +
                     (names.empty() ? "" : "; it has " + Join(names, ", ")));
}

// A file comes back whole or not at all. So its bytes are read once before it gets its name.
Status LeaveOutLost(frontend::SavedCluster& backup, const Origin& origin, cmd::Fill& part,
                    uint64_t* lost) {
  for (cmd::Fill::Name& name : std::exchange(part.names, {})) {
    const Status read = origin.VisitSlices(
        name.ino, [&](const objects::Slice& slice) { return backup.Read(slice).status(); });
    if (read.ok()) {
      part.names.push_back(std::move(name));
      continue;
    }
    if (read.code() != StatusCode::kDataLoss) return read;
    const Result<std::string> path = origin.PathOf(name);
    if (!path.ok()) return path.status();
    frontend::Say("left out " + Quoted(*path));
    ++*lost;
  }
  return OkStatus();
}

Status ReadSavedPart(frontend::SavedCluster& backup, const Origin& origin, const FillNeed& need,
                     FillStep& step) {
  Result<cmd::Fill> part = origin.Next(need, kRestoredAtOnce);
  if (!part.ok()) return part.status();
  step.part = *std::move(part);
  for (const NewSegment& segment : std::exchange(step.part.segments, {})) {
    const Result<std::string> bytes = backup.Read(segment.slice);
    if (bytes.status().code() == StatusCode::kDataLoss) {
      return FillFailure("a saved file cannot be read: " + bytes.status().message() +
                         ". Begin anew with --skip-lost to get all other files");
    }
    if (!bytes.ok()) return bytes.status();
    step.bytes += *bytes;
  }
  // Inline data goes to the disks too, because this cluster may have other keys than the saved one.
  const std::string inline_data = std::exchange(step.part.inline_data, {});
  WireReader rest(inline_data);
  for (const cmd::Fill::Range& range : std::exchange(step.part.inline_ranges, {})) {
    std::string bytes(rest.Bytes(range.length));
    if (!range.cipher_head.empty()) {
      if (Status s = backup.Decrypt(CipherPlace(range.cipher_head), &bytes); !s.ok()) return s;
    }
    step.part.ranges.push_back({range.ino, range.offset, range.length});
    step.bytes += bytes;
  }
  return OkStatus();
}

client::Printed RestoreFs(const frontend::Invocation& call, FillBegin begin, Filler& filler,
                          env::FileSystem& files) {
  std::string name, snapshot;
  const bool chosen = call.Has("from-fs");
  if (Status s = ReadOriginName(chosen ? call.Get("from-fs") : begin.name, &name, &snapshot);
      !s.ok())
    return s;
  const auto opened = call.open_backup();
  if (!opened.ok()) return opened.status();
  if (*opened == nullptr) return Invalid("name the backup too, with --from or --repository");
  frontend::SavedCluster& backup = **opened;
  const Result<cairnpb::BackupStore> store = FindSavedFs(backup, name, chosen);
  if (!store.ok()) return store.status();
  Result<archive::Reader> reader = backup.Open(store->name());
  if (!reader.ok()) return FillFailure(reader.status().message());
  begin.fingerprint = Checksum(snapshot, uint64_t{call.On("skip-lost")});
  const auto keep = [&](std::string_view key, std::string_view value) {
    begin.fingerprint = Checksum(key, value, begin.fingerprint);
    return !snapshot.empty() || !key.starts_with(static_cast<char>(Table::kVersions));
  };
  const auto records = archive::SavedRecords::Load(*reader, files, call.Variable("TMPDIR"), keep);
  if (!records.ok()) return FillFailure(records.status().message());
  const Result<View> tree = FindSavedTree(*records, snapshot);
  if (!tree.ok()) return tree.status();
  const Result<Origin> origin = Origin::At(*tree, ViewOfSaved(*records, 0), begin.path);
  if (!origin.ok()) return origin.status();
  if (!begin.quota) begin.quota = store->quota_bytes();
  uint64_t lost = 0;
  client::Printed made = filler.Run(
      begin, store->name() + (snapshot.empty() ? "" : "@" + snapshot) + " in " + backup.name(),
      [&](const FillNeed& need, FillStep& step) {
        backup.NoteBegun();
        const Status read = ReadSavedPart(backup, *origin, need, step);
        return read.ok() && call.On("skip-lost") ? LeaveOutLost(backup, *origin, step.part, &lost)
                                                 : read;
      });
  if (!made.ok() || lost == 0) return made;
  return FillFailure("made the file system " + begin.name + ", but without " +
                     monitor::Counted(lost, "file", "files") + " whose bytes are lost");
}

}  // namespace

bool NamesBackup(const frontend::Invocation& call) {
  const auto flags = {"from",    "repository", "backup",    "encryption-key-file",
                      "from-fs", "path",       "skip-lost", "master-key-file"};
  return std::ranges::any_of(flags, [&](const char* flag) { return call.Has(flag); });
}

Result<int> RunFill(const frontend::Invocation& call, std::optional<int64_t> quota) {
  FillBegin begin{.name = call.operands.back(), .quota = quota, .path = call.Get("path")};
  if (Status s = placement::CheckName(begin.name); !s.ok()) return s;
  const auto cluster = call.connect();
  if (!cluster.ok()) return client::Finish(cluster.status());
  env::posix::RealEnv real;
  Filler filler(**cluster, real.loop());
  if (!call.Is("clone")) return client::Finish(RestoreFs(call, begin, filler, real.env().files));
  if (Status s = ReadOriginName(call.operands[0], &begin.from, &begin.snapshot); !s.ok()) return s;
  // It must not finish an earlier command's clone, which shows an earlier state.
  if (begin.snapshot.empty()) begin.fingerprint = real.loop().random().Next();
  return client::Finish(filler.Run(begin, call.operands[0], nullptr));
}

}  // namespace cairn::mount
