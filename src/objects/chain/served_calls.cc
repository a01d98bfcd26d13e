#include "src/objects/chain/served_calls.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "src/objects/block_ranges.h"

namespace cairn::objects {
namespace {

// For each connection.
constexpr size_t kMaxWaitingReads = 65536;
constexpr size_t kMaxOrders = 4096;
constexpr size_t kMaxHandedOn = 4096;

Status TooManyCalls() { return {StatusCode::kUnavailable, "the data node has too many calls"}; }

}  // namespace

bool ServedCalls::OnCall(const FrameHead& head, std::string_view fields, SharedBytes blocks) {
  if (const std::optional<size_t> loop = orders_.LoopOf(head.type, fields)) {
    Order(*loop, head, fields, std::move(blocks));
    return true;
  }
  switch (head.type) {
    case FrameType::kPing:
      Answer(head.call, OkStatus());
      return fields.empty();
    case FrameType::kRead:
      return OnRead(head.call, fields);
    default:
      if (head.type < FrameType::kVisit) return false;
      HandOn(head, fields);
      return true;
  }
}

void ServedCalls::Order(size_t loop, const FrameHead& head, std::string_view fields,
                        SharedBytes blocks) {
  // Without its report, the manager would take a busy node for dead.
  if (open_orders_ >= kMaxOrders && head.type != FrameType::kReport)
    return Answer(head.call, TooManyCalls());
  ++open_orders_;
  const auto done = [this, call = head.call](const std::optional<std::string>& answer) {
    --open_orders_;
    answer ? channel_.Send(FrameType::kAnswer, call, *answer) : channel_.EndForBadFrame();
  };
  orders_.RunOn(loop, head.type, fields, std::move(blocks), lifetime_.Guard(done));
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

std::optional<size_t> ServedOrders::LoopOf(FrameType type, std::string_view fields) const {
  switch (type) {
    case FrameType::kReport:
    case FrameType::kList:
    case FrameType::kPunch:
    case FrameType::kVerify:
      return kHomeLoop;
    case FrameType::kDelete:
    case FrameType::kPull:
    case FrameType::kRebuild:
    case FrameType::kFill:
    case FrameType::kFillBlocks:
    case FrameType::kExpect:
    case FrameType::kPush:
    case FrameType::kMake: {
      WireReader in(fields);
      in.U64();  // the disk
      const ExtentId extent{in.U64(), in.U64()};
      const size_t first = FirstBusyLoop(mail_.loops());
      return first + (extent.number + extent.random) % (mail_.loops() - first);
    }
    default:
      return std::nullopt;
  }
}

void ServedOrders::RunOn(size_t loop, FrameType type, std::string_view fields, SharedBytes blocks,
                         Done done) {
  if (loop == mail_.own()) {
    const uint64_t call = ++last_call_;
    open_.emplace(call, OpenOrder{std::move(done)});
    if (!OnOrder(call, type, fields, std::move(blocks))) End(call, std::nullopt);
    return;
  }
  Done back = [there = all_[loop], here = mail_.own(),
               done = std::move(done)](std::optional<std::string> answer) mutable {
    there->mail_.Send(here, [then = std::move(done), answer = std::move(answer)]() mutable {
      then(std::move(answer));
    });
  };
  mail_.Send(loop, [there = all_[loop], loop, type, own = std::string(fields),
                    blocks = std::move(blocks), back = std::move(back)]() mutable {
    there->RunOn(loop, type, own, std::move(blocks), std::move(back));
  });
}

bool ServedOrders::OnOrder(uint64_t call, FrameType type, std::string_view fields,
                           SharedBytes blocks) {
  switch (type) {
    case FrameType::kReport:
      if (fields.empty()) Settle(call, OkStatus(), EncodeFields(disks_.Report()));
      return fields.empty();
    case FrameType::kList:
      return OnList(call, fields);
    case FrameType::kPunch:
      return OnPunch(call, fields);
    case FrameType::kDelete:
      return OnDelete(call, fields);
    case FrameType::kPull:
    case FrameType::kRebuild:
      return OnPull(call, type, fields);
    case FrameType::kMake:
      return OnMake(call, fields);
    case FrameType::kExpect:
      return OnExpect(call, fields);
    case FrameType::kVerify:
      return OnVerify(call, fields);
    case FrameType::kFill:
    case FrameType::kFillBlocks:
    case FrameType::kPush:
      return OnFill(call, type, fields, std::move(blocks));
    default:
      return false;
  }
}

void ServedOrders::OnRemoved(DiskId disk) {
  std::vector<uint64_t> calls;
  for (const auto& [call, order] : open_) {
    if (order.disk == disk) calls.push_back(call);
  }
  for (const uint64_t call : calls) Settle(call, NoSuchDisk(disk));
}

ServedDisk* ServedOrders::Admit(uint64_t call, DiskId disk) {
  open_.at(call).disk = disk;
  ServedDisk* served = disks_.Find(disk);
  if (served == nullptr) Settle(call, NoSuchDisk(disk));
  return served;
}

HomeDisk* ServedOrders::AdmitAtHome(uint64_t call, DiskId disk) {
  return Admit(call, disk) != nullptr ? disks_.FindHome(disk) : nullptr;
}

void ServedOrders::Settle(uint64_t call, const Status& status, std::string_view result) {
  End(call, EncodeFields(status).append(result));
}

// A disk that was removed may still answer.
void ServedOrders::End(uint64_t call, std::optional<std::string> answer) {
  if (auto order = open_.extract(call)) order.mapped().done(std::move(answer));
}

Disk::OnStatus ServedOrders::Settler(uint64_t call) {
  return lifetime_.Guard([this, call](const Status& status) { Settle(call, status); });
}

NodeClient::Answer<std::vector<BlockRange>> ServedOrders::RangesSettler(uint64_t call) {
  return lifetime_.Guard([this, call](const Result<std::vector<BlockRange>>& ranges) {
    Settle(call, ranges.status(), ranges.ok() ? EncodeFields(*ranges) : "");
  });
}

bool ServedOrders::OnList(uint64_t call, std::string_view fields) {
  DiskId id;
  CopyId after;
  if (!DecodeFields(fields, &id, &after)) return false;
  HomeDisk* disk = AdmitAtHome(call, id);
  if (disk == nullptr) return true;
  const auto settle = [this, call](const Result<std::vector<CopyId>>& copies) {
    Settle(call, copies.status(), copies.ok() ? EncodeFields(*copies) : "");
  };
  disk->disk().List(after, NodeClient::kListPage, lifetime_.Guard(settle));
  return true;
}

bool ServedOrders::OnPunch(uint64_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  std::vector<BlockRange> dead;
  if (!DecodeFields(fields, &id, &copy, &dead)) return false;
  HomeDisk* disk = AdmitAtHome(call, id);
  if (disk == nullptr) return true;
  disk->disk().Punch(copy, std::move(dead), lifetime_.Guard([this, call](const Status& status) {
    Settle(call, status.code() == StatusCode::kNotFound ? OkStatus() : status);
  }));
  return true;
}

bool ServedOrders::OnDelete(uint64_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  if (!DecodeFields(fields, &id, &copy)) return false;
  ServedDisk* disk = Admit(call, id);
  if (disk == nullptr) return true;
  pullers_.at(disk->id())->Abort(copy);
  if (HomeDisk* home = disks_.FindHome(id)) {
    home->disk().Delete(copy, Settler(call));
  } else {
    RunOn(kHomeLoop, FrameType::kDelete, fields, {},
          [this, call](std::optional<std::string> answer) { End(call, std::move(answer)); });
  }
  return true;
}

bool ServedOrders::OnPull(uint64_t call, FrameType type, std::string_view fields) {
  DiskId id;
  CopyId copy;
  std::vector<Place> from;
  std::vector<BlockRange> live;
  PullManner manner;
  const auto decode = [&](auto*... more) {
    return DecodeFields(fields, &id, &copy, &from, &live, &manner.partial, more...);
  };
  if (!(type == FrameType::kPull ? decode() : decode(&manner.urgent))) return false;
  if (ServedDisk* disk = Admit(call, id))
    pullers_.at(disk->id())->Pull(copy, std::move(from), std::move(live), manner, Settler(call));
  return true;
}

bool ServedOrders::OnMake(uint64_t call, std::string_view fields) {
  DiskId id;
  MakeOrder order;
  if (!DecodeFields(fields, &id, &order) || order.to.empty() || order.to[0].disk != id)
    return false;
  ServedDisk* disk = Admit(call, id);
  if (disk == nullptr) return true;
  pullers_.at(disk->id())
      ->Make(std::move(order), lifetime_.Guard([this, call](const MakeOutcome& made) {
        Settle(call, OkStatus(), EncodeFields(made.status, made.disk));
      }));
  return true;
}

bool ServedOrders::OnExpect(uint64_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  uint64_t ticket = 0;
  if (!DecodeFields(fields, &id, &copy, &ticket)) return false;
  ServedDisk* disk = Admit(call, id);
  if (disk == nullptr) return true;
  pullers_.at(disk->id())->Expect(copy, ticket);
  Settle(call, OkStatus());
  return true;
}

bool ServedOrders::OnVerify(uint64_t call, std::string_view fields) {
  DiskId id;
  CopyId copy;
  std::vector<BlockRange> live;
  if (!DecodeFields(fields, &id, &copy, &live)) return false;
  if (!AreRangesInOrder(live)) {
    Settle(call, {StatusCode::kInvalidArgument, "the ranges are not in order"});
  } else if (HomeDisk* disk = AdmitAtHome(call, id)) {
    disk->Verify(copy, live, RangesSettler(call));
  }
  return true;
}

bool ServedOrders::OnFill(uint64_t call, FrameType type, std::string_view fields,
                          SharedBytes blocks) {
  const std::optional<FillCall> fill = ParseFillCall(type, fields, std::move(blocks));
  if (!fill) return false;
  const auto take = type == FrameType::kPush ? &Puller::Push : &Puller::Fill;
  if (ServedDisk* disk = Admit(call, fill->disk))
    std::invoke(take, *pullers_.at(disk->id()), *fill, RangesSettler(call));
  return true;
}

}  // namespace cairn::objects
