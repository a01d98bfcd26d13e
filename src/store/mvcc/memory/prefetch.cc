#include "src/store/mvcc/memory/prefetch.h"

#include "src/base/mutation.h"

namespace cairn::mvcc {

Prefetch::Prefetch(env::Executor& executor, SortedFiles& files, const AppliedPoint& applied,
                   Memory& memory, size_t value_bytes)
    : applied_(applied),
      memory_(memory),
      warm_up_(executor, memory.view(), memory.budget(), value_bytes),
      lookahead_(executor, files,
                 [this](std::string_view key, const Lookahead::Answer& answer,
                        int64_t files_revision) { OnAnswer(key, answer, files_revision); }) {}

void Prefetch::Expect(std::string_view key) {
  const KeyTable& keys = memory_.keys();
  if (!expects() || keys.Find(key, keys.Hash(key)) != nullptr) return;
  lookahead_.Ask(key, memory_.view().files_revision);
}

void Prefetch::OnAnswer(std::string_view key, const Lookahead::Answer& answer,
                        int64_t files_revision) {
  const LatestMeta& latest = answer.latest;
  // A key that the files lack gets no entry in the table. It may have been deleted, and reads of
  // the past would conclude from the entry that it never existed. Filters answer for most such keys
  // anyway.
  if (!latest.meta.live()) return;
  const KeyTable& keys = memory_.keys();
  const uint64_t hash = keys.Hash(key);
  KeyState* state = keys.Find(key, hash);
  if (state == nullptr) {
    // A flush since then may have brought the files a newer version, and the table may have
    // forgotten it.
    if (files_revision != memory_.view().files_revision && !MUTATION("lookahead-of-old-files")) {
      return;
    }
    if (keys.over_limit()) return;
    state = memory_.AddKey(key, hash, latest);
    if (!answer.fetched) ++foreseen_;
  }
  if (answer.stored.has_value()) KeepValue(state, latest.mod, *answer.stored);
}

// A version never changes, but it may no longer be the newest.
void Prefetch::KeepValue(KeyState* state, Revision mod, std::string_view stored) {
  const ReadView& view = memory_.view();
  if (state->has_copy || !state->live() || state->mod() != mod) return;
  if (state->mod_main > view.files_revision) return;  // in memory itself
  std::string_view value;
  if (DecodeVersion(stored, &value).has_value()) view.values->Add(state, value);
}

}  // namespace cairn::mvcc
