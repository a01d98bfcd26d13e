#include "src/store/mvcc/changes.h"

#include <algorithm>
#include <memory>
#include <string>

#include "src/store/mvcc/codec.h"

namespace cairn::mvcc {
namespace {

// Each change counts as this many bytes more than its key and value, for the time that it takes to
// read.
constexpr size_t kMemoryCost = 64;
constexpr size_t kFilesCost = 1024;

class ChangeReader {
 public:
  ChangeReader(const ReadView& view, Revision from, int64_t to, size_t about_bytes,
               ChangeVisitor visit, KeyFilter wanted)
      : view_(view),
        from_(from),
        to_(to),
        about_bytes_(about_bytes),
        next_({from.main, 0}),
        visit_(visit),
        wanted_(wanted) {}

  Result<Revision> Run() {
    if (next_.main <= std::min(to_, view_.files_revision)) {
      if (Status s = FromFiles(); !s.ok()) return s;
    }
    if (!full_) FromMemory();
    return full_ ? next_ : Revision{std::max(next_.main, to_ + 1), 0};
  }

 private:
  // True if this call should still visit the change at `at`. False: the next call does.
  bool Takes(Revision at) {
    full_ = seen_ >= about_bytes_ && seen_ > 0;
    next_ = {at.main, full_ ? at.sub : 0};
    return !full_;
  }

  void Visit(std::string_view key, Revision revision, const VersionMeta& meta,
             std::string_view value, size_t cost) {
    seen_ += key.size() + value.size() + cost;
    Change change;
    change.kv.key = key;
    change.kv.mod_revision = revision.main;
    change.deleted = !meta.live();
    change.revision = revision;
    if (meta.live()) {
      change.kv.value = value;
      change.kv.create_revision = meta.create_revision;
      change.kv.version = meta.version;
      change.kv.lease = meta.lease;
    }
    visit_(change);
  }

  Status FromFiles() {
    std::string target;
    EncodeRevision(from_, &target);
    const auto cursor = view_.files->NewCursor(Family::kRevisions);
    const int64_t last = std::min(to_, view_.files_revision);
    bool done = false;
    Status error;
    for (cursor->Seek(target); cursor->Valid() && !done; cursor->Next()) {
      const bool whole =
          VisitRevisionChunk(cursor->value(), [&](Revision at, std::string_view key) {
            if (done || at < from_) return;
            done = at.main > last || !Takes(at);
            if (done) return;
            error = FromFile(at, key);
            done = !error.ok();
          });
      if (!whole) return Damaged("a chunk of revisions cannot be decoded");
      if (!error.ok()) return error;
    }
    return cursor->status();
  }

  Status FromFile(Revision revision, std::string_view key) {
    if (!wanted_(key)) {
      seen_ += key.size() + kMemoryCost;
      return OkStatus();
    }
    EncodeVersionKey(key, revision, &key_);
    const Result<bool> found = view_.files->Get(Family::kVersions, key_, &encoded_);
    if (!found.ok()) return found.status();
    std::string_view value;
    const auto meta = *found ? DecodeVersion(encoded_, &value) : std::nullopt;
    if (!meta.has_value()) {
      return Damaged("the change at revision " + std::to_string(revision.main) +
                     " is missing or cannot be decoded");
    }
    Visit(key, revision, *meta, value, kFilesCost);
    return OkStatus();
  }

  void FromMemory() {
    const int64_t from = std::max(next_.main, view_.files_revision + 1);
    for (size_t w = 0; w < view_.windows.size(); ++w) {
      if (w + 1 < view_.windows.size() && view_.windows[w + 1]->base_revision() < from) continue;
      const auto& versions = view_.windows[w]->versions();
      size_t i = view_.windows[w]->FirstAtOrAfter(from);
      // The changes of a revision are next to each other, and are numbered from 0.
      if (i < versions.size() && versions[i]->main == from_.main)
        i += static_cast<size_t>(from_.sub);
      for (; i < versions.size(); ++i) {
        const Version& v = *versions[i];
        if (v.main > to_ || !Takes(v.revision())) return;
        Visit(v.key(), v.revision(), v.meta(), v.value(), kMemoryCost);
      }
    }
  }

  static Status Damaged(std::string what) {
    return {StatusCode::kDataLoss, "store: " + std::move(what)};
  }

  const ReadView& view_;
  const Revision from_;
  const int64_t to_;
  const size_t about_bytes_;
  Revision next_;  // the revision visited last, or where the next call begins
  size_t seen_ = 0;
  bool full_ = false;  // next_ is left to the next call
  const ChangeVisitor visit_;
  const KeyFilter wanted_;
  std::string key_, encoded_;
};

}  // namespace

Result<Revision> ReadChanges(const ReadView& view, Revision from, int64_t to, size_t about_bytes,
                             ChangeVisitor visit, KeyFilter wanted) {
  return ChangeReader(view, from, to, about_bytes, visit, wanted).Run();
}

}  // namespace cairn::mvcc
