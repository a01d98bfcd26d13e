#include "sim/sites/stages.h"

#include "proto/cairn/backup.pb.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/sites/stage.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::sim::sites {
namespace {

// The member may be down, so this reads a copy of its files.
std::optional<standby::Label> LabelIn(const Machine& member, const std::string& folder,
                                      env::FileSystem& scratch) {
  const env::sim::Disk& disk = member.host().disk();
  CHECK(env::RemoveTree(scratch, kDataDir).ok());
  for (const std::string& path : disk.Paths()) {
    if (!path.starts_with(folder + "/")) continue;
    CHECK(scratch.CreateDirectories(env::ParentOf(path)).ok());
    CHECK(env::ReplaceFile(scratch, path, disk.Peek(path)).ok());
  }
  const auto home = mvcc::FilesHome::Open(scratch, folder);
  if (!home.ok()) return std::nullopt;
  const auto set = member::RealFilesKind().open(scratch, home->current());
  std::string label;
  if (!set.ok() || !(*set)->Get(mvcc::Family::kSystem, standby::kLabelKey, &label).ok()) return {};
  return standby::Label::Parse(label);
}

}  // namespace

std::optional<std::string> FindUnstagedStore(Scene& scene, const Site& site,
                                             const backup::Manifest& manifest) {
  for (const backup::SavedStore& saved : manifest.stores) {
    cairnpb::BackupStore store;
    CHECK(store.ParseFromString(saved.description));
    if (store.kind() == objects::kStoreName) continue;
    const std::string folder =
        standby::StagedFolder(standby::StageFolder(kDataDir), {.group = GroupId(store.group())});
    const size_t staged = std::ranges::count_if(site.members, [&](const Machine* member) {
      const std::optional<standby::Label> label = LabelIn(*member, folder, scene.share.files());
      return label && label->HasSameState(standby::Label::Of(manifest, saved.name));
    });
    size_t holders = site.members.size();
    if (store.copies() != placement::kEverywhere)
      holders = std::min<size_t>(holders, store.copies());
    if (2 * staged <= holders) return saved.name;
  }
  return std::nullopt;
}

bool LacksBytes(const Site& site) {
  for (const Machine* member : site.members) {
    member::HostView* const view = member->view();
    const placement::StoreRecord* const store =
        view != nullptr ? view->stores().Find(objects::kStoreName) : nullptr;
    member::StoreCopy* const files = store != nullptr ? view->Find(store->group) : nullptr;
    if (files == nullptr) return false;
    if (objects::ReadLedgerState(files->store()).extents(0) == 0) return false;
  }
  return true;
}

}  // namespace cairn::sim::sites
