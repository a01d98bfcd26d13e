// A program of the release d9d8fd8 that fills the replica's options. It compiles with that release,
// and must compile and run with every later one. Never change it.
#include "src/base/check.h"
#include "src/replica/replica.h"

int main() {
  cairn::replica::Settings settings{.leader_leases = true, .least_cut_entries = 3};
  settings.refusal = [](const cairn::Status&) { return cairn::OkStatus(); };
  const cairn::replica::Options options{settings};
  CHECK(options.leader_leases && options.least_cut_entries == 3);
  CHECK(options.refusal({cairn::StatusCode::kAborted, "no"}).ok());
  return 0;
}
