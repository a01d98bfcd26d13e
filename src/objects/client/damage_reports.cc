#include "src/objects/client/damage_reports.h"

#include "src/objects/client/liveness.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {
namespace {

// Further damage is reported when a read meets it again.
constexpr size_t kMaxDamageReports = 1024;

// Members refuse the question to workers. A malformed record stays so.
bool WillNeverBeAnswered(const Status& why) {
  if (why.reason() == Reason::kCorrupt) return false;  // the alarm ends
  return why.code() == StatusCode::kPermissionDenied ||
         why.code() == StatusCode::kInvalidArgument || why.code() == StatusCode::kDataLoss;
}

}  // namespace

void DamageReports::Add(CopyId copy, DiskId disk, BlockRange wanted) {
  if (open_.size() >= kMaxDamageReports || !open_.insert({copy, disk}).second) return;
  unchecked_.push_back({copy, disk, wanted});
  if (unchecked_.size() == 1) CheckNext();
}

void DamageReports::CheckNext() {
  if (unchecked_.empty()) return;
  Ask(EncodeLivenessQuestion(unchecked_.front().copy.extent.number, unchecked_.front().wanted));
}

void DamageReports::Ask(const std::string& question) {
  client_.Inspect(question, lifetime_.Guard([this, question](const Result<std::string>& answer) {
    if (WillNeverBeAnswered(answer.status())) return EndCheck(/*counts=*/true);
    if (!answer.ok()) return Later([this, question] { Ask(question); });
    if (*answer != kAllBlocksLive && *answer != kSomeBlocksDead) return Ask(*answer);
    EndCheck(*answer == kAllBlocksLive);
  }));
}

void DamageReports::EndCheck(bool counts) {
  const Suspect suspect = unchecked_.front();
  unchecked_.pop_front();
  CheckNext();
  if (counts) return Send(suspect.copy, suspect.disk);
  open_.erase({suspect.copy, suspect.disk});
}

void DamageReports::Send(CopyId copy, DiskId disk) {
  client_.Propose(EncodeCommand(DamageCommand(copy, disk)),
                  lifetime_.Guard([this, copy, disk](const Result<std::string>& reply) {
                    if (!reply.ok()) return Later([this, copy, disk] { Send(copy, disk); });
                    open_.erase({copy, disk});
                  }));
}

void DamageReports::Later(env::Task task) {
  executor_.Schedule(executor_.Now() + retry_, lifetime_.Guard(std::move(task)));
}

}  // namespace cairn::objects
