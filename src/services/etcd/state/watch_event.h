// The bytes of mvccpb.Event (proto/etcd/kv.proto), encoded by hand. Each change is encoded once for
// all watches that want it.
#pragma once

#include <string>

#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_pass.h"

namespace cairn::etcd {

// Appends the whole message, without the previous version.
void AppendEvent(const mvcc::Change& change, std::string* to);
// Appends the field prev_kv to such a message, for watches that want the previous version.
void AppendPrevious(const mvcc::KeyValue& previous, std::string* to);

inline constexpr mvcc::EventFormat kWatchEvents{AppendEvent, AppendPrevious};

}  // namespace cairn::etcd
