#include "sim/disks/keeper.h"

#include <fmt/format.h>

#include <utility>

namespace cairn::sim::fleet {
namespace {

constexpr size_t kMostKept = 14;

}  // namespace

Keeper::Keeper(env::sim::Process& process, const RunOptions& options, Violations& violations)
    : process_(process), options_(options), violations_(violations), caller_(process) {
  Next();
}

void Keeper::ReadAll() {
  unread_ = kept_.size();
  idle_ = false;
  Next();
}

void Keeper::Next() {
  Random& random = process_.random();
  idle_ = !working_ && unread_ == 0;
  if (idle_) return;
  // Few reads, so that most damage is left for the scrub.
  if (unread_ > 0 || (!kept_.empty() && random.Chance(0.1))) {
    const Object& object = kept_[unread_ > 0 ? unread_ - 1 : random.Below(kept_.size())];
    return Call("GET", object, [this, &object](const s3::ClientAnswer& answer) {
      if (answer.status == 404 || (answer.status == 200 && answer.body != object.bytes)) {
        violations_.Report("objects", object.key + " is gone, or has other bytes");
      }
      if (answer.status == 200 && unread_ > 0) --unread_;
    });
  }
  if (random.Below(kMostKept) < kept_.size() && random.Chance(0.7)) {
    std::swap(kept_[random.Below(kept_.size())], kept_.back());
    const Object object = std::move(kept_.back());
    kept_.pop_back();
    return Call("DELETE", object, [](const s3::ClientAnswer&) {});
  }
  Object object{fmt::format("{}-{}", process_.host().name(), ++puts_),
                std::string(random.Between(1100, 20'000), '\0')};
  random.Fill(object.bytes);
  Call("PUT", object, [this, object](const s3::ClientAnswer& answer) {
    if (answer.status == 200) kept_.push_back(object);
  });
}

void Keeper::Call(const char* method, const Object& object, bucket::Caller::Answered answered) {
  Random& random = process_.random();
  s3::ClientRequest request;
  request.method = method;
  request.path = fmt::format("/{}/{}", bucket::kBucket, object.key);
  const std::string_view body = request.method == "PUT" ? object.bytes : std::string_view();
  const bucket::Caller::Manner manner{.member = random.Below(options_.members),
                                      .timeout = options_.request_timeout};
  const env::Duration pause = working_ ? env::sim::Upto(random, env::milliseconds(300))
                                       : env::Duration(env::milliseconds(10));
  caller_.Call(std::move(request), body, manner,
               [this, pause, then = std::move(answered)](const s3::ClientAnswer& answer) {
                 then(answer);
                 process_.Schedule(process_.Now() + pause, [this] { Next(); });
               });
}

}  // namespace cairn::sim::fleet
