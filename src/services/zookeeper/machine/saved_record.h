// How `cairn backup` saves the system records of ZooKeeper's store (member::StoreKind::save).
#pragma once

#include <string>
#include <string_view>

namespace cairn::zookeeper {

// Clients may have seen more than the backup has. So the restored tree has no servers, accepts no
// old session, and goes on with far higher zxids.
std::string SavedRecord(std::string_view name, std::string_view value);

}  // namespace cairn::zookeeper
