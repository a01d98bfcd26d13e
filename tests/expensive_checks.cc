// Linked into every test program: switches the expensive checks on before main runs.
#include "src/base/check.h"

namespace {

[[maybe_unused]] const bool kSwitchedOn = (cairn::base::expensive_checks = true);

}  // namespace
