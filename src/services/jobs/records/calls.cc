#include "src/services/jobs/records/calls.h"

#include <utility>

#include "src/services/jobs/records/limits.h"
#include "src/services/jobs/records/reports.h"

namespace cairn::jobs {
namespace {

template <class Kind>
std::string BehindKind(Kind kind, const google::protobuf::MessageLite& body) {
  std::string bytes(1, static_cast<char>(kind));
  CHECK(body.AppendToString(&bytes), "a message is below 2 GiB");
  return bytes;
}

template <class Message>
Result<Message> Decoded(const Result<std::string>& bytes) {
  if (!bytes.ok()) return bytes.status();
  Message message;
  if (message.ParseFromString(*bytes)) return message;
  return Status(StatusCode::kDataLoss, "an answer about jobs cannot be decoded");
}

// A message names the task at its start, and has the last words of stderr at its end.
void CutMiddle(std::string* text) {
  constexpr std::string_view kGap = "\n...\n";
  if (text->size() <= kMaxMessageBytes) return;
  text->replace(kMaxMessageBytes / 2, text->size() - kMaxMessageBytes + kGap.size(), kGap);
}

void CutEnd(std::string* text, size_t bytes) {
  if (text->size() > bytes) text->resize(bytes);
}

}  // namespace

std::string EncodeJobsCommand(jobspb::Command command, int64_t now) {
  command.set_time(now);
  return BehindKind(kJobsCommand, command);
}

std::string EncodeReport(jobspb::Report report, int64_t now) {
  CutEnd(report.mutable_worker(), kMaxLabelBytes);
  if (report.has_failure()) {
    CutMiddle(report.mutable_failure()->mutable_message());
  } else {
    jobspb::Report::Success& success = *report.mutable_success();
    while (success.warnings_size() > kMaxJobWarnings) success.mutable_warnings()->RemoveLast();
    for (std::string& warning : *success.mutable_warnings()) CutMiddle(&warning);
    for (jobspb::Counter& counter : *success.mutable_counters()) {
      CutEnd(counter.mutable_group(), kMaxCounterNameBytes);
      CutEnd(counter.mutable_name(), kMaxCounterNameBytes);
    }
  }
  if (std::string fault = FaultOfReport(report); !fault.empty()) {
    report.clear_log();
    report.mutable_failure()->set_blame(jobspb::Report::Failure::JOB);
    report.mutable_failure()->set_message(std::move(fault));
  }
  jobspb::Command command;
  *command.mutable_report() = std::move(report);
  return EncodeJobsCommand(std::move(command), now);
}

std::string EncodeBeat(const jobspb::Beat& beat) { return BehindKind(kBeatQuery, beat); }

std::string EncodeInquiry(const jobspb::Inquiry& inquiry) {
  return BehindKind(kInquiryQuery, inquiry);
}

Result<jobspb::Reply> DecodeJobsReply(const Result<std::string>& bytes) {
  return Decoded<jobspb::Reply>(bytes);
}

Result<jobspb::Orders> DecodeOrders(const Result<std::string>& bytes) {
  return Decoded<jobspb::Orders>(bytes);
}

Result<jobspb::Answer> DecodeAnswer(const Result<std::string>& bytes) {
  return Decoded<jobspb::Answer>(bytes);
}

Properties PropertiesOf(const PropertyList& list) {
  Properties properties;
  for (const jobspb::Property& item : list) SetProperty(properties, item.name(), item.value());
  return properties;
}

PropertyList ListOfProperties(const Properties& properties) {
  PropertyList list;
  for (const auto& [name, value] : properties) {
    jobspb::Property& item = *list.Add();
    item.set_name(name);
    item.set_value(value);
  }
  return list;
}

}  // namespace cairn::jobs
