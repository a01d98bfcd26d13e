// The writes of the SASL user "super", who matches every ACL entry of the scheme sasl.
//
// The state machine has no such rule, and a new one would make members of two releases disagree.
// So this member lends the user the ids that the ACLs in question name.
#pragma once

#include <string>
#include <string_view>

#include "src/services/zookeeper/tree/caller.h"
#include "src/services/zookeeper/tree/reader.h"

namespace cairn::zookeeper {

// Adds those ids for one request to *caller, and returns the frame to propose. In that frame the
// scheme "auth" is already replaced by the caller's own ids, so the lent ones gain nothing.
std::string LendSaslIds(std::string_view request, Reader& reader, Caller* caller);

}  // namespace cairn::zookeeper
