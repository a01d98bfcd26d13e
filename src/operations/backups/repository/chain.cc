#include "src/operations/backups/repository/chain.h"

#include <algorithm>
#include <span>
#include <utility>

#include "src/cluster/archive/parts.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/hidden_versions.h"

namespace cairn::backup {
namespace {

constexpr size_t kEntryBatchBytes = 256 << 10;
// Links are merged when this many have about the same size.
constexpr size_t kLinksInAMerge = 8;
constexpr uint64_t kTinyLinkBytes = 4 << 10;

std::string PartKey(uint8_t part) { return {static_cast<char>(part)}; }

// The trees of a chain are its *layers*. The base is layer 0.
size_t LayersOf(const SavedStore& store) { return store.links.size() + 1; }
const Tree& LayerOf(const SavedStore& store, size_t layer) {
  return layer == 0 ? store.tree : store.links[layer - 1].tree;
}

// No value: the entry removes a record.
std::optional<std::string_view> ValueIn(size_t layer, const Entry& entry) {
  if (layer == 0 || !entry.key.starts_with(archive::kRecordsPart)) return entry.value;
  if (!entry.value.starts_with(archive::kPresentRecord)) return std::nullopt;
  return std::string_view(entry.value).substr(1);
}

// The entries of some layers as one row. For each key, the newest layer counts.
class Layers {
 public:
  struct Options {
    size_t first = 0;       // layer
    int64_t compacted = 0;  // it leaves out what this hides
    bool whole = false;     // nothing lies below, so removals and hidden tombstones go too
    std::string prefix = {};
  };

  Layers(BlobReader& blobs, const SavedStore& store, Options options)
      : options_(std::move(options)), hidden_(options_.compacted, options_.whole) {
    for (size_t layer = LayersOf(store); layer-- > options_.first;)
      layers_.push_back({layer, TreeReader(blobs, LayerOf(store, layer))});
  }

  // Moves to the next entry, or to the first one.
  Status Next() {
    do {
      if (Status s = Step(); !s.ok()) return s;
    } while (Valid() && IsLeftOut());
    return OkStatus();
  }
  bool Valid() const { return at_ != nullptr; }
  // These three are valid until the next move.
  const Entry& entry() const { return at_->rest.front(); }
  std::string_view key() const { return entry().key; }
  std::optional<std::string_view> value() const { return ValueIn(at_->number, entry()); }

 private:
  struct Layer {
    size_t number;
    TreeReader tree;
    std::span<const Entry> rest = {};  // of a leaf
    bool taken = true;                 // the first of these has been the current entry
  };

  Status Advance(Layer& layer) const {
    if (layer.rest.size() > 1) {
      layer.rest = layer.rest.subspan(1);
    } else {
      const auto more =
          layer.tree.Seek(layer.rest.empty() ? options_.prefix : layer.rest.front().key + '\0');
      if (!more.ok()) return more.status();
      layer.rest = *more;
    }
    if (!layer.rest.empty() && !layer.rest.front().key.starts_with(options_.prefix))
      layer.rest = {};
    return OkStatus();
  }

  Status Step() {
    at_ = nullptr;
    for (Layer& layer : layers_) {
      if (Status s = std::exchange(layer.taken, false) ? Advance(layer) : OkStatus(); !s.ok())
        return s;
      if (!layer.rest.empty() && (at_ == nullptr || layer.rest.front().key < key())) at_ = &layer;
    }
    for (Layer& layer : layers_)
      layer.taken = &layer == at_ || (!layer.rest.empty() && layer.rest.front().key == key());
    return OkStatus();
  }

  bool IsLeftOut() {
    if (key().starts_with(archive::kVersionsPart))
      return hidden_.Drops(key().substr(1), entry().value);
    if (!key().starts_with(archive::kRevisionsPart)) return options_.whole && !value();
    const std::optional<mvcc::Revision> last = mvcc::DecodeRevision(key().substr(1));
    return last && last->main < options_.compacted;
  }

  const Options options_;
  mvcc::HiddenVersions hidden_;
  std::vector<Layer> layers_;  // the newest first
  const Layer* at_ = nullptr;
};

Status OtherHistory() {
  return {StatusCode::kFailedPrecondition,
          "the saved store does not continue the history of the earlier one"};
}

// Compares the layers that two chains do not share. Both are read as `to` is compacted.
class Comparison {
 public:
  Comparison(BlobReader& blobs, const SavedStore& from, const SavedStore& to)
      : blobs_(blobs), from_(from), to_(to) {
    while (shared_ < std::min(LayersOf(from), LayersOf(to)) &&
           LayerOf(from, shared_).root.blob == LayerOf(to, shared_).root.blob)
      ++shared_;
  }

  Status Begin() {
    const auto point = ReadPoint(blobs_, to_);
    const auto before = from_.tree.levels == 0 ? archive::SavedPoint() : ReadPoint(blobs_, from_);
    if (!point.ok() || !before.ok()) return point.ok() ? before.status() : point.status();
    point_ = *point;
    since_ = before->revision;
    const bool continues =
        since_ <= point_.revision && before->compacted_revision <= point_.compacted_revision;
    return continues ? OkStatus() : OtherHistory();
  }

  // `prefix` is that of entries.
  Status VisitVersions(const std::string& prefix, ChangeVisitor visit) {
    Layers had = Open(from_, prefix), has = Open(to_, prefix);
    if (Status s = had.Next(); !s.ok()) return s;
    if (Status s = has.Next(); !s.ok()) return s;
    while (had.Valid() || has.Valid()) {
      const bool had_first = !has.Valid() || (had.Valid() && had.key() < has.key());
      const std::string key(mvcc::VersionKeyPrefix((had_first ? had : has).key()));
      if (Status s = VisitKey(key, had, has, visit); !s.ok()) return s;
      while (IsAt(had, key)) {
        if (Status s = had.Next(); !s.ok()) return s;
      }
    }
    return OkStatus();
  }

  Status VisitRevisions(ChangeVisitor visit) {
    Layers has = Open(to_, PartKey(archive::kRevisionsPart));
    while (true) {
      if (Status s = has.Next(); !s.ok() || !has.Valid()) return s;
      const std::optional<std::string> above = archive::RevisionsAbove(since_, has.entry().value);
      if (!above) return archive::Malformed();
      if (Status s = above->empty() ? OkStatus() : visit(has.key(), *above); !s.ok()) return s;
    }
  }

  Status VisitRecords(ChangeVisitor visit) {
    const std::string prefix = PartKey(archive::kRecordsPart);
    Layers had = Open(from_, prefix), has = Open(to_, prefix);
    for (bool in_had = true, in_has = true;;) {
      if (Status s = in_had ? had.Next() : OkStatus(); !s.ok()) return s;
      if (Status s = in_has ? has.Next() : OkStatus(); !s.ok()) return s;
      if (!had.Valid() && !has.Valid()) return OkStatus();
      in_had = had.Valid() && (!has.Valid() || had.key() <= has.key());
      in_has = has.Valid() && (!had.Valid() || has.key() <= had.key());
      if (in_had && in_has && had.value() == has.value()) continue;
      if (Status s = in_has ? visit(has.key(), has.value()) : VisitShared(had.key(), visit);
          !s.ok())
        return s;
    }
  }

  Status VisitPoint(ChangeVisitor visit) const {
    return visit(PartKey(archive::kPointPart), codec::Encode(point_));
  }

 private:
  struct Version {
    int64_t main = 0;
    mvcc::VersionMeta meta;
  };
  static Result<Version> VersionAt(const Layers& layers) {
    std::string_view value;
    const std::optional<int64_t> main = mvcc::MainOfVersionKey(layers.key());
    const std::optional<mvcc::VersionMeta> meta = mvcc::DecodeVersion(layers.entry().value, &value);
    if (!main || !meta) return archive::Malformed();
    return Version{*main, *meta};
  }
  static bool IsAt(const Layers& layers, std::string_view key) {
    return layers.Valid() && layers.key().starts_with(key);
  }

  Layers Open(const SavedStore& store, const std::string& prefix) const {
    return {blobs_, store, {shared_, point_.compacted_revision, from_.tree.levels == 0, prefix}};
  }

  // Moves `has` behind the key. Its newest version in `from` must fit those in `to`.
  Status VisitKey(const std::string& key, const Layers& had, Layers& has, ChangeVisitor visit) {
    const bool was_there = IsAt(had, key);
    const Result<Version> old = was_there ? VersionAt(had) : Version();
    if (!old.ok()) return old.status();
    std::optional<Version> oldest_new;
    bool kept = false;
    while (IsAt(has, key)) {
      const Result<Version> version = VersionAt(has);
      if (!version.ok()) return version.status();
      if (version->main > since_) {
        oldest_new = *version;
        if (Status s = visit(has.key(), has.value()); !s.ok()) return s;
      } else if (!std::exchange(kept, true)) {
        const bool same = was_there ? old->main == version->main && had.value() == has.value()
                                    : !version->meta.live();
        if (!same) return OtherHistory();
      }
      if (Status s = has.Next(); !s.ok()) return s;
    }
    const int64_t compacted = point_.compacted_revision;
    if (kept || !old->meta.live() || (oldest_new && oldest_new->main <= compacted))
      return OkStatus();
    // Only a base lacks tombstones, and only those that a compaction hides.
    if (shared_ > 0 || since_ + 1 >= compacted || (oldest_new && oldest_new->meta.version != 1))
      return OtherHistory();
    std::string tombstone, value;
    mvcc::EncodeVersionKey({}, {since_ + 1, 0}, &tombstone);
    mvcc::EncodeVersion({}, {}, &value);
    return visit(key + tombstone.substr(tombstone.size() - mvcc::kVersionSuffixBytes), value);
  }

  // For a record that only the later layers of `from` mention.
  Status VisitShared(std::string_view key, ChangeVisitor visit) {
    for (size_t layer = shared_; layer-- > 0;) {
      TreeReader tree(blobs_, LayerOf(to_, layer));
      const auto found = tree.Seek(key);
      if (!found.ok()) return found.status();
      if (!found->empty() && found->front().key == key)
        return visit(key, ValueIn(layer, found->front()));
    }
    return visit(key, std::nullopt);
  }

  BlobReader& blobs_;
  const SavedStore& from_;
  const SavedStore& to_;
  size_t shared_ = 0;  // layers
  int64_t since_ = 0;
  archive::SavedPoint point_;
};

}  // namespace

Result<archive::SavedPoint> ReadPoint(BlobReader& blobs, const SavedStore& store) {
  TreeReader tree(blobs, LayerOf(store, LayersOf(store) - 1));
  const Result<std::string_view> bytes = tree.Get(PartKey(archive::kPointPart));
  if (!bytes.ok()) return bytes.status();
  const auto point = codec::Parse<archive::SavedPoint>(*bytes);
  if (!point) return archive::Malformed();
  return *point;
}

class StoreReader::Walk {
 public:
  Walk(BlobReader& blobs, SavedStore store, std::string_view prefix)
      : blobs_(blobs), store_(std::move(store)), prefix_(prefix) {}

  Result<std::vector<Entry>> Next() {
    if (!layers_) {
      // A base alone has nothing hidden.
      const auto point = store_.links.empty() ? archive::SavedPoint() : ReadPoint(blobs_, store_);
      if (!point.ok()) return point.status();
      layers_.emplace(blobs_, store_,
                      Layers::Options{0, point->compacted_revision, /*whole=*/true, prefix_});
    }
    std::vector<Entry> entries;
    for (size_t bytes = 0; bytes < kEntryBatchBytes;) {
      if (Status s = layers_->Next(); !s.ok()) return s;
      if (!layers_->Valid()) break;
      entries.push_back({std::string(layers_->key()), std::string(layers_->value().value_or(""))});
      bytes += entries.back().key.size() + entries.back().value.size();
    }
    return entries;
  }

 private:
  BlobReader& blobs_;
  const SavedStore store_;
  const std::string prefix_;
  std::optional<Layers> layers_;
};

StoreReader::StoreReader(BlobReader& blobs, const SavedStore& store, std::string_view prefix)
    : walk_(std::make_unique<Walk>(blobs, store, prefix)) {}

StoreReader::~StoreReader() = default;

Result<std::vector<Entry>> StoreReader::Next() { return walk_->Next(); }

Status StoreReader::Visit(absl::FunctionRef<Status(const Entry&)> visit) {
  while (true) {
    const Result<std::vector<Entry>> entries = Next();
    if (!entries.ok() || entries->empty()) return entries.status();
    for (const Entry& entry : *entries) {
      if (Status s = visit(entry); !s.ok()) return s;
    }
  }
}

StoreSeeker::StoreSeeker(BlobReader& blobs, const SavedStore& store) {
  for (size_t layer = 0; layer < LayersOf(store); ++layer)
    layers_.emplace_back(blobs, LayerOf(store, layer));
}

Result<StoreSeeker::Found> StoreSeeker::Seek(std::string_view key) {
  Found first;
  for (size_t layer = 0; layer < layers_.size(); ++layer) {
    const auto rest = layers_[layer].Seek(key);
    if (!rest.ok()) return rest.status();
    if (!rest->empty() && (first.key.empty() || rest->front().key <= first.key))
      first = {rest->front().key, ValueIn(layer, rest->front())};
  }
  return first;
}

bool IsSameState(const SavedStore& a, const SavedStore& b) {
  const auto root_of = [](const Link& link) { return link.tree.root.blob; };
  return a.tree.root.blob == b.tree.root.blob &&
         std::ranges::equal(a.links, b.links, {}, root_of, root_of);
}

Status VisitChanges(BlobReader& blobs, const SavedStore& from, const SavedStore& to,
                    ChangeVisitor visit) {
  Comparison comparison(blobs, from, to);
  Status status = comparison.Begin();
  if (status.ok()) status = comparison.VisitVersions(PartKey(archive::kVersionsPart), visit);
  if (status.ok()) status = comparison.VisitRevisions(visit);
  if (status.ok()) status = comparison.VisitRecords(visit);
  return status.ok() ? comparison.VisitPoint(visit) : status;
}

Status VisitChangedKeys(BlobReader& blobs, const SavedStore& from, const SavedStore& to,
                        std::string_view prefix, ChangeVisitor visit) {
  Comparison comparison(blobs, from, to);
  if (Status s = comparison.Begin(); !s.ok()) return s;
  std::string escaped, last, scratch;
  mvcc::EncodeKeyStart(prefix, &escaped);
  escaped.resize(escaped.size() - 2);  // without the terminator
  const auto newest = [&](std::string_view key, std::optional<std::string_view> stored) {
    if (!last.empty() && key.starts_with(last)) return OkStatus();
    last = mvcc::VersionKeyPrefix(key);
    std::string_view value;
    const auto version = mvcc::DecodeVersionKey(key.substr(1), &scratch);
    const auto meta = mvcc::DecodeVersion(stored.value_or(""), &value);
    if (!version || !meta) return archive::Malformed();
    return visit(version->key, meta->live() ? std::optional(value) : std::nullopt);
  };
  return comparison.VisitVersions(PartKey(archive::kVersionsPart) + escaped, newest);
}

// A link is written again only as part of one that is half as large again. So each byte moves a
// logarithmic number of times, and a chain has a logarithmic number of links.
Status MergeLinks(NewPacks& packs, BlobReader& blobs, absl::FunctionRef<Status()> tick,
                  SavedStore* store) {
  std::vector<Link>& links = store->links;
  size_t first = links.size();
  uint64_t bytes = 0;
  while (first > 0 && (bytes == 0 || links[first - 1].bytes <= 2 * bytes + kTinyLinkBytes))
    bytes += links[--first].bytes;
  if (links.size() - first < kLinksInAMerge) return OkStatus();
  const Result<archive::SavedPoint> point = ReadPoint(blobs, *store);
  if (!point.ok()) return point.status();
  Layers layers(blobs, *store, {.first = first + 1, .compacted = point->compacted_revision});
  TreeWriter writer(packs, blobs, Tree());
  Link merged;
  for (uint64_t next_tick = kEntryBatchBytes;;) {
    if (Status s = layers.Next(); !s.ok()) return s;
    if (!layers.Valid()) break;
    if (Status s = writer.Add(layers.key(), layers.entry().value); !s.ok()) return s;
    merged.bytes += layers.key().size() + layers.entry().value.size();
    if (merged.bytes < next_tick) continue;
    next_tick = merged.bytes + kEntryBatchBytes;
    if (Status s = tick(); !s.ok()) return s;
  }
  const Result<Tree> tree = writer.Finish();
  if (!tree.ok()) return tree.status();
  merged.tree = *tree;
  store->bytes = store->bytes - bytes + merged.bytes;
  links.resize(first);
  links.push_back(merged);
  return OkStatus();
}

// A link is a further store of the same name, without a description. The last tree has the stamp.
std::string EncodeManifest(Manifest manifest) {
  for (const SavedStore& store : std::exchange(manifest.stores, {})) {
    manifest.stores.push_back({store.name, store.description, {}, store.bytes, store.tree});
    for (const Link& link : store.links)
      manifest.stores.push_back({store.name, {}, {}, link.bytes, link.tree});
    manifest.stores.back().stamp = store.stamp;
  }
  return codec::Encode(manifest);
}

bool DecodeManifest(std::string_view bytes, Manifest* manifest) {
  if (!codec::Decode(bytes, *manifest)) return false;
  std::vector<SavedStore>& stores = manifest->stores;
  for (SavedStore& each : std::exchange(stores, {})) {
    if (stores.empty() || stores.back().name != each.name) {
      stores.push_back(std::move(each));
      continue;
    }
    stores.back().links.push_back({each.tree, each.bytes});
    stores.back().stamp = each.stamp;
  }
  return true;
}

}  // namespace cairn::backup
