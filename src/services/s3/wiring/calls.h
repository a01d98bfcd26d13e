// The calls behind `cairn key`, `bucket`, `disk` and `objects`. All need the role root.
#pragma once

namespace cairn::s3::calls {

// A catalogpb::Read or Write about keys or buckets, as the operator. The answer is its reply.
inline constexpr char kRead[] = "/cairnpb.Objects/Read";
inline constexpr char kWrite[] = "/cairnpb.Objects/Write";
// These answer with a cairnpb::Objects, from before their change. Only RemoveDisk has a request: a
// cairnpb::Objects::Disk with the member and the path.
inline constexpr char kFigures[] = "/cairnpb.Objects/Figures";
inline constexpr char kResume[] = "/cairnpb.Objects/Resume";
inline constexpr char kRemoveDisk[] = "/cairnpb.Objects/RemoveDisk";
// Ends the alarms of the store `files`. It may be repeated. The answer is empty.
inline constexpr char kDisarm[] = "/cairnpb.Objects/Disarm";
// The request is a node's name, and the answer the text of its token.
inline constexpr char kToken[] = "/cairnpb.Objects/Token";
// The answer is that of objects::Inspection::kPorts.
inline constexpr char kPorts[] = "/cairnpb.Objects/Ports";

}  // namespace cairn::s3::calls
