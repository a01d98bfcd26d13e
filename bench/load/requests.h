// Builds the requests as protobuf bytes by hand. A request is a template; only the digits of its
// keys and its value are rewritten.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load/options.h"
#include "src/base/proto.h"
#include "src/base/random.h"

namespace cairn::load {

class RequestMaker {
 public:
  explicit RequestMaker(const Options& options)
      : key_size_(options.key_size),
        value_size_(options.value_size),
        watch_all_(options.watch_all),
        random_(options.seed) {
    // Values are slices of this random pool, so they all differ.
    pool_.resize(kPoolBytes + value_size_);
    for (char& c : pool_) c = static_cast<char>('!' + random_.Below(90));
    const std::string key = KeyMark(), value = ValueMark();

    ProtoWriter put(&put_.bytes);
    put.Bytes(1, key);
    put.Bytes(2, value);
    FindMarks(put_, 1);

    ProtoWriter range(&range_.bytes);
    range.Bytes(1, key);
    if (options.limit > 1) {
      range.Bytes(2, std::string_view("\0", 1));  // up to the last key
      range.Varint(3, options.limit);
    }
    range.Bool(7, options.serializable);
    FindMarks(range_, 0);

    ProtoWriter txn(&txn_.bytes);
    size_t at = txn.Begin(1);  // compare: mod_revision < 2^62
    txn.Varint(1, 2);
    txn.Varint(2, 2);
    txn.Bytes(3, key);
    txn.Varint(6, uint64_t{1} << 62);
    txn.End(at);
    at = txn.Begin(2);  // success: the put
    txn.Bytes(2, put_.bytes);
    txn.End(at);
    at = txn.Begin(3);  // failure: read the key
    size_t request = txn.Begin(1);
    txn.Bytes(1, key);
    txn.End(request);
    txn.End(at);
    FindMarks(txn_, 2);
  }

  // Each result is valid until the next call.
  std::string_view Put(uint64_t key) { return Fill(put_, key); }
  std::string_view Range(uint64_t key) { return Fill(range_, key); }
  std::string_view Txn(uint64_t key) { return Fill(txn_, key); }
  // Messages that follow each other are merged, so this has both compares and both puts.
  std::string_view Transfer(uint64_t from, uint64_t to) {
    scratch_ = Txn(from);
    return scratch_ += Txn(to);
  }
  // A single transaction that puts the keys [first, first + count).
  std::string_view PutMany(uint64_t first, uint64_t count) {
    scratch_.clear();
    ProtoWriter txn(&scratch_);
    for (uint64_t i = 0; i < count; ++i) {
      const size_t op = txn.Begin(2);
      txn.BytesAlways(2, Put(first + i));
      txn.End(op);
    }
    return scratch_;
  }
  // A put whose value starts with `mark`.
  std::string_view PutMarked(uint64_t key, std::string_view mark) {
    Fill(put_, key);
    std::memcpy(put_.bytes.data() + put_.value_at, mark.data(), mark.size());
    return put_.bytes;
  }
  // The cheapest possible call: a read of a key that does not exist.
  std::string_view Probe() {
    scratch_.clear();
    ProtoWriter range(&scratch_);
    range.Bytes(1, "cairn-load");
    range.Bool(7, true);
    return scratch_;
  }
  std::string_view Grant(int64_t ttl) {
    scratch_.clear();
    ProtoWriter(&scratch_).Int64(1, ttl);
    return scratch_;
  }
  std::string_view KeepAlive(int64_t id) {
    scratch_.clear();
    ProtoWriter(&scratch_).Int64(1, id);
    return scratch_;
  }
  std::string_view CreateWatch(uint64_t key) {
    scratch_.clear();
    ProtoWriter watch(&scratch_);
    const size_t create = watch.Begin(1);
    watch.Bytes(1, Key(key));
    if (watch_all_) watch.Bytes(2, std::string_view("\0", 1));
    watch.End(create);
    return scratch_;
  }

  // "k000000000000042": fixed width, so that keys sort in the order of their numbers.
  std::string Key(uint64_t number) const {
    std::string key(key_size_, 'k');
    WriteKey(number, key.data());
    return key;
  }

 private:
  struct Template {
    std::string bytes;
    std::vector<size_t> keys_at;
    size_t value_at = std::string::npos;
  };
  static constexpr size_t kPoolBytes = 1 << 20;

  // Placeholders that cannot overlap with the field keys and sizes before them.
  std::string KeyMark() const { return "k" + std::string(key_size_ - 1, '\x7e'); }
  std::string ValueMark() const {
    return value_size_ == 0 ? "" : "v" + std::string(value_size_ - 1, '\x7d');
  }

  // The value, if there is one, follows the key number `value_after` (starting at 1).
  void FindMarks(Template& t, size_t value_after) const {
    const std::string key = KeyMark();
    for (size_t at = t.bytes.find(key); at != std::string::npos; at = t.bytes.find(key, at)) {
      t.keys_at.push_back(at);
      at += key_size_;
    }
    if (value_after == 0 || value_size_ == 0) return;
    t.value_at = t.bytes.find(ValueMark(), t.keys_at[value_after - 1] + key_size_);
  }

  std::string_view Fill(Template& t, uint64_t key) {
    for (const size_t at : t.keys_at) WriteKey(key, t.bytes.data() + at);
    if (t.value_at != std::string::npos) {
      std::memcpy(t.bytes.data() + t.value_at, pool_.data() + random_.Below(kPoolBytes),
                  value_size_);
    }
    return t.bytes;
  }

  void WriteKey(uint64_t number, char* to) const {
    for (char* p = to + key_size_; p > to + 1;) {
      *--p = static_cast<char>('0' + number % 10);
      number /= 10;
    }
  }

  uint32_t key_size_, value_size_;
  bool watch_all_;
  Random random_;
  Template put_, range_, txn_;
  std::string pool_, scratch_;
};

}  // namespace cairn::load
