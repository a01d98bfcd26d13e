#include "src/replication/replica/membership/logged_confs.h"

#include <algorithm>
#include <utility>

#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {

void LoggedConfs::Add(const raft::Entry& entry) {
  const auto conf = raft::conf_change::Decode(entry.data);
  CHECK(conf.ok(), "the core looked at it when it came in");
  const SharedBytes& context = conf->context;
  const bool tagged = context.size() >= kCommandTagBytes;
  confs_.push_back(
      {entry.index, conf->conf,
       tagged ? context.Slice(kCommandTagBytes, context.size() - kCommandTagBytes) : SharedBytes(),
       conf->changes.empty()});
}

void LoggedConfs::Follow(const raft::Persist& write) {
  if (write.reset) confs_.clear();
  if (!write.entries.empty()) {
    std::erase_if(confs_, [&](const UnappliedConf& conf) {
      return conf.index >= write.entries.front().index;
    });
  }
  for (const raft::Entry& entry : write.entries) {
    if (entry.type == raft::EntryType::kConfChange) Add(entry);
  }
}

void LoggedConfs::Applied(LogIndex index) {
  std::erase_if(confs_, [&](const UnappliedConf& conf) { return conf.index <= index; });
}

}  // namespace cairn::replica
