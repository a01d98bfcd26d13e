// The end of a store that was opened only to make its files.
#pragma once

#include <memory>

#include "src/env/routine.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd::restore {

// Makes all that the store has applied durable, and destroys it.
inline env::Routine<Status> FlushAndClose(env::Executor& executor,
                                          std::unique_ptr<mvcc::Store> store) {
  const env::Future<Status> ended;
  store->observers().flush.Add(&ended, [&flushed = *store, end = ended.Setter()](const Status& s) {
    if (!s.ok() || flushed.durable() == flushed.applied()) end(s);
  });
  store->Flush();
  const Status outcome = co_await ended;
  co_await env::NextTurn(executor);  // the store must not be destroyed within its own observer
  store.reset();
  co_return outcome;
}

}  // namespace cairn::etcd::restore
