#include "src/services/primary/wiring/pair_log_command.h"

#include <absl/functional/function_ref.h>

#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/checksum.h"
#include "src/base/invalid.h"
#include "src/base/json.h"
#include "src/base/quoted.h"
#include "src/env/posix/real_env.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"
#include "src/services/primary/operations.h"
#include "src/services/primary/pair/memory.h"
#include "src/services/primary/store.h"
#include "src/services/primary/wiring/arguments.h"

namespace cairn::primary {
namespace {

constexpr std::string_view kSkipped = "could not replay it, and an operator has skipped it";

bool IsFailedCheckpoint(const Record& record) {
  return record.failure.starts_with(kSavingFailed) || record.failure.starts_with(kLoadingFailed);
}

std::string JsonOf(uint64_t number, const Record& record) {
  const std::string failure = record.failure.empty() ? "null" : Quoted(record.failure);
  return JsonObject()
      .Number("number", number)
      .Text("input", record.input)
      .Raw("failure", failure)
      .End();
}

Status CannotEdit(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

class StoredLog {
 public:
  StoredLog(env::posix::RealEnv& real, client::Dialer& dialer, const std::string& name)
      : real_(real),
        timeout_(dialer.options().command_timeout),
        store_(dialer, timeout_, TellUser),
        keys_(name) {}

  Status Print(bool json) {
    std::vector<std::string> objects;
    const Status read =
        ForEachRequest([&](uint64_t number, const Record& record, const mvccpb::KeyValue&, size_t) {
          if (json) return objects.push_back(JsonOf(number, record));
          frontend::Say(std::to_string(number) + " " + Quoted(record.input) +
                        (record.failure.empty()
                             ? ""
                             : " has no effect: the program " + std::string(record.failure)));
        });
    if (read.ok() && json) std::fputs(client::JsonList("requests", objects).c_str(), stdout);
    return read;
  }

  // Gives the record a failure. Copies of any release pass over such a one.
  Status Skip(uint64_t wanted) {
    mvccpb::KeyValue batch;
    size_t place = 0;
    const Status read =
        ForEachRequest([&](uint64_t number, const Record&, const mvccpb::KeyValue& kv, size_t i) {
          if (number != wanted) return;
          batch = kv;
          place = i;
        });
    if (!read.ok()) return read;
    if (batch.key().empty() || wanted <= saved_requests_)
      return CannotEdit(
          "the log has no such request since its last checkpoint; see `cairn pair log`");
    std::vector<Record> records = std::get<std::vector<Record>>(*DecodeBatch(batch.value()));
    Record& record = records[place];
    if (record.failure.empty()) record.failure = kSkipped;
    record.answer_hash = Checksum(std::string_view());
    std::string bytes;
    for (const Record& each : records) AppendRecord(each, &bytes);
    pb::TxnRequest txn;
    IfAbsent(txn, keys_.primary());
    IfCreatedAt(txn, batch.key(), batch.create_revision());
    // It may be carried out twice, but must not undo another skip.
    pb::Compare& unchanged = IfCreatedAt(txn, batch.key(), 0);
    unchanged.set_target(pb::Compare::MOD);
    unchanged.set_mod_revision(batch.mod_revision());
    SetPut(txn.add_success(), batch.key(), bytes);
    SetRange(txn.add_failure(), batch.key());
    Result<pb::TxnResponse> answer = Ask(txn);
    if (!answer.ok()) return answer.status();
    if (!answer->succeeded() &&
        (KeysOf(*answer, 0).empty() || KeysOf(*answer, 0)[0].value() != bytes))
      return CannotEdit("the pair has a primary; stop all copies, and wait for their --ttl");
    frontend::Say("skipped request " + std::to_string(wanted) + ", " +
                  Quoted(record.input.substr(0, 80)));
    return OkStatus();
  }

 private:
  // Also gets the record's batch, and its place there.
  using Visit =
      absl::FunctionRef<void(uint64_t number, const Record&, const mvccpb::KeyValue&, size_t)>;

  Status ForEachRequest(Visit visit) {
    constexpr int64_t kPageBatches = 64;
    for (std::string from = keys_.Batch(1);;) {
      pb::TxnRequest txn;
      SetRange(txn.add_success(), from, keys_.Batch(UINT64_MAX)).set_limit(kPageBatches);
      Result<pb::TxnResponse> page = Ask(txn);
      if (!page.ok()) return page.status();
      const auto& batches = KeysOf(*page, 0);
      for (const mvccpb::KeyValue& kv : batches) {
        if (Status s = Read(kv, visit); !s.ok()) return s;
        from = kv.key() + '\0';
      }
      if (batches.size() < kPageBatches) break;
    }
    return requests_ ? OkStatus() : CannotEdit("there is no log in " + keys_.folder());
  }

  Status Read(const mvccpb::KeyValue& kv, Visit visit) {
    const std::optional<Batch> batch = DecodeBatch(kv.value());
    if (!batch) return CannotEdit("cannot read the key " + kv.key());
    if (const Piece* piece = std::get_if<Piece>(&*batch)) {
      if (piece->index == 0) checkpoint_.emplace();
      if (!checkpoint_) return OkStatus();  // its first pieces are cut
      *checkpoint_ += piece->bytes;
      if (!piece->last) return OkStatus();
      Memory memory;
      if (!memory.Load(*checkpoint_))
        return CannotEdit("cannot read the checkpoint in " + kv.key());
      checkpoint_.reset();
      requests_ = saved_requests_ = memory.requests();
      return OkStatus();
    }
    const auto& records = std::get<std::vector<Record>>(*batch);
    for (size_t i = 0; requests_ && i < records.size(); ++i) {
      if (!IsFailedCheckpoint(records[i])) visit(++*requests_, records[i], kv, i);
    }
    return OkStatus();
  }

  Result<pb::TxnResponse> Ask(const pb::TxnRequest& txn) {
    env::posix::Loop& loop = real_.loop();
    loop.RunTurn(env::Duration(0));  // its clock may have stood still
    std::optional<Result<pb::TxnResponse>> answer;
    const Pending call =
        store_.Txn(txn, [&answer](Result<pb::TxnResponse> got) { answer = std::move(got); });
    for (const env::Time end = loop.NowExact() + timeout_; !answer && loop.NowExact() < end;)
      loop.RunTurn(end - loop.NowExact());
    if (answer) return *std::move(answer);
    return Status(StatusCode::kUnavailable,
                  "the cluster has not answered within --command-timeout");
  }

  env::posix::RealEnv& real_;
  const env::Duration timeout_;
  Store store_;
  const Keys keys_;
  std::optional<std::string> checkpoint_;  // its pieces so far
  std::optional<uint64_t> requests_;       // unknown before the first checkpoint
  uint64_t saved_requests_ = 0;            // at the last one
};

}  // namespace

Result<int> RunLogVerb(const frontend::Invocation& call) {
  using frontend::Complain;
  const Result<Arguments> arguments = ReadArguments(call);
  if (!arguments.ok()) return arguments.status();
  const bool prints = call.Is("log");
  const int64_t number = prints ? 0 : config::ParseInteger(call.operands[1]).value_or(0);
  if (!prints && number < 1)
    return Invalid("give a request's number, as `cairn pair log` shows it");
  const std::string question =
      "Take back request " + std::to_string(number) + ", and lose its effect?";
  if (Status s = prints ? OkStatus() : client::Confirm(call, question); !s.ok())
    return client::Failed(s);
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), arguments->cluster);
  if (!dialer.ok()) return dialer.status();
  StoredLog stored(real, **dialer, call.operands[0]);
  const Status done =
      prints ? stored.Print(call.On("json")) : stored.Skip(static_cast<uint64_t>(number));
  return done.ok() ? 0 : Complain(done.message(), frontend::kFailed);
}

}  // namespace cairn::primary
