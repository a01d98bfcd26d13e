// FlushedValues: copies the newest values of a flushed window into the ValueCache, in slices.
// Otherwise the next read of each would go to the files.
//
// The window's versions point to their KeyStates, so the table keeps these until it is done.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <memory>

#include "src/env/executor.h"
#include "src/mvcc/reader.h"
#include "src/mvcc/window.h"

namespace cairn::mvcc {

class FlushedValues {
 public:
  // `view` and its parts outlive this object.
  FlushedValues(env::Executor& executor, const ReadView& view) : executor_(executor), view_(view) {}
  ~FlushedValues() { executor_.Cancel(timer_); }

  // Call it in the step that drops the window. The rest of an earlier window is given up.
  void Take(std::unique_ptr<Window> window);

 private:
  void CopySome();

  env::Executor& executor_;
  const ReadView& view_;
  std::unique_ptr<Window> window_;
  size_t next_ = 0;
  env::TimerId timer_;
};

}  // namespace cairn::mvcc
