// OperatorCalls: serves the calls of calls.h, and those for the blocks of backups. Use it on the loop of
// the store `files`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/env/routine.h"
#include "src/objects/backup/block_calls.h"
#include "src/objects/node/node.h"
#include "src/operations/disks/calls.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/service.h"

namespace cairn::objects {

class OperatorCalls {
 public:
  using ResumeChecks = decltype(frontend::ObjectStore::resume_checks);

  // The references outlive this object. While one of `resume_checks` fails, so does calls::kResume.
  OperatorCalls(Node& node, frontend::CallTable& table, const ResumeChecks& resume_checks);

 private:
  template <class Answer>
  using Later = env::Routine<Result<Answer>>;

  member::StoreCopy* FilesFor(const frontend::CallSpec& call);
  // Why this member cannot use the store `files`.
  Status NotServing() const;
  // This member's copy, once that is recent, or null. It may close during the caller's next wait.
  env::Routine<member::StoreCopy*> FreshFiles(const frontend::CallSpec& call, env::Time deadline);
  // Runs the handler with that copy.
  template <class Handler, class Request, class Answer>
  Later<Answer> WithFreshFiles(Handler handler, const frontend::TypedCall<Request, Answer>& call);
  // Runs the resume checks, until one fails.
  env::Routine<Status> AskTenants(env::Time deadline);

  void OnBlockCall(BlockCalls::Kind kind, std::string_view request, const frontend::OpenCall& call);
  env::Routine<> ListLackingBlocks(std::string request, frontend::OpenCall call);
  void ServeBlocks(BlockCalls::Kind kind, std::string_view request, const Status& reclaimed,
                   const frontend::OpenCall& call);

  Later<cairnpb::Objects> Resume(const frontend::Incoming<calls::kResume>& call);
  Later<frontend::Empty> Release(const frontend::Incoming<calls::kRelease>& call);
  Later<frontend::Empty> Disarm(const frontend::Incoming<calls::kDisarm>& call);
  Result<diskspb::CheckReport> Check(const frontend::Incoming<calls::kCheck>& call);

  // Handlers for WithFreshFiles.
  Later<catalogpb::ReadReply> Read(member::StoreCopy& files,
                                   const frontend::Incoming<calls::kRead>& call);
  Later<catalogpb::WriteReply> Write(member::StoreCopy& files,
                                     const frontend::Incoming<calls::kWrite>& call);
  Later<cairnpb::Objects> Figures(member::StoreCopy& files,
                                  const frontend::Incoming<calls::kFigures>& call);
  Later<frontend::Empty> SetCoding(member::StoreCopy& files,
                                   const frontend::Incoming<calls::kCoding>& call);
  Later<cairnpb::Objects> Order(member::StoreCopy& files,
                                const frontend::Incoming<calls::kDrain>& call);
  Later<std::string> MakeToken(member::StoreCopy& files,
                               const frontend::Incoming<calls::kToken>& call);
  Later<pb::Tokens> ListTokens(member::StoreCopy& files,
                               const frontend::Incoming<calls::kTokens>& call);
  Later<std::string> ChangeTokens(member::StoreCopy& files,
                                  const frontend::Incoming<calls::kChangeTokens>& call);

  Node& node_;
  member::HostView& host_;
  const ResumeChecks& resume_checks_;
  const ClusterId cluster_;
  uint64_t last_list_ = 0;
  env::RoutineSet<uint64_t> lists_;
};

}  // namespace cairn::objects
