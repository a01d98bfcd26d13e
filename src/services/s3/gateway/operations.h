// What the handlers of several operations need. operation_table.h has the operations themselves.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "src/services/s3/gateway/call.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/body.h"

namespace cairn::s3 {

// put.cc. For an OwnPath. The last `stored_bytes` of the body go to the disks, and those before them
// stay in memory. The call fails unless all hashes are right. Both parts stay valid until the call
// ends.
struct ReceivedBody {
  std::string_view head;
  catalogpb::Body stored;
};
env::Future<ReceivedBody> ReceiveBody(Call& call, uint64_t stored_bytes);
// For a body that the caller takes apart. It passes the content to the result once `on_ready` has run,
// and calls ReadBody there. `on_stored` answers.
using OnStored = absl::AnyInvocable<void(const catalogpb::Object&, http::AnswerFields&)>;
std::unique_ptr<Progress> StoreContent(Call& call, catalogpb::Write write, BodyPlan plan,
                                       env::Task on_ready, OnStored on_stored);

// page.cc. False: the request is not for the page, and has no answer yet.
bool ServePage(Call& call);
// Sends a browser that asks for / without a signature to the page. False: as above.
bool RedirectToPage(Call& call);

// post.cc
bool IsForm(const Request& request);

inline constexpr std::string_view kRegionHeader = "x-amz-bucket-region";

// How often an operation reads and writes before it gives up, if the outcome is CHANGED.
inline constexpr int kMaxAttempts = 4;

// These two fail the call unless the bucket, or the object or version that it names, is there.
env::Future<catalogpb::ReadReply> ReadBucket(Call& call);
env::Future<catalogpb::ReadReply> ReadHead(Call& call);

// Sets the field `version` of `message`, unless `text` is missing.
template <class Message>
MaybeError ReadVersion(std::optional<std::string_view> text, Message* message) {
  if (!text) return std::nullopt;
  const std::optional<uint64_t> version = VersionOfText(*text);
  if (!version) return Error{ErrorCode::kInvalidArgument, "the version id does not come from here"};
  message->set_version(*version);
  return std::nullopt;
}
uint64_t UploadIdOf(const Request& request);
MaybeError ReadPartNumber(const Request& request, uint32_t* number);
// Sets the upload and the number.
MaybeError DescribePart(const Request& request, catalogpb::PutPart* part);
// A parameter such as max-keys. Without it, or if it is larger, `limit` stays as it is.
MaybeError ReadLimit(const Request& request, std::string_view name, uint32_t* limit);

}  // namespace cairn::s3
