#include "src/operations/trust/endings.h"

#include <algorithm>
#include <utility>

#include "src/cluster/monitor/certificates.h"
#include "src/cluster/monitor/words.h"

namespace cairn::pki {
namespace {

// Nobody knows whether a program still needs an expired certificate, so its note ends by itself.
constexpr int64_t kToldAfterEndSeconds = 86'400;
// A shorter notice could pass between two scrapes of the metrics.
constexpr int64_t kLeastNoticeSeconds = 60;

struct Ending {
  const std::string* key;
  const std::string* name;
  int64_t until;
  bool of_user;
};

std::vector<Ending> EndingsIn(const trust::Record& record, int64_t now) {
  std::vector<Ending> all;
  for (const auto& [key, each] : record.certificates) {
    if (!each.revoked) all.push_back({&key, &each.user, each.until, true});
  }
  for (const auto& [key, each] : record.hand_made)
    all.push_back({&key, &each.common_name, each.until, false});
  std::erase_if(all, [now](const Ending& one) { return one.until + kToldAfterEndSeconds <= now; });
  // The status shows only the first few, and those that have expired must not hide the others.
  std::ranges::stable_sort(
      all, {}, [now](const Ending& one) { return std::pair(one.until < now, one.until); });
  return all;
}

monitor::Evidence NoteOn(const Ending& ending, int64_t now) {
  const std::string id = CertificateId(*ending.key);
  const std::string subject =
      "certificate " + id + " of " + (ending.of_user ? "the user " : "") + *ending.name;
  const bool ended = ending.until < now;
  return {.promise = monitor::Promise::kUserCertificates,
          .state = cairnpb::Promise::AT_RISK,
          .subject = "the " + subject,
          .text = "The " + subject +
                  (ended ? " expired " + monitor::Ago(ending.until * 1000, now * 1000)
                         : " expires in " + monitor::Span(ending.until - now)) +
                  ".",
          .code = ended ? "certificate_expired" : "certificate_expiring",
          .advice = std::string(ending.of_user
                                    ? "Renew it where it is used, with `cairn login` or `cairn "
                                      "cert create`."
                                    : "Sign it again, and run `cairn cert record FILE`.") +
                    " If it was replaced, or nobody needs it:",
          .command = "cairn cert rm " + id};
}

}  // namespace

std::vector<monitor::Evidence> Endings::Judge(const trust::Record& record, int64_t now,
                                              int64_t usual_lifetime) {
  const std::vector<Ending> all = EndingsIn(record, now);
  std::vector<monitor::Evidence> found;
  std::map<std::string, Life> lives;
  for (const Ending& ending : all) {
    Life life{ending.until, std::nullopt};
    if (lives_) {
      const auto known = lives_->find(*ending.key);
      const bool same = known != lives_->end() && known->second.until == ending.until;
      life.seconds = same ? known->second.seconds : ending.until - now;
    }
    lives.emplace(*ending.key, life);
    const int64_t notice = monitor::NoticeMs(life.seconds.value_or(usual_lifetime) * 1000) / 1000;
    if (ending.until - now <= std::max(notice, kLeastNoticeSeconds))
      found.push_back(NoteOn(ending, now));
  }
  lives_ = std::move(lives);
  if (!found.empty()) return found;
  found.push_back(
      {.promise = monitor::Promise::kUserCertificates,
       .text = all.empty() ? "The cluster has recorded none."
                           : "The first ends in " + monitor::Span(all.front().until - now) + "."});
  return found;
}

}  // namespace cairn::pki
