// Workers and gateways on data nodes have no master key. Their member adds an extent's key to the
// answer that creates or locates it, so they get no key for bytes that they may not use.
#pragma once

namespace cairn::objects {

class DataNode;
class Session;

// Call it after ServeStore. `session` is the member's, or null. It must exist in each turn in which
// `node` does.
void ServeExtentKeys(DataNode& node, Session* session);

}  // namespace cairn::objects
