#include "sim/sites/history.h"

#include <map>

namespace cairn::sim::sites {
namespace {

enum class Effect : uint8_t { kNone, kPossible, kCertain };

Effect EffectIn(const Era& last, const Write& write, env::Time asked) {
  bool certain = write.acknowledged < asked;
  for (const Era* era = &last; era != nullptr; era = era->parent) {
    if (write.era == era) return certain ? Effect::kCertain : Effect::kPossible;
    if (write.era == nullptr && write.site == era->site) return Effect::kPossible;
    if (write.sent > era->may_have_until) break;
    certain = certain && write.acknowledged < era->has_until;
  }
  return Effect::kNone;
}

std::string Described(const Write& write) {
  const auto ms = [](env::Time time) {
    return std::to_string(time.since_start / env::milliseconds(1)) + " ms";
  };
  return write.key() + " (sent to site " + std::string(1, static_cast<char>('A' + write.site)) +
         " at " + ms(write.sent) +
         (write.era != nullptr ? ", acknowledged at " + ms(write.acknowledged) : "") + ")";
}

}  // namespace

bool Era::Continues(const Era& earlier) const {
  return this == &earlier || (origin == Origin::kRecovered && parent->Continues(earlier));
}

const char* NameOf(Store store) {
  constexpr const char* kNames[] = {"the default store", "the named store", "the bucket"};
  return kNames[static_cast<size_t>(store)];
}

Write& History::Send(Store store, size_t site, env::Time now) {
  return writes_.emplace_back(
      Write{.number = writes_.size(), .store = store, .site = site, .sent = now});
}

std::optional<std::string> History::Check(const Era& era, Store store,
                                          const std::set<std::string>& keys,
                                          env::Time asked) const {
  std::set<std::string> unknown = keys;
  std::map<const Era*, const Write*> first_lost;
  for (const Write& put : writes_) {
    if (put.store != store || put.removes) continue;
    const Effect stored = EffectIn(era, put, asked);
    const Effect removed =
        put.removal != nullptr ? EffectIn(era, *put.removal, asked) : Effect::kNone;
    if (unknown.erase(put.key()) == 0) {
      if (removed != Effect::kNone) continue;
      if (stored == Effect::kCertain) return "it lacks " + Described(put);
      if (put.era != nullptr) first_lost.emplace(put.era, &put);
      continue;
    }
    if (stored == Effect::kNone) return "it has the foreign " + Described(put);
    if (removed == Effect::kCertain) return "it has the removed " + Described(put);
    // A backup is the store's state at one moment.
    const auto lost = first_lost.find(put.era);
    if (put.era != &era && lost != first_lost.end() && lost->second->acknowledged < put.sent)
      return "it has " + Described(put) + " without the earlier " + Described(*lost->second);
  }
  if (!unknown.empty()) return "nobody has written its " + *unknown.begin();
  return std::nullopt;
}

bool History::MayLackBytes(const Era& era, const Write& put) {
  if (put.era == &era || era.parent == nullptr) return false;
  return era.lacks_bytes || MayLackBytes(*era.parent, put);
}

}  // namespace cairn::sim::sites
