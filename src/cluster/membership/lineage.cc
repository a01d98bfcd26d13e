#include "src/cluster/membership/lineage.h"

#include <optional>

#include "src/base/file_fields.h"
#include "src/base/fixed_words.h"
#include "src/base/log.h"
#include "src/base/quoted.h"

namespace cairn::membership {
namespace {

constexpr std::string_view kLineageMagic = "cairn-ln";

Result<Lineage> ReadLineage(env::FileSystem& files, const std::string& path) {
  const auto bytes = env::ReadWholeFile(files, path);
  if (!bytes.ok()) return bytes.status();
  const std::optional<std::string_view> body = codec::WithoutChecksum(*bytes);
  Lineage lineage;
  if (body && codec::Decode(*body, codec::Always(kLineageMagic), lineage)) return lineage;
  return Status(StatusCode::kDataLoss, Quoted(path) + " is damaged");
}

std::string IdentityText(const Lineage& lineage) {
  return lineage.identity == 0 ? "none, from before 0.5.0" : log::Hex(lineage.identity);
}

}  // namespace

// A term has one leader, and all leaders after the one that settled an identity propose the same.
bool Conflict(const Lineage& a, const Lineage& b) {
  if (a.identity == b.identity || a.identity == 0 || b.identity == 0) return false;
  if (PredatesIdentity(a) || PredatesIdentity(b)) return false;
  return a.term == b.term || (a.term < b.term ? a : b).settled;
}

Status DifferentClusters(const Lineage& own, const Lineage& theirs) {
  return {StatusCode::kFailedPrecondition,
          FixedWords(Reason::kDifferentClusters) + " (identities " + IdentityText(own) + " and " +
              IdentityText(theirs) +
              "): one was founded, restored or recovered without the other. Choose which data to "
              "keep; see docs/operating/repair.md#members-of-different-clusters"};
}

Status LineageFile::Load() {
  const auto first = ReadLineage(env_.files, path_);
  const auto copy = ReadLineage(env_.files, path_ + ".copy");
  if (first.ok() || copy.ok()) {
    lineage_ = copy.ok() ? *copy : *first;  // the copy is written first
    if (first.ok() && copy.ok() && *first == *copy) return OkStatus();
    if (Status s = Write(lineage_); !s.ok())
      log::Warn("cannot restore a copy of this member's lineage", {{"error", s}});
    return OkStatus();
  }
  for (const Status& error : {first.status(), copy.status()}) {
    if (error.code() == StatusCode::kNotFound) continue;
    if (error.code() != StatusCode::kDataLoss) return error;
    log::Error("this member has lost its cluster's identity", {{"error", error}});
  }
  return OkStatus();
}

void LineageFile::SetHistory(bool has_history) {
  if (lineage_.identity != 0) return;
  lineage_.blank = !has_history;
  lineage_.mixed = lineage_.mixed || has_history;
}

Status LineageFile::Record(const Lineage& next) {
  if (next == lineage_) return OkStatus();
  if (Status s = Write(next); !s.ok()) {
    if (failures_.Allow(env_.executor.Now()))
      log::Error("cannot record this member's lineage; check its disk", {{"error", s}});
    return s;
  }
  if (next.settled && !lineage_.settled)
    log::Info("recorded the cluster's identity", {{"identity", log::Hex(next.identity)}});
  lineage_ = next;
  return OkStatus();
}

Status LineageFile::Adopt(const Lineage& theirs) {
  Lineage next = theirs;
  next.mixed = theirs.mixed || lineage_.mixed;
  next.format = lineage_.format;
  return Record(next);
}

Status LineageFile::Write(const Lineage& lineage) {
  const std::string bytes =
      codec::WithChecksum(codec::Encode(codec::Always(kLineageMagic), lineage));
  if (Status s = env::ReplaceFile(env_.files, path_ + ".copy", bytes); !s.ok()) return s;
  return env::ReplaceFile(env_.files, path_, bytes);
}

// It is even, and never 0.
uint64_t DrawIdentity(Random& random) { return (random.Next() | 1) << 1; }

Status RenewIdentity(env::Env env, const std::string& folder) {
  LineageFile file(env, folder);
  if (Status s = file.Load(); !s.ok()) return s;
  file.SetHistory(true);
  return file.Record({.identity = DrawIdentity(env.executor.random()),
                      .former = file.get().identity,
                      .settled = true,
                      .mixed = file.get().mixed,
                      .format = file.get().format});
}

Status ForgetLineage(env::FileSystem& files, const std::string& folder) {
  if (Status s = env::RemoveTree(files, folder + "/lineage.copy"); !s.ok()) return s;
  return env::RemoveTree(files, folder + "/lineage");
}

}  // namespace cairn::membership
