// The commands and queries of jobs, for those who send them. The messages are in
// proto/cairn/jobs.proto.
//
// A worker follows these rules:
//
//   - It always has a Beat open (Client::AskLeader). The planner holds it until it has Orders, or for
//     half a second. The worker sends the next one as soon as it has carried them out, and shortly
//     after an error.
//
//   - It also sends one at once when a slot becomes free without an accepted report, or when it has a
//     new complaint. It ignores the Orders for all but its latest beat.
//
//   - A beat says everything, and orders are repeated until a beat shows their effect or the planner
//     withdraws them. So nothing is lost with a message, or with the leader.
//
//   - An attempt is in each beat from its Assignment until it has ended: it was cancelled, or its
//     Report has a Reply. A map file stays until its job has ended, unless its report was not accepted.
//
//   - An attempt that finds no room on the disk cancels itself: see Assignment.WithoutRoom.
//
//   - With a new session, the worker begins from nothing. The planner makes its map files again.
//
// The bytes of a Content stay readable while the job runs, through Client::Read with get_slices.
#pragma once

#include <cstdint>
#include <string>

#include "proto/cairn/jobs.pb.h"
#include "src/base/status.h"
#include "src/services/jobs/spec/properties.h"
#include "src/store/command/command.h"
#include "src/store/command/query_kind.h"

namespace cairn::jobs {

// The body is a jobspb::Command, and the reply a jobspb::Reply.
inline constexpr command::Kind kJobsCommand{114};
// A jobspb::Beat, which gets jobspb::Orders.
inline constexpr command::QueryKind kBeatQuery{114};
// A jobspb::Inquiry, which gets a jobspb::Answer.
inline constexpr command::QueryKind kInquiryQuery{115};

// For Client::Propose. `now` is in milliseconds since 1970.
std::string EncodeJobsCommand(jobspb::Command command, int64_t now);
// A success that is beyond limits.h becomes a failure of the job, with a message that says so.
std::string EncodeReport(jobspb::Report report, int64_t now);
// For Client::AskLeader.
std::string EncodeBeat(const jobspb::Beat& beat);
std::string EncodeInquiry(const jobspb::Inquiry& inquiry);

// An error is the one of `bytes`, or DataLoss.
Result<jobspb::Reply> DecodeJobsReply(const Result<std::string>& bytes);
Result<jobspb::Orders> DecodeOrders(const Result<std::string>& bytes);
Result<jobspb::Answer> DecodeAnswer(const Result<std::string>& bytes);

using PropertyList = google::protobuf::RepeatedPtrField<jobspb::Property>;
Properties PropertiesOf(const PropertyList& list);
PropertyList ListOfProperties(const Properties& properties);

}  // namespace cairn::jobs
