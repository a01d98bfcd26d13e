#include "src/services/frontend/new_member.h"

namespace cairn::frontend {

FlagGroup MemberFlags() {
  return {"",
          {{"data-dir", "DIR", "its data directory, which must be empty; default: NAME.etcd"},
           {"wal-dir", "DIR", "the directory of its log, if the member uses this flag"},
           {"name", "NAME", "its name", "default"},
           {"initial-cluster", "NAME=URL,...", "all members; default: this one alone"},
           {"initial-advertise-peer-urls", "URLS", "its peer URLs", "http://localhost:2380"},
           {"initial-cluster-token", "TOKEN", "the same for all members", "etcd-cluster"}},
          "The new member",
          /*lenient=*/true};
}

std::vector<std::string> MemberWords(const Invocation& call) {
  std::vector<std::string> words;
  for (const Flag& flag : MemberFlags().flags) {
    if (call.Has(flag.names))
      words.push_back(Invocation::Given{flag.names, call.Get(flag.names)}.Word());
  }
  return words;
}

}  // namespace cairn::frontend
