#include "src/services/mount/cleaner/cleaner.h"

#include <utility>

namespace cairn::mount {

Cleaner::Cleaner(CleanerParts parts, std::string urls)
    : parts_(std::move(parts)),
      urls_(std::move(urls)),
      announce_(
          runner_, "announce the mount port", "", [this](background::Job&) { return Announce(); },
          [this] { return parts_.own.serves() && parts_.replica.leader() != kNobody; }) {
  runner_.ReportTo(parts_.host.board());
}

env::Routine<Status> Cleaner::Announce() {
  const auto known = parts_.machine.gateways().find(parts_.self.value);
  if (known != parts_.machine.gateways().end() && known->second == urls_) co_return OkStatus();
  const cmd::Announce announce{parts_.self.value, urls_};
  co_return co_await parts_.Propose(announce);
}

}  // namespace cairn::mount
