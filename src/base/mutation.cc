#include "src/base/mutation.h"

#ifdef CAIRN_MUTATIONS

#include <cstdio>
#include <cstdlib>

#include "src/base/mutation_list.h"

namespace cairn::base {
namespace {

std::string_view FromEnvironment() {
  const char* name = std::getenv("CAIRN_MUTATION");
  if (name == nullptr || *name == '\0') return {};
  for (const MutationInfo& mutation : kMutations) {
    if (mutation.name == name) return name;
  }
  std::fprintf(stderr, "CAIRN_MUTATION=%s: no such mutation, unless a service has it\n", name);
  return name;
}

}  // namespace

std::string_view active_mutation = FromEnvironment();

}  // namespace cairn::base

#endif  // CAIRN_MUTATIONS
