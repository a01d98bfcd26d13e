#include "src/objects/chain/served_calls.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "src/objects/block_ranges.h"

namespace cairn::objects {
namespace {

// For each connection.
constexpr size_t kMaxWaitingReads = 65536;
constexpr size_t kMaxOrders = 4096;
constexpr size_t kMaxHandedOn = 4096;
constexpr size_t kMaxSources = 64;

Status TooManyCalls() { return {StatusCode::kUnavailable, "the data node has too many calls"}; }

bool AreInOrder(const std::vector<BlockRange>& ranges) {
  uint32_t end = 0;
  for (const BlockRange& range : ranges) {
    if (range.begin < std::exchange(end, range.end)) return false;
  }
  return end <= kExtentBlocks;
}

}  // namespace

bool ServedCalls::OnCall(const FrameHead& head, std::string_view fields, SharedBytes blocks) {
  switch (head.type) {
    case FrameType::kPing:
      Answer(head.call, OkStatus());
      return fields.empty();
    case FrameType::kReport:
      Answer(head.call, OkStatus(), EncodeFields(disks_.Report()));
      return fields.empty();
    case FrameType::kRead:
      return OnRead(head.call, fields);
    case FrameType::kList:
      return OnList(head.call, fields);
    case FrameType::kPunch:
      return OnPunch(head.call, fields);
    case FrameType::kDelete:
      return OnDelete(head.call, fields);
    case FrameType::kPull:
    case FrameType::kRebuild:
      return OnPull(head.call, head.type, fields);
    case FrameType::kVerify:
      return OnVerify(head.call, fields);
    case FrameType::kFill:
    case FrameType::kFillBlocks:
      return OnFill(head, fields, std::move(blocks));
    default:
      if (head.type < FrameType::kVisit) return false;
      HandOn(head, fields);
      return true;
  }
}

void ServedCalls::HandOn(const FrameHead& head, std::string_view fields) {
  const auto handler = handlers_.find(head.type);
  if (handler == handlers_.end() || handler->second == nullptr)
    return Answer(head.call, {StatusCode::kUnimplemented, "this port does not serve such calls"});
  if (handed_on_ >= kMaxHandedOn) return Answer(head.call, TooManyCalls());
  ++handed_on_;
  const auto respond = [this, call = head.call](CallAnswer answer) {
    --handed_on_;
    if (!answer.status.ok()) return Answer(call, answer.status);
    channel_.Send(FrameType::kAnswer, call, EncodeFields(OkStatus()).append(answer.fields),
                  std::move(answer.blocks), std::move(answer.loan));
  };
  handler->second(channel_.who(), fields, lifetime_.Guard(respond));
}

void ServedCalls::Answer(uint32_t call, const Status& status, std::string_view result) {
  channel_.Send(FrameType::kAnswer, call, EncodeFields(status).append(result));
}

// ---- Reads ----

bool ServedCalls::OnRead(uint32_t call, std::string_view fields) {
  ReadCall read;
  read.call = call;
  if (!DecodeFields(fields, &read.disk, &read.copy, &read.blocks, &read.for_repair)) return false;
  if (read.bytes() == 0 || read.bytes() > BytesOf(kMaxFrameBlocks) ||
      read.blocks.end > kExtentBlocks) {
    Answer(call, {StatusCode::kInvalidArgument, "a read has 1 to 128 blocks of an extent"});
  } else if (reads_.size() >= kMaxWaitingReads) {
    Answer(call, TooManyCalls());
  } else {
    reads_.push_back(read);
    BeginReads();
  }
  return true;
}

void ServedCalls::BeginReads() {
  while (!reads_.empty() && !ticket_.waiting() && !channel_.closed()) {
    const ReadCall& read = reads_.front();
    ServedDisk* disk = disks_.Find(read.disk);
    if (disk == nullptr) {
      Answer(read.call, NoSuchDisk(read.disk));
      reads_.pop_front();
      continue;
    }
    // A client that has stopped reading must leave memory for the others.
    Budget& memory = disk->read_memory();
    if (busy_bytes_ + channel_.unsent_block_bytes() > memory.limit() / 4) return;
    if (memory.Fits(read.bytes())) {
      BeginFirstRead(*disk, memory.Take(read.bytes()));
      continue;
    }
    memory.Await(read.bytes(), &ticket_, [this, disk](Budget::Loan loan) {
      BeginFirstRead(*disk, std::move(loan));
      BeginReads();
    });
  }
}

void ServedCalls::BeginFirstRead(ServedDisk& disk, Budget::Loan loan) {
  const ReadCall read = reads_.front();
  reads_.pop_front();
  const uint64_t number = ++last_read_;
  auto done = [this, number, call = read.call](Result<SharedBytes> bytes) {
    Budget::Loan memory = std::move(busy_.extract(number).mapped());
    busy_bytes_ -= memory.bytes();
    if (bytes.ok()) {
      return channel_.Send(FrameType::kAnswer, call, EncodeFields(OkStatus()), *std::move(bytes),
                           std::move(memory));
    }
    Answer(call, bytes.status());
    BeginReads();
  };
  const Status begun = disk.Read(read.copy, read.blocks, read.for_repair, lifetime_.Guard(done));
  if (!begun.ok()) return Answer(read.call, begun);
  busy_bytes_ += loan.bytes();
  busy_.emplace(number, std::move(loan));
}

// ---- Orders ----

ServedDisk* ServedCalls::Admit(uint32_t call, DiskId disk) {
  ServedDisk* served = disks_.Find(disk);
  if (served == nullptr || orders_ >= kMaxOrders) {
    Answer(call, served == nullptr ? NoSuchDisk(disk) : TooManyCalls());
    return nullptr;
  }
  ++orders_;
  return served;
}

void ServedCalls::Settle(uint32_t call, const Status& status, std::string_view result) {
  --orders_;
  Answer(call, status, result);
}

Disk::OnStatus ServedCalls::Settler(uint32_t call) {
  return lifetime_.Guard([this, call](const Status& status) { Settle(call, status); });
}

NodeClient::Answer<std::vector<BlockRange>> ServedCalls::RangesSettler(uint32_t call) {
  return lifetime_.Guard([this, call](const Result<std::vector<BlockRange>>& ranges) {
    Settle(call, ranges.status(), ranges.ok() ? EncodeFields(*ranges) : "");
  });
}

bool ServedCalls::OnList(uint32_t call, std::string_view fields) {
  DiskId id;
  CopyId after;
  if (!DecodeFields(fields, &id, &after)) return false;
  ServedDisk* disk = Admit(call, id);
  if (disk == nullptr) return true;
  disk->disk().List(lifetime_.Guard([this, call, after](const Result<std::vector<CopyId>>& copies) {
    if (!copies.ok()) return Settle(call, copies.status());
    const auto first = std::ranges::upper_bound(*copies, after);
    const auto count = std::min<ptrdiff_t>(copies->end() - first, NodeClient::kListPage);
    Settle(call, OkStatus(), EncodeFields(std::vector<CopyId>(first, first + count)));
  }));
  return true;
}

bool ServedCalls::OnPunch(uint32_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  std::vector<BlockRange> dead;
  if (!DecodeFields(fields, &id, &copy, &dead)) return false;
  ServedDisk* disk = Admit(call, id);
  if (disk == nullptr) return true;
  disk->disk().Punch(copy, std::move(dead), lifetime_.Guard([this, call](const Status& status) {
    Settle(call, status.code() == StatusCode::kNotFound ? OkStatus() : status);
  }));
  return true;
}

bool ServedCalls::OnDelete(uint32_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  if (!DecodeFields(fields, &id, &copy)) return false;
  ServedDisk* disk = Admit(call, id);
  if (disk == nullptr) return true;
  pullers_.at(&disk->disk())->Abort(copy);
  disk->disk().Delete(copy, Settler(call));
  return true;
}

bool ServedCalls::OnPull(uint32_t call, FrameType type, std::string_view fields) {
  DiskId id;
  CopyId copy;
  std::vector<Place> from;
  std::vector<BlockRange> live;
  PullManner manner;
  const auto decode = [&](auto*... more) {
    return DecodeFields(fields, &id, &copy, &from, &live, &manner.partial, more...);
  };
  if (!(type == FrameType::kPull ? decode() : decode(&manner.urgent))) return false;
  if (!AreInOrder(live) || from.size() > kMaxSources) {
    Answer(call, {StatusCode::kInvalidArgument,
                  "a pull has at most 64 sources, and its ranges are in order"});
  } else if (ServedDisk* disk = Admit(call, id)) {
    pullers_.at(&disk->disk())->Pull(copy, std::move(from), std::move(live), manner, Settler(call));
  }
  return true;
}

bool ServedCalls::OnVerify(uint32_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  std::vector<BlockRange> live;
  if (!DecodeFields(fields, &id, &copy, &live)) return false;
  if (!AreInOrder(live)) {
    Answer(call, {StatusCode::kInvalidArgument, "the ranges are not in order"});
  } else if (ServedDisk* disk = Admit(call, id)) {
    disk->Verify(copy, live, RangesSettler(call));
  }
  return true;
}

bool ServedCalls::OnFill(const FrameHead& head, std::string_view fields, SharedBytes blocks) {
  const std::optional<FillCall> fill = ParseFillCall(head.type, fields, std::move(blocks));
  if (!fill) return false;
  if (ServedDisk* disk = Admit(head.call, fill->disk))
    pullers_.at(&disk->disk())->Fill(*fill, RangesSettler(head.call));
  return true;
}

}  // namespace cairn::objects
