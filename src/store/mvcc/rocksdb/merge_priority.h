// The priority of merges. One that nobody waits for yields to the loop.
//
// A thread may lower its priority, but never raise it again. So each merge runs on a new thread,
// for which one of RocksDB's own waits. Those still limit how many merges run at once.
#pragma once

#include <rocksdb/env.h>

#include <memory>

namespace cairn::mvcc {

// `env`, but with a new thread for each merge.
std::unique_ptr<rocksdb::Env> WithThreadForEachMerge(std::unique_ptr<rocksdb::Env> env);

// On the thread of a merge, for the rest of it.
void YieldToLoop();

}  // namespace cairn::mvcc
