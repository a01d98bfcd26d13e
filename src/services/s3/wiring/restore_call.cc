#include "src/services/s3/wiring/restore_call.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/wire.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/ledger/slices.h"
#include "src/services/objects/calls.h"

namespace cairn::s3 {
namespace {

// An encrypted store keeps no bytes in records. The first piece may go on with the version that an
// earlier step has begun. If `state` is not the one before this step, the step is not applied.
void MoveDataToBody(const catalogpb::RestoreState& state, catalogpb::Restore& step) {
  std::string bytes;
  WireReader given(step.body().data());
  for (catalogpb::Restore::Piece& piece : *step.mutable_pieces()) {
    catalogpb::ObjectRecord& record = *piece.mutable_record();
    std::string data = std::exchange(*record.mutable_data(), {});
    const bool begun = state.lacking() > 0 && &piece == &step.pieces(0);
    if (begun || piece.lost()) data.clear();
    bytes.append(data).append(given.Bytes(piece.length()));
    piece.set_length(piece.length() + static_cast<uint32_t>(data.size()));
  }
  step.mutable_body()->set_data(bytes.append(given.rest()));
}

}  // namespace

env::Routine<RestoreCall::Reply> RestoreCall::Serve(
    const frontend::Incoming<objects::calls::kRestore>& call) {
  constexpr size_t kMostOpenSteps = 16;
  if (!writes_)
    co_return Status(StatusCode::kUnavailable,
                     "it writes no objects; ask a member with --listen-s3-urls");
  if (node_.store() == nullptr || open_steps_ >= kMostOpenSteps)
    co_return Status(StatusCode::kUnavailable,
                     "its replica of the store `files` is busy, or does not serve");
  if (!call.request.has_restore()) co_return frontend::MalformedCall();
  auto begin = [this, number = ++last_number_,
                step = call.request](const env::Reply<Reply>& back) mutable {
    step.mutable_caller()->set_is_operator(true);
    steps_.Start(number, Run(std::move(step), back));
  };
  const env::Future<Reply> answered =
      env::Ask<Reply>(node_.host().executor(), node_.writer().env.executor, std::move(begin));
  ++open_steps_;
  Reply reply = co_await answered;
  --open_steps_;
  co_return reply;
}

env::Routine<> RestoreCall::Run(catalogpb::Write write, env::Reply<Reply> back) {
  const Reply reply = co_await Write(write);
  back(reply);
}

env::Routine<RestoreCall::Reply> RestoreCall::Write(catalogpb::Write& write) {
  const objects::Writer writer = node_.writer();
  if (!writer.session.is_plain() && !write.restore().pieces().empty()) {
    catalogpb::Read read;
    *read.mutable_caller() = write.caller();
    read.set_bucket(write.bucket());
    read.set_get_bucket(true);
    const env::Future<Result<catalogpb::ReadReply>> answered;
    writer.client.Read(std::move(read), answered.Setter());
    const Result<catalogpb::ReadReply> found = co_await answered;
    if (!found.ok()) co_return found.status();
    MoveDataToBody(
        found->buckets().empty() ? catalogpb::RestoreState() : found->buckets(0).restore(),
        *write.mutable_restore());
  }
  catalogpb::Body& body = *write.mutable_restore()->mutable_body();
  const std::string bytes = std::move(*body.mutable_data());
  body.Clear();
  std::unique_ptr<objects::Upload> upload;
  if (!bytes.empty()) {
    upload = writer.extents.BeginUpload(bytes.size());
    upload->Write(bytes, nullptr);
    const env::Future<Result<std::vector<objects::Slice>>> finished;
    upload->Finish(finished.Setter());
    const Result<std::vector<objects::Slice>> slices = co_await finished;
    if (const Status keys = writer.session.CheckKeys(); !keys.ok())
      co_return Status(StatusCode::kUnavailable, keys.message());
    if (!slices.ok()) co_return slices.status();
    for (const objects::Slice& slice : *slices) objects::SetSlice(slice, body.add_slices());
  }
  const env::Future<Result<catalogpb::WriteReply>> applied;
  writer.client.Write(std::move(write), applied.Setter());
  co_return co_await applied;
}

}  // namespace cairn::s3
