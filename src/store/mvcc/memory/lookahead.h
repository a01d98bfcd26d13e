// Lookahead: uses threads of its own to read what the loop would otherwise have to wait for. It
// reads two kinds of keys:
// - keys that entries in the log are about to change, if there are more keys than the KeyTable
//   holds
// - keys that clients read, with their values, if there is more data than the memory holds
//
// An answer only changes how long later calls take, never their results. It is valid for the files
// revision at which the question was asked. If that has risen since, the answer is dropped. A flush
// may have written a newer version of the key, and the table may have forgotten it since.
//
// The loop itself reads what is not answered in time, or does not fit in the queue.
//
// On the owner's loop. The owner ends it before the files.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/ring.h"
#include "src/env/executor.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

class Lookahead {
 public:
  // A disk answers about this many reads well in parallel.
  static constexpr size_t kThreads = 4;
  static constexpr size_t kMostKeysInJob = 32;
  static constexpr size_t kMostWaiting = 4096;

  struct Answer {
    LatestMeta latest;                  // what the files know of the key
    std::optional<std::string> stored;  // the entry of that version, if fetched and found
    bool fetched = false;
  };
  // Called for each key that could be read, with the files revision for which the answer is valid.
  using Learned =
      absl::AnyInvocable<void(std::string_view key, const Answer& answer, int64_t files_revision)>;

  Lookahead(env::Executor& executor, SortedFiles& files, Learned learned);
  Lookahead(const Lookahead&) = delete;
  Lookahead& operator=(const Lookahead&) = delete;

  // Asks for the key, at the end of this turn or later. Does nothing if too many keys wait.
  void Ask(std::string_view key, int64_t files_revision);
  // Also asks for the value of the key's newest version. `done` runs after Learned, or when the key
  // could not be read. False: too many keys wait, and `done` will not run.
  bool Fetch(std::string_view key, int64_t files_revision, env::Task done);

 private:
  // A question for a worker, and then its answer.
  struct Question {
    std::string key;
    int64_t files_revision = 0;
    bool fetch = false;
    std::optional<Answer> answer;
  };
  struct Waiting {
    Question question;
    env::Task done;  // null: nobody waits for the answer
  };
  struct Thread {
    std::shared_ptr<std::vector<Question>> job;  // null: the thread is idle
    std::vector<env::Task> done;  // by question; only the loop may use what they hold
    std::unique_ptr<env::Worker> worker;
  };

  bool Add(Waiting waiting);
  void Start();
  void Run(Thread& thread, size_t keys);
  void OnDone(Thread& thread);

  env::Executor& executor_;
  SortedFiles& files_;
  Learned learned_;
  Ring<Waiting> waiting_;
  bool starting_ = false;  // Start runs at the end of this turn
  Lifetime lifetime_;
  std::vector<Thread> threads_;  // destroyed first: their work reads the files
};

}  // namespace cairn::mvcc
