#include "src/services/zookeeper/api/long_reads.h"

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

// Each of these takes about as long as a slice of the loop should.
constexpr size_t kSliceKeys = 1024, kSliceBytes = 256 << 10, kSliceNodes = 64;

// Walks over keys at one revision, without their values.
class Walk {
 public:
  Walk(mvcc::Store& store, const mvcc::RangeSpec& spec) : scan_(store.Scan(spec)) {}

  bool Step(ReadAnswer& answer, mvcc::Visitor visit) {
    const Result<bool> more =
        scan_.ok() ? (*scan_)->Step(kSliceKeys, kSliceBytes, visit) : Result<bool>(scan_.status());
    if (!more.ok()) answer.failure = more.status();
    return more.ok() && *more;
  }
  int64_t count() const { return scan_.ok() ? (*scan_)->summary().count : 0; }

 private:
  Result<std::unique_ptr<mvcc::RangeScan>> scan_;
};

class Listing final : public LongRead {
 public:
  Listing(const ReadContext& context, const KeySpan& keys, int64_t revision,
          ChildLists::Ticket ticket, std::optional<Stat> stat)
      : lists_(context.children),
        ticket_(std::move(ticket)),
        name_at_(keys.from.size()),
        stat_(stat),
        walk_(context.machine.store(),
              {.keys = keys.range(), .revision = revision, .keys_only = true}) {}

  bool Step(ReadAnswer& answer) override {
    JuteWriter w(&answer.body);
    if (!count_at_) count_at_ = w.Reserve();
    const auto add = [&](const mvcc::KeyValue& child) { w.String(child.key.substr(name_at_)); };
    if (walk_.Step(answer, add)) return true;
    if (!answer.failure.ok()) return false;
    w.Fill(*count_at_, static_cast<size_t>(walk_.count()));
    lists_.Fill(ticket_, std::string_view(answer.body).substr(*count_at_));
    if (stat_) Write(w, *stat_);
    return false;
  }

 private:
  ChildLists& lists_;
  const ChildLists::Ticket ticket_;
  const size_t name_at_;
  const std::optional<Stat> stat_;
  Walk walk_;
  std::optional<size_t> count_at_;
};

class Counting final : public LongRead {
 public:
  Counting(mvcc::Store& store, const std::array<KeySpan, 2>& keys)
      : children_(store, {.keys = keys[0].range(), .count_only = true}),
        deeper_(store, {.keys = keys[1].range(), .count_only = true}) {}

  bool Step(ReadAnswer& answer) override {
    const auto ignore = [](const mvcc::KeyValue&) {};
    if (children_.Step(answer, ignore) || deeper_.Step(answer, ignore)) return true;
    JuteWriter(&answer.body).Int(static_cast<int32_t>(children_.count() + deeper_.count()));
    return false;
  }

 private:
  Walk children_, deeper_;
};

// The session makes no new nodes meanwhile, because its writes wait behind this read.
class EphemeralListing final : public LongRead {
 public:
  EphemeralListing(const ReadContext& context, std::string_view prefix)
      : context_(context), prefix_(prefix) {}

  bool Step(ReadAnswer& answer) override {
    JuteWriter w(&answer.body);
    if (!last_) w.Reserve();
    const std::vector<std::string> keys =
        context_.machine.lessor().Keys(context_.session, kSliceKeys, last_);
    for (const std::string& key : keys) {
      const std::string path = PathOfNodeKey(key);
      if (!path.starts_with(prefix_)) continue;
      w.String(path);
      w.Fill(0, ++count_);
    }
    if (!keys.empty()) last_ = keys.back();
    return keys.size() == kSliceKeys;
  }
  size_t bytes() const override { return prefix_.size(); }

 private:
  const ReadContext context_;
  const std::string prefix_;
  std::optional<std::string> last_;
  size_t count_ = 0;
};

// Works through the items of a request.
class ItemRead : public LongRead {
 public:
  ItemRead(const ReadContext& context, const Request& request)
      : context_(context), request_(request.body), items_(request_) {}
  size_t bytes() const final { return request_.size(); }

 protected:
  // Writes the node's data to `data`, unless that is null.
  Error ReadItemNode(std::string_view path, int64_t revision, Node* node, JuteWriter* data,
                     ReadAnswer& answer) {
    if (!context_.machine.rights().MayRead(context_.caller, path)) {
      spent_ += kSliceBytes / kSliceNodes;
      return Error::kNoAuth;
    }
    Error error = Error::kNoNode;
    const auto found =
        context_.reader.Read(path, {.revision = revision}, node, [&](const NodeRecord& record) {
          error = context_.Allows(record.acl) ? Error::kOk : Error::kNoAuth;
          if (data != nullptr && error == Error::kOk) data->Buffer(record.data);
        });
    if (found == Reader::Found::kFailed) answer.failure = context_.reader.failure();
    spent_ += kSliceBytes / kSliceNodes + node->data_length;
    return error;
  }
  // Whether this slice has room for another item. After a no, the next slice begins.
  bool HasRoom() {
    if (spent_ < kSliceBytes) return true;
    spent_ = 0;
    return false;
  }
  bool End(ReadAnswer& answer) const {
    if (!items_.ok()) answer.error = Error::kMarshalling;
    return false;
  }

  const ReadContext context_;
  const std::string request_;
  JuteReader items_;
  size_t spent_ = 0;
};

class ManyReads final : public ItemRead {
 public:
  using ItemRead::ItemRead;

  bool Step(ReadAnswer& answer) override {
    JuteWriter w(&answer.body);
    while (HasRoom()) {
      if (listing_ != nullptr) {
        if (listing_->Step(answer)) return true;
        listing_.reset();
        spent_ += kSliceBytes / 4;
      }
      const MultiHeader header = ReadMultiHeader(items_);
      if (header.done) {
        Write(w, kMultiEnd);
        return End(answer);
      }
      const std::string_view path = ReadPath(items_);
      items_.Bool();  // a watch counts for nothing here
      if (header.op != Op::kGetData && header.op != Op::kGetChildren) items_.Fail();
      if (!items_.ok()) return End(answer);
      BeginItem(header.op, path, answer);
    }
    return true;
  }

 private:
  void BeginItem(Op op, std::string_view path, ReadAnswer& answer) {
    JuteWriter w(&answer.body);
    const size_t begin = answer.body.size();
    Write(w, MultiHeader{op});
    Node node;
    const Error error =
        ReadItemNode(path, revision_, &node, op == Op::kGetData ? &w : nullptr, answer);
    if (error != Error::kOk) {
      answer.body.resize(begin);
      WriteErrorResult(w, error);
    } else if (op == Op::kGetData) {
      Write(w, node.ToStat());
    } else {
      listing_ = ListChildren(context_, path, revision_, node.counters.children, std::nullopt, w);
      spent_ += answer.body.size() - begin;
    }
  }

  const int64_t revision_ = context_.machine.store().revision();
  std::unique_ptr<LongRead> listing_;
};

class WatchRestoring final : public ItemRead {
 public:
  WatchRestoring(const ReadContext& context, const Request& request)
      : ItemRead(context, request),
        last_list_(request.op == Op::kSetWatches ? kChildren : kRecursive),
        seen_zxid_(items_.Long()),
        left_(items_.Count()) {}

  bool Step(ReadAnswer& answer) override {
    while (HasRoom()) {
      for (; left_ == 0 && list_ != last_list_; ++list_) left_ = items_.Count();
      if (left_ == 0) return End(answer);
      --left_;
      const std::string_view path = ReadPath(items_);
      if (!items_.ok()) return End(answer);
      Restore(path, answer);
    }
    return true;
  }

 private:
  enum List { kData, kExistence, kChildren, kPersistent, kRecursive };  // as in the request

  void Restore(std::string_view path, ReadAnswer& answer) {
    static constexpr WatchKind kKinds[] = {WatchKind::kData, WatchKind::kData, WatchKind::kChildren,
                                           WatchKind::kPersistent, WatchKind::kRecursive};
    Node node;
    const Error error = ReadItemNode(path, /*revision=*/0, &node, /*data=*/nullptr, answer);
    const std::optional<EventType> missed = Missed(error != Error::kNoNode, node.ToStat());
    if (!missed) return context_.watches.Add(kKinds[list_], path);
    if (error != Error::kNoAuth) WriteEvent(JuteWriter(&answer.events), *missed, -1, path);
  }

  std::optional<EventType> Missed(bool exists, const Stat& stat) const {
    if (list_ == kExistence && exists) return EventType::kCreated;
    if ((list_ == kData || list_ == kChildren) && !exists) return EventType::kDeleted;
    if (list_ == kData && stat.mzxid > seen_zxid_) return EventType::kDataChanged;
    if (list_ == kChildren && stat.pzxid > seen_zxid_) return EventType::kChildrenChanged;
    return std::nullopt;
  }

  const int last_list_;
  const int64_t seen_zxid_;
  int list_ = kData;
  size_t left_;  // in that list
};

}  // namespace

std::string_view ReadPath(JuteReader& r) {
  const std::string_view path = r.String();
  return path.empty() ? kRootPath : path;
}

std::unique_ptr<LongRead> ListChildren(const ReadContext& context, std::string_view path,
                                       int64_t revision, uint32_t count, std::optional<Stat> stat,
                                       JuteWriter to) {
  const bool newest = revision == context.machine.store().revision();
  if (count == 0) {
    to.Count(0);
  } else if (!newest || !context.children.MaybeWrite(path, to)) {
    ChildLists::Ticket ticket =
        newest ? context.children.Expect(path, count) : ChildLists::Ticket();
    return std::make_unique<Listing>(context, ChildKeys(path), revision, std::move(ticket), stat);
  }
  if (stat) Write(to, *stat);
  return nullptr;
}

std::unique_ptr<LongRead> CountDescendants(const ReadContext& context, std::string_view path) {
  return std::make_unique<Counting>(context.machine.store(), DescendantKeys(path));
}

std::unique_ptr<LongRead> ListEphemerals(const ReadContext& context, std::string_view prefix) {
  return std::make_unique<EphemeralListing>(context, prefix);
}

std::unique_ptr<LongRead> ReadMany(const ReadContext& context, const Request& request) {
  return std::make_unique<ManyReads>(context, request);
}

std::unique_ptr<LongRead> RestoreWatches(const ReadContext& context, const Request& request) {
  return std::make_unique<WatchRestoring>(context, request);
}

}  // namespace cairn::zookeeper
