#include "src/services/etcd/state/answer.h"

#include <algorithm>
#include <string_view>
#include <vector>

namespace cairn::etcd {
namespace {

// Room for the fields before each key and after the last one. With this room, a long value is not
// copied again when a few bytes follow it.
constexpr size_t kAroundKeyValue = 32;

void AppendRangeEnd(bool more, int64_t count, std::string* to) {
  ProtoWriter writer(to);
  writer.Bool(3, more);
  writer.Int64(4, count);
}

// In key order, which is the order of the store. Each key is copied directly into the answer.
Outcome AppendInKeyOrder(ReadView& view, const RangeRequest& r, std::string* to) {
  mvcc::RangeSpec spec = SpecOf(r);
  const int64_t limit = spec.limit;
  // With a filter, ask for one more key: only visiting it shows whether the limit has cut
  // something.
  const bool probe = limit > 0 && limit < INT64_MAX && IsFiltered(r);
  if (probe) ++spec.limit;
  int64_t visited = 0;
  bool too_large = false;
  mvcc::RangeSummary summary;
  Outcome read = view.Range(spec, &summary, [&](const mvcc::KeyValue& kv) {
    if (limit > 0 && ++visited > limit) return;
    too_large = too_large || to->size() > apply::kMaxAnswerBytes;
    if (!too_large) AppendKeyValue(2, kv, to);
  });
  if (!read.ok()) return read;
  if (too_large) return Outcome::Refused(AnswerTooLarge());
  const bool more = probe ? visited > limit : summary.more;
  AppendRangeEnd(more && !r.count_only, summary.count, to);
  return {};
}

// One key of a sorted answer: the position of its field in the collected bytes, and its sort value.
struct Sortable {
  size_t begin, size;
  int64_t number;
  size_t value_begin, value_size;
};

// Collects all keys that may be in the answer, sorts them and applies the limit. Equal items stay
// in key order.
Outcome AppendSorted(ReadView& view, const RangeRequest& r, bool descending, std::string* to) {
  const bool by_value = r.sort_target == SortTarget::kValue;
  mvcc::RangeSpec spec = SpecOf(r);
  const int64_t limit = spec.limit;
  spec.keys_only = r.keys_only && !by_value;
  // Without an explicit order the limit applies before sorting. etcd reads one key more than the
  // limit, sorts what it has, and removes the last one.
  const bool cut_first = r.sort_order == SortOrder::kNone && !IsFiltered(r);
  spec.limit = cut_first && limit > 0 && limit < INT64_MAX ? limit + 1 : 0;

  std::string fields, values;
  std::vector<Sortable> found;
  bool too_large = false;
  mvcc::RangeSummary summary;
  Outcome read = view.Range(spec, &summary, [&](const mvcc::KeyValue& kv) {
    too_large = too_large || fields.size() + values.size() > apply::kMaxAnswerBytes;
    if (too_large) return;
    Sortable item{fields.size(), 0, SortNumber(r.sort_target, kv), values.size(), kv.value.size()};
    if (by_value) values.append(kv.value);
    mvcc::KeyValue shown = kv;
    if (r.keys_only) shown.value = {};
    AppendKeyValue(2, shown, &fields);
    item.size = fields.size() - item.begin;
    found.push_back(item);
  });
  if (!read.ok()) return read;
  if (too_large) return Outcome::Refused(AnswerTooLarge());

  if (r.sort_target == SortTarget::kKey) {
    if (descending) std::reverse(found.begin(), found.end());
  } else {
    const auto value = [&](const Sortable& s) {
      return std::string_view(values).substr(s.value_begin, s.value_size);
    };
    std::stable_sort(found.begin(), found.end(), [&](const Sortable& a, const Sortable& b) {
      const Sortable& low = descending ? b : a;
      const Sortable& high = descending ? a : b;
      return by_value ? value(low) < value(high) : low.number < high.number;
    });
  }
  const bool more = limit > 0 && found.size() > static_cast<uint64_t>(limit);
  if (more) found.resize(static_cast<size_t>(limit));
  for (const Sortable& item : found) to->append(fields, item.begin, item.size);
  AppendRangeEnd(more, summary.count, to);
  return {};
}

}  // namespace

bool IsFiltered(const RangeRequest& r) {
  return r.min_mod_revision != 0 || r.max_mod_revision != 0 || r.min_create_revision != 0 ||
         r.max_create_revision != 0;
}

mvcc::RangeSpec SpecOf(const RangeRequest& r) {
  mvcc::RangeSpec spec;
  spec.keys = {r.key, r.range_end};
  spec.revision = std::max<int64_t>(r.revision, 0);
  spec.limit = std::max<int64_t>(r.limit, 0);
  spec.keys_only = r.keys_only;
  spec.count_only = r.count_only;
  spec.min_mod_revision = r.min_mod_revision;
  spec.max_mod_revision = r.max_mod_revision;
  spec.min_create_revision = r.min_create_revision;
  spec.max_create_revision = r.max_create_revision;
  return spec;
}

int64_t SortNumber(SortTarget target, const mvcc::KeyValue& kv) {
  switch (target) {
    case SortTarget::kVersion:
      return kv.version;
    case SortTarget::kCreate:
      return kv.create_revision;
    case SortTarget::kMod:
      return kv.mod_revision;
    default:
      return 0;
  }
}

Status AnswerTooLarge() {
  return {StatusCode::kResourceExhausted, Reason::kOther,
          "the answer is too large, ask for fewer keys with limit or a narrower range"};
}

// Every answer needs this, so the header is built on the stack and appended in one step.
void AppendHeader(const HeaderBase& base, int64_t revision, std::string* to) {
  char buffer[2 + 4 * 11];
  char* const body = buffer + 2;
  char* at = ProtoWriter::PutVarintField(body, 1, base.cluster.value);
  at = ProtoWriter::PutVarintField(at, 2, base.member.value);
  at = ProtoWriter::PutVarintField(at, 3, static_cast<uint64_t>(revision));
  at = ProtoWriter::PutVarintField(at, 4, base.term.value);
  buffer[0] = static_cast<char>(ProtoKey(1, ProtoType::kBytes));
  buffer[1] = static_cast<char>(at - body);  // at most 44, so its length takes one byte
  to->append(buffer, static_cast<size_t>(at - buffer));
}

void AppendKeyValue(uint32_t field, const mvcc::KeyValue& kv, std::string* to) {
  char numbers[3 * 11];
  char* at = ProtoWriter::PutVarintField(numbers, 2, static_cast<uint64_t>(kv.create_revision));
  at = ProtoWriter::PutVarintField(at, 3, static_cast<uint64_t>(kv.mod_revision));
  at = ProtoWriter::PutVarintField(at, 4, static_cast<uint64_t>(kv.version));
  const auto size = static_cast<size_t>(at - numbers);
  const auto lease = static_cast<uint64_t>(kv.lease);
  const size_t body = ProtoWriter::BytesFieldSize(kv.key.size()) + size +
                      ProtoWriter::BytesFieldSize(kv.value.size()) +
                      ProtoWriter::VarintFieldSize(lease);
  const size_t needed = to->size() + body + kAroundKeyValue;
  if (needed > to->capacity()) to->reserve(std::max(needed, 2 * to->capacity()));
  ProtoWriter writer(to);
  writer.Prefix(field, body);
  writer.Bytes(1, kv.key);
  to->append(numbers, size);
  writer.Bytes(5, kv.value);
  writer.Varint(6, lease);
}

Outcome AppendRange(ReadView& view, const RangeRequest& request, const HeaderBase& base,
                    std::string* to) {
  const size_t start = to->size();
  AppendHeader(base, view.revision(), to);
  const bool descending = request.sort_order == SortOrder::kDescend;
  const bool sorted =
      !request.count_only && (request.sort_target != SortTarget::kKey || descending);
  Outcome outcome =
      sorted ? AppendSorted(view, request, descending, to) : AppendInKeyOrder(view, request, to);
  if (!outcome.ok()) to->resize(start);
  return outcome;
}

}  // namespace cairn::etcd
