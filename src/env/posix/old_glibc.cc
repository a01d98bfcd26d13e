// Debian 12's archives call three functions that glibc 2.34 lacks: libgcc calls _dl_find_object,
// libstdc++ arc4random, and Expat and libxcrypt arc4random_buf. The portable binary and SQLite's
// library link these in their place, so that they load with 2.34. No other module sees them.
//
// They never ask a newer glibc for its own versions. So tests run the same code as old systems.
#include <dlfcn.h>
#include <link.h>
#include <sys/random.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <span>

namespace cairn::env::posix {

// Each has a name of its own, and the symbol of glibc's function. So no header has to agree with it.
[[gnu::visibility("hidden")]] void FillRandomly(void* to, size_t size) __asm__("arc4random_buf");
[[gnu::visibility("hidden")]] uint32_t RandomWord() __asm__("arc4random");

// Like glibc's, it asks the kernel each time. So a forked child never repeats its parent's bytes.
void FillRandomly(void* to, size_t size) {
  for (size_t done = 0; done < size;) {
    const ssize_t n = ::getrandom(static_cast<char*>(to) + done, size - done, 0);
    if (n < 0 && errno == EINTR) continue;
    // The caller cannot be told, and must not go on with bytes that others can guess.
    if (n <= 0) {
      std::perror("cairn: getrandom");
      std::abort();
    }
    done += static_cast<size_t>(n);
  }
}

uint32_t RandomWord() {
  uint32_t word = 0;
  FillRandomly(&word, sizeof word);
  return word;
}

// Where the headers lack it, libgcc does not call it either.
#ifdef DLFO_EH_SEGMENT_TYPE
static_assert(!DLFO_STRUCT_HAS_EH_DBASE, "on this processor, the unwinder reads one more field");

[[gnu::visibility("hidden")]] int FindObject(void* address,
                                             dl_find_object* found) __asm__("_dl_find_object");

// The unwinder asks for the tables of the module that has `address`, and reads no other field. This
// takes the loader's lock, as libgcc itself does on older systems. Exceptions are rare here.
int FindObject(void* address, dl_find_object* found) {
  struct Search {
    uintptr_t address;
    uintptr_t tables;
  } search{reinterpret_cast<uintptr_t>(address), 0};
  const auto has_address = [](dl_phdr_info* module, size_t, void* argument) -> int {
    auto& wanted = *static_cast<Search*>(argument);
    bool has = false;
    wanted.tables = 0;
    for (const auto& segment : std::span(module->dlpi_phdr, module->dlpi_phnum)) {
      const uintptr_t begin = module->dlpi_addr + segment.p_vaddr;
      if (segment.p_type == PT_LOAD && wanted.address - begin < segment.p_memsz) has = true;
      if (segment.p_type == DLFO_EH_SEGMENT_TYPE) wanted.tables = begin;
    }
    return has ? 1 : 0;
  };
  if (::dl_iterate_phdr(has_address, &search) == 0) return -1;
  *found = {};
  found->dlfo_eh_frame = reinterpret_cast<void*>(search.tables);
  return 0;
}
#endif

}  // namespace cairn::env::posix
