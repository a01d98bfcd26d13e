// The calls behind `cairn key`, `bucket`, `disk` and `objects`. All need the role root.
#pragma once

namespace cairn::s3::calls {

// A catalogpb::Read or Write about keys or buckets, as the operator. The answer is its reply.
inline constexpr char kRead[] = "/cairnpb.Objects/Read";
inline constexpr char kWrite[] = "/cairnpb.Objects/Write";
// A catalogpb::Write with a step of a restore. It may be repeated. The answer is its reply.
inline constexpr char kRestore[] = "/cairnpb.Objects/Restore";
// These answer with a cairnpb::Objects, from before their change.
inline constexpr char kFigures[] = "/cairnpb.Objects/Figures";
inline constexpr char kResume[] = "/cairnpb.Objects/Resume";
// Takes an objects::pb::Coding. It may be repeated.
inline constexpr char kCoding[] = "/cairnpb.Objects/Coding";
// Ends the holds of backups. It may be repeated. The answer is empty.
inline constexpr char kRelease[] = "/cairnpb.Objects/Release";
// These two take a diskspb::Choice, and their answer has only the chosen disks.
inline constexpr char kDrain[] = "/cairnpb.Objects/Drain";
inline constexpr char kRemoveDisks[] = "/cairnpb.Objects/RemoveDisks";
// A diskspb::CheckRequest. The answer is a diskspb::CheckReport.
inline constexpr char kCheck[] = "/cairnpb.Objects/Check";
// The file systems serve this one. See diskspb::LostFilesRequest.
inline constexpr char kLostFiles[] = "/cairnpb.Mount/LostFiles";
// Ends the alarms of the store `files`. It may be repeated. The answer is empty.
inline constexpr char kDisarm[] = "/cairnpb.Objects/Disarm";
// The request is a node's name, and the answer the text of its token.
inline constexpr char kToken[] = "/cairnpb.Objects/Token";
// The answer is an objects::pb::Tokens without its secret. Those from before a restore have no `cluster`.
inline constexpr char kTokens[] = "/cairnpb.Objects/Tokens";
// An objects::pb::TokenChange. It may be repeated. With `add`, the answer is the text of the token.
inline constexpr char kChangeTokens[] = "/cairnpb.Objects/ChangeTokens";

}  // namespace cairn::s3::calls
