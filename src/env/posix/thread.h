// Starts the threads of workers and side loops.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace cairn::env::posix {

// The thread gets no signals, because the main loop handles them.
template <class Main>
std::thread StartThread(std::string_view name, Main main) {
  // A new thread inherits the signal mask of its creator.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread thread(std::move(main));
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_setname_np(thread.native_handle(), std::string(name.substr(0, 15)).c_str());
  return thread;
}

}  // namespace cairn::env::posix
