#include "src/store/mvcc/memory/lookahead.h"

#include <algorithm>
#include <utility>

namespace cairn::mvcc {
namespace {

// Runs on a worker.
std::optional<Lookahead::Answer> Read(SortedFiles& files, const std::string& key, bool fetch) {
  Lookahead::Answer answer{.latest = {}, .stored = {}, .fetched = fetch};
  std::string bytes;
  const Result<bool> found = files.Get(Family::kLatest, key, &bytes);
  if (!found.ok()) return std::nullopt;
  if (!*found) return answer;
  const auto latest = DecodeLatest(bytes);
  if (!latest.has_value()) return std::nullopt;
  answer.latest = *latest;
  if (!fetch || !latest->meta.live()) return answer;
  std::string version;
  EncodeVersionKey(key, latest->mod, &version);
  const Result<bool> stored = files.Get(Family::kVersions, version, &bytes);
  if (stored.ok() && *stored) answer.stored = std::move(bytes);
  return answer;
}

}  // namespace

Lookahead::Lookahead(env::Executor& executor, SortedFiles& files, Learned learned)
    : executor_(executor), files_(files), learned_(std::move(learned)), threads_(kThreads) {}

void Lookahead::Ask(std::string_view key, int64_t files_revision) {
  (void)Add({{std::string(key), files_revision, /*fetch=*/false, std::nullopt}, nullptr});
}

bool Lookahead::Fetch(std::string_view key, int64_t files_revision, env::Task done) {
  return Add({{std::string(key), files_revision, /*fetch=*/true, std::nullopt}, std::move(done)});
}

bool Lookahead::Add(Waiting waiting) {
  if (waiting_.size() >= kMostWaiting) return false;
  waiting_.push_back(std::move(waiting));
  if (std::exchange(starting_, true)) return true;
  executor_.AtTurnEnd(lifetime_.Guard([this] {
    starting_ = false;
    Start();
  }));
  return true;
}

// Distributes the waiting questions among the idle threads.
void Lookahead::Start() {
  size_t idle = static_cast<size_t>(std::count_if(
      threads_.begin(), threads_.end(), [](const Thread& t) { return t.job == nullptr; }));
  for (Thread& thread : threads_) {
    if (waiting_.empty()) return;
    if (thread.job != nullptr) continue;
    Run(thread, std::min(kMostKeysInJob, (waiting_.size() + idle - 1) / idle));
    --idle;
  }
}

void Lookahead::Run(Thread& thread, size_t keys) {
  // Threads are created late, because most members never have more keys than fit in memory.
  if (thread.worker == nullptr) {
    thread.worker = executor_.NewWorker("lookahead", env::Priority::kOrdinary);
  }
  thread.job = std::make_shared<std::vector<Question>>();
  for (; keys > 0; --keys) {
    thread.job->push_back(std::move(waiting_.front().question));
    thread.done.push_back(std::move(waiting_.front().done));
    waiting_.pop_front();
  }
  thread.worker->Run(
      [job = thread.job, &files = files_] {
        for (Question& question : *job) question.answer = Read(files, question.key, question.fetch);
      },
      [this, &thread] { OnDone(thread); });
}

void Lookahead::OnDone(Thread& thread) {
  const auto job = std::exchange(thread.job, nullptr);
  auto done = std::exchange(thread.done, {});
  for (const Question& question : *job) {
    // If a key could not be read, the code that needs it reads it again and gets the error.
    if (question.answer.has_value()) {
      learned_(question.key, *question.answer, question.files_revision);
    }
  }
  Start();
  // These tasks may end the store, and this object with it.
  for (env::Task& task : done) {
    if (task) task();
  }
}

}  // namespace cairn::mvcc
