#include "src/operations/backups/transfer/saved.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/archive/state.h"
#include "src/objects/disk/blocks.h"
#include "src/operations/backups/repository/chain.h"
#include "src/operations/backups/repository/choice.h"
#include "src/operations/backups/repository/windows.h"

namespace cairn::backup {
namespace {

template <class Message>
Message MessageOf(const std::string& bytes) {
  Message message;
  if (!message.ParseFromString(bytes)) message.Clear();  // the archive's reader refuses that
  return message;
}

class ArchiveMaker {
 public:
  ArchiveMaker(const Repository& repository, Manifest manifest)
      : blobs_(repository), manifest_(std::move(manifest)) {
    ready_ = writer_.Begin(MessageOf<cairnpb::BackupHead>(manifest_.head));
  }

  Result<size_t> Read(std::span<char> into) {
    while (ready_.size() - given_ < into.size() && next_store_ <= manifest_.stores.size()) {
      ready_.erase(0, std::exchange(given_, 0));
      if (Status s = store_ ? AddEntries() : BeginStore(); !s.ok()) return s;
    }
    const size_t count = ready_.copy(into.data(), into.size(), given_);
    given_ += count;
    return count;
  }

 private:
  Status BeginStore() {
    if (next_store_ == manifest_.stores.size()) {
      ready_ += writer_.End();
    } else {
      const SavedStore& store = manifest_.stores[next_store_];
      ready_ += writer_.Store(MessageOf<cairnpb::BackupStore>(store.description));
      store_.emplace(blobs_, store);
    }
    ++next_store_;
    return OkStatus();
  }

  Status AddEntries() {
    const auto entries = store_->Next();
    if (!entries.ok()) {
      return {entries.status().code(), "the store " +
                                           Quoted(manifest_.stores[next_store_ - 1].name) +
                                           " cannot be read: " + entries.status().message()};
    }
    if (entries->empty()) {
      store_.reset();
      return OkStatus();
    }
    std::vector<std::string> pieces;
    for (const Entry& entry : *entries) archive::AppendEntry(entry.key, entry.value, &pieces);
    for (const std::string& piece : pieces) ready_ += writer_.Piece(piece);
    return OkStatus();
  }

  BlobReader blobs_;
  const Manifest manifest_;
  archive::Writer writer_;
  size_t next_store_ = 0;
  std::optional<StoreReader> store_;
  std::string ready_;
  size_t given_ = 0;  // of these bytes
};

// `append` gets the slice's blocks, a few at a time.
Result<std::string> ReadByBlocks(
    const objects::Slice& slice,
    absl::FunctionRef<Status(objects::BlockRange blocks, std::string* to)> append) {
  std::string data;
  const objects::BlockRange all = objects::BlocksOf(slice);
  for (uint32_t block = all.begin; block < all.end; block += kCallBlocks) {
    if (Status s = append({block, std::min(all.end, block + kCallBlocks)}, &data); !s.ok())
      return s;
  }
  return data.substr(slice.offset % objects::kBlockDataBytes, slice.length);
}

// What the two sources share.
class SavedStores : public frontend::SavedCluster {
 public:
  std::string name() const final { return name_; }
  const std::vector<cairnpb::BackupStore>& stores() const final { return stores_; }

  Result<archive::Reader> Open(const std::string& store) final {
    auto reader = archive::Reader::Open(name_, InputWith(store));
    while (reader.ok()) {
      const auto next = reader->NextStore();
      if (!next.ok()) return next.status();
      if (!*next) break;
      if ((*next)->name() == store) return reader;
    }
    std::vector<std::string> names(stores_.size());
    std::ranges::transform(stores_, names.begin(), [](const auto& each) { return each.name(); });
    return reader.ok() ? archive::NoSuchStore(name_, store, names) : reader.status();
  }

 protected:
  virtual archive::Input InputWith(const std::string& store) = 0;

  std::string name_;
  std::vector<cairnpb::BackupStore> stores_;
};

class InRepository final : public SavedStores {
 public:
  InRepository(std::unique_ptr<Repository> repository, Manifest manifest)
      : repository_(std::move(repository)),
        manifest_(std::move(manifest)),
        blocks_(*repository_, {&manifest_.windows, 1}) {
    name_ = "number " + std::to_string(manifest_.id.number) + " of " + TimeOf(manifest_);
    for (const SavedStore& store : manifest_.stores)
      stores_.push_back(MessageOf<cairnpb::BackupStore>(store.description));
  }

 private:
  archive::Input InputWith(const std::string& store) override {
    Manifest only = manifest_;
    std::erase_if(only.stores, [&](const SavedStore& each) { return each.name != store; });
    return AsArchive(*repository_, std::move(only));
  }

  Result<std::string> Read(const objects::Slice& slice) override {
    return ReadSavedSlice(blocks_, slice);
  }

  const std::unique_ptr<Repository> repository_;
  const Manifest manifest_;
  BlockReader blocks_;
};

class InFile final : public SavedStores {
 public:
  InFile(std::string path, std::unique_ptr<env::File> file, std::unique_ptr<Cluster> cluster)
      : file_(std::move(file)), cluster_(std::move(cluster)) {
    name_ = std::move(path);
  }

  Status FindStores() {
    auto reader = archive::Reader::Open(name_, archive::InputOf(*file_));
    while (reader.ok()) {
      const auto store = reader->NextStore();
      if (!store.ok() || !*store) return store.status();
      stores_.push_back(**store);
    }
    return reader.status();
  }

  Status FindBytes(env::FileSystem& files) {
    if (!archive::HasAttachments(files, name_)) return OkStatus();
    auto place = FilePlace(files, name_);
    if (!place.ok()) return place.status();
    auto opened = Repository::Open(*std::move(place), name_, "", Repository::Mode::kOpen);
    if (!opened.ok()) return opened.status();
    attached_ = *std::move(opened);
    const Result<Manifest> manifest = Choose(*attached_, "");
    if (manifest.ok()) blocks_.emplace(*attached_, std::span(&manifest->windows, 1));
    return manifest.status();
  }

 private:
  archive::Input InputWith(const std::string&) override { return archive::InputOf(*file_); }

  Result<std::string> Read(const objects::Slice& slice) override {
    if (blocks_) return ReadSavedSlice(*blocks_, slice);
    Result<std::string> bytes = ReadSliceOnDisks(*cluster_, slice);
    if (bytes.status().code() != StatusCode::kDataLoss) return bytes;
    return Status(StatusCode::kDataLoss,
                  bytes.status().message() + ", and this backup was made without them");
  }

  const std::unique_ptr<env::File> file_;
  const std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Repository> attached_;
  std::optional<BlockReader> blocks_;
};

}  // namespace

Result<std::string> ReadSavedSlice(BlockReader& saved, const objects::Slice& slice) {
  return ReadByBlocks(slice, [&](objects::BlockRange blocks, std::string* to) -> Status {
    for (uint32_t block = blocks.begin; block < blocks.end;) {
      const Result<std::string_view> data = saved.Read(slice.extent, block, blocks.end - block);
      if (!data.ok()) return data.status();
      if (data->empty()) return {StatusCode::kDataLoss, "the backup lacks the bytes; try another"};
      *to += *data;
      block += static_cast<uint32_t>(data->size() / objects::kBlockDataBytes);
    }
    return OkStatus();
  });
}

Result<std::string> ReadSliceOnDisks(Cluster& cluster, const objects::Slice& slice) {
  return ReadByBlocks(slice, [&](objects::BlockRange blocks, std::string* to) -> Status {
    blockspb::Blocks request = NoBlocksOf(slice.extent);
    request.add_bounds(blocks.begin);
    request.add_bounds(blocks.end);
    const Result<blockspb::ReadReply> reply = cluster.ReadBlocks(request);
    if (!reply.ok()) return reply.status();
    *to += reply->data();
    if (NumbersOf(reply->found()).size() == blocks.end - blocks.begin) return OkStatus();
    return {StatusCode::kDataLoss, "the cluster no longer has the bytes"};
  });
}

archive::Input AsArchive(const Repository& repository, Manifest manifest) {
  const auto maker = std::make_shared<ArchiveMaker>(repository, std::move(manifest));
  return [maker](std::span<char> into) { return maker->Read(into); };
}

std::shared_ptr<frontend::SavedCluster> SavedInRepository(std::unique_ptr<Repository> repository,
                                                          Manifest manifest) {
  return std::make_shared<InRepository>(std::move(repository), std::move(manifest));
}

Result<std::shared_ptr<frontend::SavedCluster>> SavedInFile(env::FileSystem& files,
                                                            const std::string& path,
                                                            std::unique_ptr<Cluster> cluster) {
  auto file = files.Open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  const auto saved = std::make_shared<InFile>(path, *std::move(file), std::move(cluster));
  if (Status s = saved->FindStores(); !s.ok()) return s;
  if (Status s = saved->FindBytes(files); !s.ok()) return s;
  return std::shared_ptr<frontend::SavedCluster>(saved);
}

}  // namespace cairn::backup
