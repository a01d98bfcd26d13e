#include "sim/objects/records.h"

#include <fmt/format.h>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/ledger/records.h"

namespace cairn::sim::bucket {
namespace {

using objects::LedgerKey;

// Calls `visit` for the keys that begin with `prefix`.
bool Scan(mvcc::Store& store, const std::string& prefix, mvcc::Visitor visit) {
  const std::string end = objects::catalog_keys::Behind(prefix);
  return store.Range({.keys = {prefix, end}}, visit).ok();
}

template <class Message>
Message Parsed(std::string_view bytes) {
  Message message;
  CHECK(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return message;
}

}  // namespace

std::string Named::ToString() const {
  return fmt::format("{} bytes at {} of extent {} in list {}", length, offset, extent, list);
}

std::map<uint64_t, std::set<uint32_t>> Records::LiveBlocks() const {
  std::map<uint64_t, std::set<uint32_t>> live;
  for (const Named& named : references) {
    const auto [begin, end] = objects::BlocksOf({{}, named.offset, named.length});
    for (uint32_t block = begin; block < end; ++block) live[named.extent].insert(block);
  }
  return live;
}

std::optional<Records> ReadRecords(mvcc::Store& store, ClusterId cluster) {
  Records r;
  r.state = objects::ReadLedgerState(store);
  r.figures = objects::ReadFigures(store, cluster);
  for (const pb::NodeRecord& node : r.figures.nodes) {
    for (const pb::DiskRecord& disk : node.disks()) {
      r.disks[disk.id()] = {std::stoul(node.name().substr(1)), disk.path()};
    }
  }
  std::vector<pb::SliceList> lists;
  std::multimap<uint64_t, pb::SlicePage> pages;
  const auto note = [&](const mvcc::KeyValue& kv) {
    const uint64_t number = LedgerKey::FirstNumber(kv.key);
    if (kv.key.starts_with("Le")) {
      r.extents[number] = Parsed<pb::ExtentRecord>(kv.value);
    } else if (kv.key.starts_with("Lr")) {
      const auto reference = Parsed<pb::Reference>(kv.value);
      r.references.insert({number, LedgerKey::LastNumber(kv.key.substr(0, 18)), reference.offset(),
                           reference.length()});
    } else if (kv.key.starts_with("Lp")) {
      pages.emplace(number, Parsed<pb::SlicePage>(kv.value));
    } else if (kv.key[9] == 'o' || kv.key[9] == 'v') {
      lists.push_back(Parsed<catalogpb::ObjectRecord>(kv.value).list());
    } else if (kv.key[9] == 'p') {
      lists.push_back(Parsed<catalogpb::Part>(kv.value).list());
    }
  };
  for (const char* prefix : {"Le", "Lr", "Lp", "O"}) {
    if (!Scan(store, prefix, note)) return std::nullopt;
  }
  for (const pb::SliceList& list : lists) {
    const auto own = [&](const auto& slices) {
      for (const pb::Slice& s : slices)
        r.owned.insert({s.extent(), list.id(), s.offset(), s.length()});
    };
    own(list.slices());
    for (auto [page, end] = pages.equal_range(list.id()); page != end; ++page) {
      own(page->second.slices());
    }
  }
  return r;
}

}  // namespace cairn::sim::bucket
