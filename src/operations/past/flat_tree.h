// FlatTree: the folders that slashes make of keys. It merges *layers*, which are ranges of records in
// the order of their keys. The first layer that knows a key decides.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/operations/past/tree.h"

namespace cairn::past {

// The state of a key according to one record.
struct Sighting {
  enum class State : uint8_t {
    kThere,
    kDeleted,
    kTooNew,  // the next record may be of the same key, and older
    kUnknown,
  };

  std::string key{};
  State state = State::kThere;
  Item item{};
  Record record{};
};

class FlatLayer {
 public:
  struct Form {
    std::function<std::string(const std::string& key)> first_record;  // of this key or a later one
    std::function<Result<Sighting>(Record record)> sight;
    std::function<Result<std::string>(Source&, const Record&, uint64_t offset)> read;
  };

  FlatLayer(std::shared_ptr<Source> source, Form form, bool is_fallback = false)
      : source_(std::move(source)), form_(std::move(form)), is_fallback_(is_fallback) {}

  // From now on it has only the keys with this prefix.
  void Restart(const std::string& prefix);
  // Its first key from `from` on, which never falls. Null: there is none. Valid until the next call.
  Result<const Sighting*> Peek(const std::string& from);
  Result<std::string> Read(const Sighting& seen, uint64_t offset) const {
    return form_.read(*source_, seen.record, offset);
  }
  bool is_fallback() const { return is_fallback_; }

 private:
  Result<std::optional<Sighting>> FirstFrom(const std::string& record_key);

  std::shared_ptr<Source> source_;
  Form form_;
  bool is_fallback_;
  std::string end_;
  std::deque<Record> records_;
  std::optional<std::string> rest_;  // no value: `records_` has all that are left
  size_t page_records_ = 0;
  std::optional<Sighting> seen_;
};

class FlatTree final : public Tree {
 public:
  FlatTree(const Name& name, std::vector<FlatLayer> layers)
      : name_(name), layers_(std::move(layers)) {}

  Result<std::optional<Item>> Find() override;
  Result<ItemPage> List(const std::string& from) override { return Children(from, kPageItems); }
  Result<ItemBytes> Read(uint64_t offset) override;
  bool found_in_fallback() const override { return in_fallback_; }

 private:
  struct Decided {
    const Sighting* seen = nullptr;  // null: no key is left
    const FlatLayer* layer = nullptr;
  };

  Result<Decided> Next(const std::string& from);
  Result<Decided> Own();
  Result<ItemPage> Children(const std::string& from, size_t most);

  const Name& name_;
  std::vector<FlatLayer> layers_;
  bool in_fallback_ = false;
};

}  // namespace cairn::past
