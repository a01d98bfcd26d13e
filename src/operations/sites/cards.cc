#include "src/operations/sites/cards.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/cluster/trust/promotion.h"
#include "src/operations/sites/files_feed.h"
#include "src/operations/sites/stage.h"
#include "src/operations/trust/protocol.h"

namespace cairn::standby {
namespace {

constexpr int64_t kSecondsOfDay = 86'400;
// Clients trust a card's CA, so that of a standby which was given up must end. A pin lasts as long.
constexpr int64_t kDaysOfCard = 14;
constexpr uint64_t kMostCardBytes = 256 << 10;

std::string CardsOf(uint64_t followed) { return SiteFile(followed, "standby-"); }

// With their folder.
Result<std::vector<std::string>> ListCards(backup::Place& place,
                                           const std::vector<std::string>& prefixes) {
  Result<std::vector<std::string>> names = place.List(kSitesFolder);
  if (!names.ok()) return names;
  for (std::string& name : *names) name = std::string(kSitesFolder) + "/" + name;
  std::erase_if(*names, [&prefixes](const std::string& name) {
    return std::ranges::none_of(prefixes, [&](const auto& one) { return name.starts_with(one); });
  });
  std::ranges::sort(*names);
  return names;
}

}  // namespace

Status CardWriter::Write(backup::Cluster& cluster, const MemberView& view,
                         const backup::Repository& repository, uint64_t followed) {
  if (!trust::DecodeRecord(view.trust).only_recorded) return OkStatus();
  const Result<std::string> authorities = cluster.Ask(pki::kAuthorityCall);
  if (!authorities.ok()) return authorities.status();
  const int64_t until = (view.unix_seconds / kSecondsOfDay + 1 + kDaysOfCard) * kSecondsOfDay;
  const std::string card = codec::Encode(trust::Standby{*authorities, view.client_urls, until});
  // The name tells a reader that there is news.
  const std::string own = CardsOf(followed) + log::Hex(view.cluster.value) + "-";
  const std::string name = own + log::Hex(Checksum(card));
  if (name == written_) return OkStatus();
  std::string sealed;
  repository.cipher().Seal(name, card, &sealed);
  if (Status s = repository.place().Put(name, sealed); !s.ok()) return s;
  const Result<std::vector<std::string>> earlier = ListCards(repository.place(), {own});
  if (!earlier.ok()) return earlier.status();
  for (const std::string& each : *earlier) {
    if (Status s = each != name ? repository.place().Remove(each) : OkStatus(); !s.ok()) return s;
  }
  written_ = name;
  return OkStatus();
}

Status CardWriter::CopyRevocations(const backup::Cluster& cluster, const MemberView& view,
                                   const backup::Repository& repository,
                                   const backup::Manifest& manifest) {
  if (manifest.id == copied_) return OkStatus();
  const trust::Record own = trust::DecodeRecord(view.trust);
  if (!own.only_recorded || own.certificates.empty()) return OkStatus();
  const Label first = Label::Of(manifest, placement::kDefaultStore);
  auto saved = ReadSystemRecords(repository, first.store(), trust::kRecordName);
  if (!saved.ok()) return saved.status();
  const auto followed = codec::Parse<trust::Record>((*saved)[std::string(trust::kRecordName)]);
  const trust::Names keys = followed ? trust::RevokedThere(own, *followed) : trust::Names();
  const Status revoked =
      keys.empty() ? OkStatus() : member_.ChangeTrust(cluster, view, trust::RevokeAsFollowed{keys});
  if (revoked.ok()) copied_ = manifest.id;
  return revoked;
}

Status CardReader::Read(backup::Cluster& cluster, const MemberView& view,
                        const config::BackupConfig& config, backup::Place& place) {
  const trust::Record record = trust::DecodeRecord(view.trust);
  if (!record.only_recorded || view.leader == kNobody) return OkStatus();
  std::vector<std::string> prefixes;
  for (const uint64_t identity : IdentitiesToWatch(view)) prefixes.push_back(CardsOf(identity));
  const Result<std::vector<std::string>> names = ListCards(place, prefixes);
  if (!names.ok() || (*names == names_ && standbys_ == record.standbys)) return names.status();
  // This also keeps a member that sees only an empty folder from erasing what the others have found.
  const auto repository = OpenRepository(files_, config, [&cluster] { return cluster.stops(); });
  if (!repository.ok()) return repository.status();
  std::vector<trust::Standby> standbys;
  for (const std::string& name : *names) {
    const Result<std::string> sealed = place.Get(name, 0, kMostCardBytes);
    if (!sealed.ok()) return sealed.status();
    // Only a sealed card counts. Its standby replaces a damaged one within a day.
    const std::optional<std::string> plain = (*repository)->cipher().Open(name, 0, *sealed);
    const auto card = plain ? codec::Parse<trust::Standby>(*plain) : std::nullopt;
    if (card) standbys.push_back(*card);
  }
  names_ = *names;
  standbys_ = std::move(standbys);
  if (standbys_ == record.standbys) return OkStatus();
  return member_.ChangeTrust(cluster, view, trust::NoteStandbys{standbys_});
}

}  // namespace cairn::standby
