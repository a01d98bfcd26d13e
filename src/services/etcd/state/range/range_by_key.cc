#include "src/services/etcd/state/range/range_by_key.h"

#include <algorithm>

#include "src/base/check.h"

namespace cairn::etcd {

Result<bool> KeyOrder::MeasureStep() {
  const Result<bool> done = reader_.Step([this](const mvcc::KeyValue& kv) {
    ++totals_.keys;
    totals_.bytes += reader_.FieldSize(kv);
    if (!whole()) return;
    reader_.AppendField(kv, &kept_.fields);
    ++kept_.keys;
    kept_.last_key = kv.key;
  });
  if (done.ok() && *done) totals_.range = reader_.summary();
  return done;
}

Result<bool> KeyOrder::StreamStep(std::string* to) {
  const Result<bool> done =
      reader_.Step([&](const mvcc::KeyValue& kv) { reader_.AppendField(kv, to); });
  if (done.ok() && *done) totals_.range = reader_.summary();
  return done;
}

Result<bool> KeyOrder::WriteStep(size_t room, std::string* to) {
  if (source_ == Source::kKept) {
    if (const size_t left = kept_.fields.size() - kept_.written_bytes; left > 0) {
      const size_t n = std::clamp<size_t>(room, 1, left);
      to->append(kept_.fields, kept_.written_bytes, n);
      kept_.written_bytes += n;
      return false;
    }
    if (whole()) return true;
    ScanRest();
  }
  const auto write = [&](const mvcc::KeyValue& kv) {
    reader_.AppendField(kv, to);
    --keys_left_;
  };
  const Result<bool> done = reader_.Step(write, room);
  if (!done.ok()) return done;
  CHECK(!*done || keys_left_ == 0, "the second scan finds what the first one found");
  return keys_left_ == 0;
}

void KeyOrder::ScanRest() {
  source_ = Source::kScan;
  std::string().swap(kept_.fields);
  keys_left_ = totals_.keys - kept_.keys;
  const std::string after_kept = kept_.last_key + '\0';
  mvcc::RangeSpec spec = Spec();
  if (kept_.keys > 0) spec.keys.key = after_kept;
  spec.limit = static_cast<int64_t>(keys_left_);
  reader_.Restart(spec);
}

Result<bool> ReverseKeyOrder::MeasureStep() {
  const Result<bool> done = reader_.Step([this](const mvcc::KeyValue& kv) { Measure(kv); });
  if (done.ok() && *done) totals_.range = reader_.summary();
  return done;
}

void ReverseKeyOrder::Measure(const mvcc::KeyValue& kv) {
  constexpr size_t kBlockBytes = 256 << 10;
  if (blocks_.empty() || block_bytes_ >= kBlockBytes) {
    blocks_.emplace_back(kv.key);
    block_bytes_ = 0;
    memory_.Add(sizeof(std::string) + kv.key.size());
  }
  const size_t size = reader_.FieldSize(kv);
  block_bytes_ += size;
  ++totals_.keys;
  totals_.bytes += size;
  if (whole()) {
    PushField(kv);
  } else if (!begins_.empty()) {
    std::string().swap(fields_);  // not useful without the rest
    std::vector<size_t>().swap(begins_);
  }
}

void ReverseKeyOrder::PushField(const mvcc::KeyValue& kv) {
  begins_.push_back(fields_.size());
  reader_.AppendField(kv, &fields_);
}

void ReverseKeyOrder::PopField(std::string* to) {
  to->append(fields_, begins_.back());
  fields_.resize(begins_.back());
  begins_.pop_back();
  ++written_keys_;
}

void ReverseKeyOrder::AppendWhole(std::string* to) {
  while (!begins_.empty()) PopField(to);
}

Result<bool> ReverseKeyOrder::WriteStep(size_t room, std::string* to) {
  if (written_keys_ == totals_.keys) return true;
  if (phase_ == Phase::kWriting && begins_.empty()) StartLastBlock();
  if (phase_ == Phase::kReadingBlock) {
    const Result<bool> read = ReadBlockStep();
    if (!read.ok()) return read;
    if (*read) phase_ = Phase::kWriting;
    return false;
  }
  const size_t before = to->size();
  const size_t keys = std::min(RangeReader::kKeysPerStep, begins_.size());
  for (size_t i = 0; i < keys && to->size() - before <= room; ++i) PopField(to);
  return written_keys_ == totals_.keys;
}

void ReverseKeyOrder::StartLastBlock() {
  phase_ = Phase::kReadingBlock;
  mvcc::RangeSpec spec = Spec();
  spec.keys.key = blocks_.back();
  if (!block_end_.empty()) spec.keys.range_end = block_end_;
  reader_.Restart(spec);
}

Result<bool> ReverseKeyOrder::ReadBlockStep() {
  const Result<bool> done = reader_.Step([this](const mvcc::KeyValue& kv) { PushField(kv); });
  if (!done.ok() || !*done) return done;
  block_end_ = std::move(blocks_.back());
  blocks_.pop_back();
  return true;
}

}  // namespace cairn::etcd
