#include "src/program/cli/backup_command.h"

#include <algorithm>
#include <cstdio>
#include <set>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/monitor/words.h"
#include "src/program/cli/backup_output.h"
#include "src/program/cli/root_client.h"
#include "src/program/cli/services.h"
#include "src/services/common/client/output.h"

namespace cairn::cli {
namespace {

using cairnpb::BackupPiece;
using cairnpb::BackupPlan;

constexpr env::Duration kBetweenProgressLines = env::seconds(2);
// In command timeouts: how long a store's copies are tried, and how long one may take for a piece.
constexpr int kStorePatience = 2, kPiecePatience = 12;

class BackupRun {
 public:
  BackupRun(ClusterClient& cluster, BackupOutput& output) : cluster_(cluster), output_(output) {}

  // Returns the kinds of the stores that it has saved.
  Result<std::vector<std::string>> Run() {
    const Result<BackupPlan> plan = Ask<BackupPlan>("Plan", cairnpb::BackupPlanRequest());
    if (!plan.ok()) return plan.status();
    if (Status s = output_.Write(writer_.Begin(plan->head())); !s.ok()) return s;
    std::vector<std::string> saved;
    size_t number = 0;
    for (const BackupPlan::Source& source : plan->sources()) {
      const std::string& name = source.store().name();
      label_ =
          "[" + std::to_string(++number) + "/" + std::to_string(plan->sources_size()) + "] " + name;
      const Result<bool> exists = Save(source);
      if (!exists.ok()) {
        return Status(exists.status().code(), "the store " + Quoted(name) +
                                                  " cannot be saved: " + exists.status().message());
      }
      if (*exists) saved.push_back(source.store().kind());
    }
    if (Status s = output_.Write(writer_.End()); !s.ok()) return s;
    if (Status s = output_.Finish(); !s.ok()) return s;
    // The file is good, whatever the answer is.
    if (const auto noted = Ask<cairnpb::BackupDone>("Done", cairnpb::BackupDone()); !noted.ok()) {
      std::fprintf(stderr, "cairn: the cluster has not noted the time of this backup: %s\n",
                   monitor::Printable(noted.status().message()).c_str());
    }
    return saved;
  }

 private:
  // Tries one copy after another. False: the store has been removed meanwhile.
  Result<bool> Save(BackupPlan::Source source) {
    const env::Time until = Now() + kStorePatience * cluster_.options().command_timeout;
    while (true) {
      std::vector<BackupPlan::Holder> holders(source.holders().begin(), source.holders().end());
      std::stable_partition(holders.begin(), holders.end(),
                            [&](const auto& h) { return !failed_.contains(h.id()); });
      std::vector<std::string> errors;
      for (const BackupPlan::Holder& holder : holders) {
        const Result<std::string> failure = SaveFrom(source.store(), holder);
        if (!failure.ok()) return failure.status();
        if (failure->empty()) return true;
        failed_.insert(holder.id());
        errors.push_back(holder.name() + ": " + *failure);
      }
      const bool last_round = Now() >= until;
      cluster_.Pause();
      const Result<BackupPlan> plan = Ask<BackupPlan>("Plan", cairnpb::BackupPlanRequest());
      if (plan.ok()) {
        const auto found = std::ranges::find(plan->sources(), source.store().group(),
                                             [](const auto& s) { return s.store().group(); });
        if (found == plan->sources().end()) {
          Report("it has just been removed");
          return false;
        }
        source = *found;
      }
      if (last_round)
        return Status(StatusCode::kUnavailable, Join(errors, "; ") + ". See `cairn status`");
    }
  }

  // Returns why this copy has failed, or an empty text. After an error, no other copy would help.
  Result<std::string> SaveFrom(const cairnpb::BackupStore& store,
                               const BackupPlan::Holder& holder) {
    const archive::Writer before = writer_;
    const uint64_t begin = output_.size();
    const auto amount = [&] { return monitor::Size(output_.size() - begin); };
    cairnpb::BackupReadRequest request;
    request.set_reading(cluster_.real().loop().random().Next());
    request.set_holder(holder.id());
    request.set_group(store.group());
    for (;; request.set_number(request.number() + 1)) {
      const Result<BackupPiece> piece = Fetch(request);
      if (!piece.ok()) return piece.status();
      if (piece->outcome() == BackupPiece::END) break;
      if (piece->outcome() != BackupPiece::PIECE) {
        const std::string why = piece->data().empty() ? "its answer is unknown" : piece->data();
        if (request.number() == 0) return why;
        if (output_.is_pipe()) return Status(StatusCode::kAborted, holder.name() + ": " + why);
        writer_ = before;
        if (Status s = output_.CutTo(begin); !s.ok()) return s;
        return why;
      }
      if (request.number() == 0) {
        if (Status s = output_.Write(writer_.Store(store)); !s.ok()) return s;
      }
      if (Status s = output_.Write(writer_.Piece(piece->data())); !s.ok()) return s;
      if (Now() >= next_line_) Report(amount() + " so far");
    }
    Report(amount() + " from " + holder.name());
    return std::string();
  }

  // Asks until the piece is ready. A holder that has begun may be unreachable for a moment.
  Result<BackupPiece> Fetch(const cairnpb::BackupReadRequest& request) {
    const env::Duration timeout = cluster_.options().command_timeout;
    env::Time began = Now();
    std::string progress;  // of a store that is being gathered
    while (true) {
      Result<BackupPiece> piece = Ask<BackupPiece>("Read", request);
      if (!piece.ok()) return piece;
      if (piece->outcome() == BackupPiece::PENDING) {
        if (!piece->data().empty() && std::exchange(progress, piece->data()) != piece->data())
          began = Now();
        if (Now() - began < kPiecePatience * timeout) continue;
        piece->set_data("it makes no progress; its disk may be stuck");
      }
      if (piece->outcome() != BackupPiece::UNREACHABLE || request.number() == 0 ||
          Now() - began >= timeout) {
        return piece;
      }
      cluster_.Pause();
    }
  }

  template <class Answer>
  Result<Answer> Ask(const std::string& method, const google::protobuf::Message& request) {
    const auto bytes = cluster_.Ask("/cairnpb.Backup/" + method, request.SerializeAsString());
    if (!bytes.ok()) return bytes.status();
    Answer answer;
    if (!answer.ParseFromString(*bytes)) return Invalid("the member's answer is malformed");
    return answer;
  }

  env::Time Now() { return cluster_.Now(); }

  void Report(const std::string& text) {
    next_line_ = Now() + kBetweenProgressLines;
    std::fprintf(stderr, "%s\n", monitor::Printable(label_ + ": " + text).c_str());
  }

  ClusterClient& cluster_;
  BackupOutput& output_;
  archive::Writer writer_;
  std::set<uint64_t> failed_;  // these members are tried last
  std::string label_;          // of the current store
  env::Time next_line_ = Now() + kBetweenProgressLines;
};

Result<int> RunBackup(const frontend::Invocation& call) {
  const std::string& path = call.operands.front();
  if (path.empty()) return Invalid("give one file to write, or - for the standard output");
  const auto cluster = ClusterClient::Make(call);
  if (!cluster.ok()) return cluster.status();
  BackupOutput output((*cluster)->real().env().files);
  const Status opened = output.Open(path);
  const Result<std::vector<std::string>> stores =
      opened.ok() ? BackupRun(**cluster, output).Run() : opened;
  if (!stores.ok()) return client::Failed(stores.status());
  std::fprintf(output.is_pipe() ? stderr : stdout, "saved %s in %s: %s\n%s",
               monitor::Counted(stores->size(), "store", "stores").c_str(), Quoted(path).c_str(),
               monitor::Size(output.size()).c_str(),
               NotesOn(*stores, &frontend::OutsideData::after_backup).c_str());
  return 0;
}

}  // namespace

frontend::Command BackupCommand() {
  return {
      "backup",
      frontend::Task::kRecovery,
      "save all stores of a running cluster in one file",
      R"(Saves the default store, all named stores and ZooKeeper's tree, with their users, quotas
and copies. The file has every write that was acknowledged before the command began. It has the
names of S3's objects, but not their bytes. `cairn restore` reads it.

With - as FILE, it goes to the standard output. With users on, this needs the role root of the
default store. See docs/operating/backup.md.)",
      {{"", "FILE", "", RunBackup}},
      {client::ConnectionFlags()},
      "cairn backup monday.cairn --user=root --password-file=root.password",
      R"(0 if all stores are saved. 1 if not; the message says why, and an older FILE stays as it
was. 2 if a flag is wrong.)"};
}

}  // namespace cairn::cli
