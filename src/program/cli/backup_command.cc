#include "src/program/cli/backup_command.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/program/cli/backup_output.h"
#include "src/services/etcd/api/errors.h"
#include "src/services/etcd/client/client.h"

namespace cairn::cli {
namespace {

using cairnpb::BackupPiece;
using cairnpb::BackupPlan;

constexpr env::Duration kBetweenProgressLines = env::seconds(2);
constexpr env::Duration kBetweenAttempts = env::milliseconds(250);
// In command timeouts: how long a store's copies are tried, and how long one may take for a piece.
constexpr int kStorePatience = 2, kPiecePatience = 12;

class BackupCommand {
 public:
  BackupCommand(env::posix::Loop& loop, client::Dialer& dialer, BackupOutput& output)
      : loop_(loop), dialer_(dialer), output_(output) {}

  // Returns the number of stores.
  Result<size_t> Run() {
    const Result<BackupPlan> plan = Ask<BackupPlan>("Plan", cairnpb::BackupPlanRequest());
    if (!plan.ok()) return plan.status();
    if (Status s = output_.Write(writer_.Begin(plan->head())); !s.ok()) return s;
    size_t saved = 0, number = 0;
    for (const BackupPlan::Source& source : plan->sources()) {
      const std::string& name = source.store().name();
      label_ =
          "[" + std::to_string(++number) + "/" + std::to_string(plan->sources_size()) + "] " + name;
      const Result<bool> exists = Save(source);
      if (!exists.ok()) {
        return Status(exists.status().code(), "the store " + Quoted(name) +
                                                  " cannot be saved: " + exists.status().message());
      }
      if (*exists) ++saved;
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
    const env::Time until = Now() + kStorePatience * dialer_.options().command_timeout;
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
      Pause();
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
    request.set_reading(loop_.random().Next());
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
    const env::Duration timeout = dialer_.options().command_timeout;
    const env::Time began = Now();
    while (true) {
      Result<BackupPiece> piece = Ask<BackupPiece>("Read", request);
      if (!piece.ok()) return piece;
      if (piece->outcome() == BackupPiece::PENDING) {
        if (Now() - began < kPiecePatience * timeout) continue;
        piece->set_data("it makes no progress; its disk may be stuck");
      }
      if (piece->outcome() != BackupPiece::UNREACHABLE || request.number() == 0 ||
          Now() - began >= timeout) {
        return piece;
      }
      Pause();
    }
  }

  // Any member can answer any call. Each is tried twice, because a connection may have been lost.
  template <class Answer>
  Result<Answer> Ask(const std::string& method, const google::protobuf::Message& request) {
    const std::vector<membership::Url>& endpoints = dialer_.options().endpoints;
    std::vector<std::string> errors(endpoints.size());
    for (size_t attempt = 0; attempt < 2 * endpoints.size(); ++attempt) {
      if (!client_) client_.emplace(dialer_, endpoints[endpoint_]);
      const Result<std::string> bytes = Call(method, request);
      Answer answer;
      if (bytes.ok() && answer.ParseFromString(*bytes)) return answer;
      const Status why = bytes.ok() ? Invalid("its answer is malformed") : bytes.status();
      if (why.code() == StatusCode::kPermissionDenied ||
          etcd::IsEtcdError(why, Reason::kUserEmpty)) {
        return Status(why.code(),
                      "this needs the role root of the default store; log in with --user, or with "
                      "--cert and --key");
      }
      if (etcd::IsEtcdError(why, Reason::kAuthFailed)) return why;
      errors[endpoint_] = endpoints[endpoint_].text +
                          (why.code() == StatusCode::kUnimplemented
                               ? " is the address of a named store, of etcd, or of an older Cairn"
                               : ": " + why.message());
      client_.reset();
      endpoint_ = (endpoint_ + 1) % endpoints.size();
    }
    return Status(StatusCode::kUnavailable, Join(errors, "; "));
  }

  Result<std::string> Call(const std::string& method, const google::protobuf::Message& request) {
    std::optional<Result<std::string>> answer;
    client_->Call("/cairnpb.Backup/" + method, request.SerializeAsString(),
                  [&](Result<std::string> message) { answer = std::move(message); });
    while (!answer) loop_.RunTurn(env::seconds(1));
    return *std::move(answer);
  }

  // The loop's clock stands still while a write blocks, and timeouts count from it.
  env::Time Now() {
    loop_.RunTurn(env::Duration(0));
    return loop_.Now();
  }

  void Pause() {
    const env::Time next = Now() + kBetweenAttempts;
    while (loop_.Now() < next) loop_.RunTurn(next - loop_.Now());
  }

  void Report(const std::string& text) {
    next_line_ = Now() + kBetweenProgressLines;
    std::fprintf(stderr, "%s\n", monitor::Printable(label_ + ": " + text).c_str());
  }

  env::posix::Loop& loop_;
  client::Dialer& dialer_;
  BackupOutput& output_;
  archive::Writer writer_;
  std::optional<etcd::Client> client_;
  size_t endpoint_ = 0;
  std::set<uint64_t> failed_;  // these members are tried last
  std::string label_;          // of the current store
  env::Time next_line_ = Now() + kBetweenProgressLines;
};

Result<std::string> BackupPathOf(const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    if (word.starts_with('-') && word != "-")
      return Invalid("no flag " + Quoted(word) + "; see `cairn help backup`");
  }
  if (words.size() == 1 && !words.front().empty()) return words.front();
  return Invalid("give one file to write, or - for the standard output; see `cairn help backup`");
}

}  // namespace

std::string BackupUsage() {
  return "usage: cairn backup FILE [flags]\n"
         "\n"
         "Saves a running cluster in one file: the default store, all named stores and\n"
         "ZooKeeper's tree, with their users, quotas and copies. The file has every write that\n"
         "was acknowledged before the command began. With - as FILE, it goes to the standard\n"
         "output. With users on, this needs the role root of the default store. `cairn restore`\n"
         "reads the file. See docs/operating/backup.md.\n"
         "\n"
         "  --endpoints URLS   the members to ask, with commas; default: 127.0.0.1:2379\n" +
         std::string(client::kOptionsHelp) +
         "\n"
         "Exit status: 0 if all stores are saved. 1 if not; the message says why, and an older\n"
         "FILE stays as it was. 2 if a flag is wrong.\n";
}

Result<int> RunBackup(std::span<const std::string> arguments,
                      std::span<const std::string> environment) {
  std::vector<std::string> rest;
  auto options = client::ReadOptions(arguments, environment, &rest);
  if (!options.ok()) return options.status();
  const Result<std::string> path = BackupPathOf(rest);
  if (!path.ok()) return path.status();
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), *std::move(options));
  if (!dialer.ok()) return dialer.status();
  BackupOutput output(real.env().files);
  const Status opened = output.Open(*path);
  const Result<size_t> stores =
      opened.ok() ? BackupCommand(real.loop(), **dialer, output).Run() : opened;
  if (!stores.ok()) {
    std::fprintf(stderr, "cairn: %s\n", monitor::Printable(stores.status().message()).c_str());
    return 1;
  }
  std::fprintf(output.is_pipe() ? stderr : stdout, "saved %s in %s: %s\n",
               monitor::Counted(*stores, "store", "stores").c_str(), Quoted(*path).c_str(),
               monitor::Size(output.size()).c_str());
  return 0;
}

}  // namespace cairn::cli
