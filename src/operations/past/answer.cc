#include "src/operations/past/answer.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "src/base/text.h"
#include "src/operations/past/tree.h"

namespace cairn::past {
namespace {

// A search looks into this many states of a running store, or into fewer backups.
constexpr size_t kSearchEffort = 200, kEffortOfBackup = 25;

size_t EffortOf(const Origin& origin) {
  return origin.kind == Origin::Kind::kBackup ? kEffortOfBackup : 1;
}

// Of equal times, the running store comes first, and then the higher number.
void SortNewestFirst(std::vector<Origin>* moments) {
  const auto rank = [](const Origin& each) {
    return std::tuple(each.time_ms, each.kind != Origin::Kind::kBackup, each.number, each.backup);
  };
  std::ranges::sort(*moments, std::greater(), rank);
}

std::optional<Origin> NewestAt(const std::vector<Origin>& moments, int64_t at_ms) {
  for (const Origin& each : moments) {
    if (each.time_ms <= at_ms) return each;
  }
  return std::nullopt;
}

std::string WithTime(const Origin& origin) {
  return TimeText(origin.time_ms) + " (" + OriginText(origin) + ")";
}

class Inquiry {
 public:
  Inquiry(const Places& places, const PastQuery& query, const Name& name, const Permit& permit)
      : places_(places),
        query_(query),
        name_(name),
        permit_(permit),
        at_ms_(query.at_ms != 0 ? query.at_ms : INT64_MAX),
        live_(permit.live_group != 0 ? places.running->Open(permit.live_group) : nullptr) {}

  Result<PastReply> Find() {
    const bool is_present = query_.at_ms == 0 && live_ != nullptr;
    Result<std::optional<Origin>> chosen = is_present ? std::optional(Origin()) : Choose();
    if (!chosen.ok()) return chosen.status();
    if (!*chosen) return Missing(std::nullopt);
    Origin& origin = **chosen;
    const Result<std::optional<Item>> item = FindIn(&origin);
    if (!item.ok()) return item.status();
    if (!*item) return Missing(origin);
    // The other stores are compacted within minutes, so a long copy could not stay at one revision.
    if (is_present && (name_.kind == Name::Kind::kStore || name_.kind == Name::Kind::kVolume))
      origin.number = live_->revision();
    if (origin.kind == Origin::Kind::kVersions && origin.backup == 0 && (*item)->is_folder &&
        !keeps_versions_ && warning_.empty()) {
      warning_ =
          "the bucket keeps no versions, and no backup is that old, so the objects that were "
          "replaced or deleted since are missing";
    }
    return PastReply{.versions = {{origin, **item}}, .warning = warning_};
  }

  // Of several states in a row with the same bytes, it gives the oldest.
  Result<PastReply> Versions() {
    const Result<std::vector<Origin>> moments = AllMoments(0);
    if (!moments.ok()) return moments.status();
    PastReply reply{.warning = warning_};
    size_t effort = 0;
    int64_t last_ms = 0;
    uint64_t last_stamp = 0;
    for (Origin origin : *moments) {
      if (origin.time_ms > at_ms_) continue;
      if (effort >= kSearchEffort && origin.time_ms != last_ms) {
        reply.next_ms = origin.time_ms;
        break;
      }
      effort += EffortOf(origin);
      last_ms = origin.time_ms;
      const Result<std::optional<Item>> item = Probe(&origin);
      if (!item.ok()) return item.status();
      const uint64_t stamp = *item && !(*item)->is_folder ? (*item)->stamp : 0;
      if (std::exchange(last_stamp, stamp) == stamp && stamp != 0) reply.versions.pop_back();
      if (*item) reply.versions.push_back({origin, **item});
    }
    return reply;
  }

  Result<PastReply> ListOrRead() {
    const bool lists = query_.verb == PastQuery::Verb::kList;
    if (!(lists ? permit_.rights.children : permit_.rights.bytes)) return Forbidden(name_);
    const Result<std::unique_ptr<Tree>> tree = Open(query_.origin);
    if (!tree.ok()) return tree.status();
    if (*tree == nullptr) return Absent(name_);
    if (lists) {
      Result<ItemPage> page = (*tree)->List(query_.from);
      if (!page.ok()) return page.status();
      return PastReply{.page = *std::move(page)};
    }
    Result<ItemBytes> read = (*tree)->Read(query_.offset);
    if (!read.ok()) return read.status();
    return PastReply{.read = *std::move(read)};
  }

 private:
  Result<std::vector<Origin>> LiveMoments(int64_t at_ms) {
    if (live_ == nullptr) return std::vector<Origin>();
    if (name_.kind == Name::Kind::kFileSystem) return SnapshotsIn(*live_);
    if (name_.kind == Name::Kind::kBucket) {
      Result<BucketHistory> history = HistoryOfBucket(*live_, name_);
      if (!history.ok()) return history.status();
      keeps_versions_ = history->keeps_versions;
      return std::move(history->moments);
    }
    Result<CopyReply> reply = places_.running->Ask(
        {.verb = CopyQuery::Verb::kMoments, .group = permit_.live_group, .at_ms = at_ms});
    if (!reply.ok()) return reply.status();
    return std::move(reply->moments);
  }

  // A repository that cannot be read must not hide what the cluster itself still has.
  Result<std::vector<Origin>> SavedMoments(int64_t back_to_ms) {
    const Result<Backups*> backups = warning_.empty() ? places_.backups() : nullptr;
    if (backups.ok() && *backups == nullptr) return std::vector<Origin>();
    auto moments = backups.ok() ? (*backups)->Moments(name_, back_to_ms) : backups.status();
    if (moments.ok()) return moments;
    // The cause quotes the settings, which only root may see.
    const std::string why =
        "the backups cannot be read" +
        (permit_.root ? ": " + moments.status().message() : "; this command tells root why");
    if (live_ == nullptr) return Status(moments.status().code(), why);
    warning_ = why;
    return std::vector<Origin>();
  }

  Result<std::vector<Origin>> AllMoments(int64_t at_ms) {
    Result<std::vector<Origin>> moments = LiveMoments(at_ms);
    const Result<std::vector<Origin>> saved = moments.ok() ? SavedMoments(0) : moments;
    if (!saved.ok()) return saved;
    moments->insert(moments->end(), saved->begin(), saved->end());
    SortNewestFirst(&*moments);
    return moments;
  }

  // It leaves the repository alone if the running store knows that very time.
  Result<std::optional<Origin>> Choose() {
    Result<std::vector<Origin>> moments = LiveMoments(at_ms_);
    if (!moments.ok()) return moments.status();
    SortNewestFirst(&*moments);
    std::optional<Origin> live = NewestAt(*moments, at_ms_);
    const bool has_versions = live && live->kind == Origin::Kind::kVersions;
    if (has_versions) {
      live->time_ms = at_ms_;
      const Result<std::optional<Item>> item = FindIn(&*live);
      if (!item.ok()) return item.status();
      if (*item && !(*item)->is_folder) return live;
    } else if (live && live->time_ms == at_ms_) {
      return live;
    }
    const Result<std::vector<Origin>> backups = SavedMoments(at_ms_);
    if (!backups.ok()) return backups.status();
    std::optional<Origin> saved = NewestAt(*backups, at_ms_);
    if (saved && has_versions) {
      saved->kind = Origin::Kind::kVersions;
      saved->time_ms = at_ms_;
      return saved;
    }
    return saved && (!live || saved->time_ms > live->time_ms) ? saved : live;
  }

  Result<std::shared_ptr<Source>> OpenBackup(const Origin& origin) const {
    const Result<Backups*> backups = places_.backups();
    if (!backups.ok()) return backups.status();
    if (*backups == nullptr) return std::shared_ptr<Source>();
    return (*backups)->Open(origin, name_, permit_);
  }

  // Null: it lacks the store. The client may have made the origin up, so each kind of name takes only
  // the fields that are its own.
  Result<std::unique_ptr<Tree>> Open(const Origin& origin) const {
    TreeParts parts{name_, permit_, query_.user, live_, permit_.root ? nullptr : live_};
    const bool is_saved = origin.kind == Origin::Kind::kBackup;
    const bool has_versions = origin.kind == Origin::Kind::kVersions;
    Result<std::shared_ptr<Source>> saved = std::shared_ptr<Source>();
    if (is_saved || (has_versions && origin.backup != 0)) saved = OpenBackup(origin);
    if (!saved.ok()) return saved.status();
    if (is_saved) parts.then = *saved;
    if (parts.then == nullptr) return std::unique_ptr<Tree>();
    if (name_.kind == Name::Kind::kBucket) {
      return has_versions ? ObjectTree(parts, origin.time_ms, *saved)
                          : ObjectTree(parts, std::nullopt, nullptr);
    }
    if (name_.kind == Name::Kind::kFileSystem) {
      const bool is_snapshot = origin.kind == Origin::Kind::kSnapshot;
      return FileTree(std::move(parts), is_snapshot ? static_cast<uint64_t>(origin.number) : 0);
    }
    if (!is_saved && origin.number > 0) {
      parts.then = places_.running->Open(permit_.live_group);
      parts.then->Pin(origin.number);
    }
    if (name_.kind == Name::Kind::kStore) return KeyTree(std::move(parts));
    return name_.kind == Name::Kind::kVolume ? VolumeTree(std::move(parts))
                                             : NodeTree(std::move(parts));
  }

  // For a single object, it narrows the origin to the place that has it.
  Result<std::optional<Item>> FindIn(Origin* origin) const {
    const Result<std::unique_ptr<Tree>> tree = Open(*origin);
    if (!tree.ok()) return tree.status();
    if (*tree == nullptr) return std::optional<Item>();
    Result<std::optional<Item>> found = (*tree)->Find();
    if (!found.ok() || !*found) return found;
    Item& item = **found;
    if (!permit_.rights.bytes) item = {.is_folder = item.is_folder};
    if (!permit_.rights.children) item.is_folder = false;
    if (!item.has_bytes && !item.is_folder && item.mode == 0) return std::optional<Item>();
    item.name = name_.Last();
    if (!item.is_folder && (*tree)->found_in_fallback()) {
      origin->kind = Origin::Kind::kBackup;
      origin->time_ms = origin->backup_ms;
    }
    return found;
  }

  // For a search, a state counts as empty if it is closed to the user, or has gone meanwhile. Damage
  // in one backup must not hide the others.
  Result<std::optional<Item>> Probe(Origin* origin) const {
    Result<std::optional<Item>> item = FindIn(origin);
    const StatusCode code = item.status().code();
    if (code == StatusCode::kPermissionDenied || code == StatusCode::kNotFound ||
        code == StatusCode::kDataLoss)
      return std::optional<Item>();
    return item;
  }

  // Adds the first of these moments that has the name. False: it has given up before their end.
  Result<bool> AddNearest(std::vector<Origin> moments, std::vector<std::string>* nearest) const {
    size_t effort = 0;
    for (Origin& origin : moments) {
      if (effort >= kSearchEffort) return false;
      effort += EffortOf(origin);
      const Result<std::optional<Item>> item = Probe(&origin);
      if (!item.ok()) return item.status();
      if (!*item) continue;
      nearest->push_back(WithTime(origin));
      break;
    }
    return true;
  }

  Status Missing(const std::optional<Origin>& tried) {
    const Result<std::vector<Origin>> moments = AllMoments(query_.at_ms);
    if (!moments.ok()) return moments.status();
    const auto border = std::ranges::partition_point(
        *moments, [this](const Origin& each) { return each.time_ms > at_ms_; });
    std::vector<std::string> nearest;
    const Result<bool> all_before = AddNearest({border, moments->end()}, &nearest);
    const Result<bool> all_after =
        AddNearest({std::make_reverse_iterator(border), moments->rend()}, &nearest);
    if (!all_before.ok() || !all_after.ok())
      return all_before.ok() ? all_after.status() : all_before.status();
    const bool sees_only_below = !permit_.rights.bytes && name_.path != name_.Prefix();
    if (sees_only_below && nearest.empty()) return Forbidden(name_);
    std::string text = Quoted(name_.Text());
    if (tried) {
      text += " is not in " + OriginText(*tried);
      if (tried->time_ms != 0) text += ", as of " + TimeText(tried->time_ms);
    } else {
      text += " has no history, snapshot or backup";
      if (query_.at_ms != 0) text += " as old as " + TimeText(query_.at_ms);
    }
    if (!nearest.empty()) {
      text += "; the nearest with it: " + Join(nearest, " and ");
    } else if (places_.running != nullptr && permit_.groups.empty()) {
      text += "; the cluster has no " + Quoted(Name{name_.kind, name_.thing}.Text()) + " today";
    } else if (moments->empty()) {
      text += "; check the name, and see docs/using/past.md#how-far-back";
    } else {
      text +=
          *all_before && *all_after ? "; no state from " : "; no state nearby has it. Those from ";
      text += TimeText(moments->back().time_ms) + " to " + TimeText(moments->front().time_ms);
      text += *all_before && *all_after ? " has it, so list its folder with `cairn ls`"
                                        : " are searched by `cairn ls --versions`";
    }
    if (sees_only_below) text += "; you may read only what is below this name";
    return {StatusCode::kNotFound, warning_.empty() ? text : text + "; " + warning_};
  }

  const Places& places_;
  const PastQuery& query_;
  const Name& name_;
  const Permit& permit_;
  const int64_t at_ms_;
  const std::shared_ptr<Source> live_;
  bool keeps_versions_ = false;
  std::string warning_;
};

}  // namespace

Result<PastReply> AnswerQuery(const Places& places, const PastQuery& query, const Name& name,
                              const Permit& permit) {
  Inquiry inquiry(places, query, name, permit);
  switch (query.verb) {
    case PastQuery::Verb::kFind:
      return inquiry.Find();
    case PastQuery::Verb::kVersions:
      return inquiry.Versions();
    case PastQuery::Verb::kList:
    case PastQuery::Verb::kRead:
      return inquiry.ListOrRead();
  }
  return frontend::MalformedCall();
}

}  // namespace cairn::past
