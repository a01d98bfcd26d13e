// OperatorCalls: serves the calls of calls.h, and those for the blocks of backups. Use it on the loop of
// the store `files`.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "src/base/lifetime.h"
#include "src/objects/backup/block_calls.h"
#include "src/objects/node/node.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/service.h"
#include "src/services/objects/calls.h"

namespace cairn::objects {

class OperatorCalls {
 public:
  using ResumeChecks = decltype(frontend::ObjectStore::resume_checks);

  // The references outlive this object. While one of `resume_checks` fails, so does calls::kResume.
  OperatorCalls(Node& node, frontend::CallTable& table, const ResumeChecks& resume_checks);

 private:
  template <class Call>
  using Handler = void (OperatorCalls::*)(member::StoreCopy& files, const Call& call);

  member::StoreCopy* FilesFor(const frontend::CallSpec& call);
  // Why this member cannot use the store `files`.
  Status NotServing() const;
  // Runs the resume checks from the `first` on, until one fails.
  void AskTenants(size_t first, env::Time deadline, const std::function<void(Status)>& done);
  void ServeBlocks(BlockCalls::Kind kind, std::string_view request, const frontend::OpenCall& call);
  // Runs the handler once this member's copy is recent.
  template <class Call>
  void Begin(Handler<Call> handler, const Call& call);
  void Read(member::StoreCopy& files, const frontend::Incoming<calls::kRead>& call);
  void Write(member::StoreCopy& files, const frontend::Incoming<calls::kWrite>& call);
  void Figures(member::StoreCopy& files, const frontend::Incoming<calls::kFigures>& call);
  void Resume(member::StoreCopy& files, const frontend::Incoming<calls::kResume>& call);
  void Release(member::StoreCopy& files, const frontend::Incoming<calls::kRelease>& call);
  void SetCoding(member::StoreCopy& files, const frontend::Incoming<calls::kCoding>& call);
  void Order(member::StoreCopy& files, const frontend::Incoming<calls::kDrain>& call);
  Result<diskspb::CheckReport> Check(const frontend::Incoming<calls::kCheck>& call);
  void Disarm(member::StoreCopy& files, const frontend::Incoming<calls::kDisarm>& call);
  void MakeToken(member::StoreCopy& files, const frontend::Incoming<calls::kToken>& call);
  void ListTokens(member::StoreCopy& files, const frontend::Incoming<calls::kTokens>& call);
  void ChangeTokens(member::StoreCopy& files, const frontend::Incoming<calls::kChangeTokens>& call);
  template <class Call>
  void ProposeAndRepeat(member::StoreCopy& files, const std::string& command, Handler<Call> handler,
                        const Call& call);
  template <class Call, class Answer>
  void ProposeAndAnswer(member::StoreCopy& files, const std::string& command, const Answer& answer,
                        const Call& call);

  Node& node_;
  member::HostView& host_;
  const ResumeChecks& resume_checks_;
  const ClusterId cluster_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
