// FlushedValues: copies the newest values of a flushed window into the ValueCache, in slices.
// Otherwise the next read of each would go to the files.
//
// The window's versions point to their KeyStates, so the table keeps these until it is done.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "src/env/timer.h"
#include "src/store/mvcc/memory/window.h"
#include "src/store/mvcc/reader.h"

namespace cairn::mvcc {

class FlushedValues {
 public:
  // `view` and its parts outlive this object. It takes the first `windows` that it is offered.
  FlushedValues(env::Executor& executor, const ReadView& view, size_t windows)
      : executor_(executor), view_(view), windows_left_(windows) {}

  void KeepAll() { windows_left_ = SIZE_MAX; }
  // Call it in the step that drops the window. If it takes the window, it gives up the rest of an
  // earlier one.
  void Offer(std::unique_ptr<Window>& window);

 private:
  void CopySome();

  env::Executor& executor_;
  const ReadView& view_;
  size_t windows_left_;
  std::unique_ptr<Window> window_;
  size_t next_ = 0;
  env::Timer timer_{executor_};
};

}  // namespace cairn::mvcc
