#include "src/services/mount/fuse/libfuse.h"

#include <dlfcn.h>

#include <string>

namespace cairn::mount {

Result<Libfuse> LoadLibfuse() {
  void* library = ::dlopen("libfuse3.so.3", RTLD_NOW);
  std::string error = library == nullptr ? ::dlerror() : "";
  // Version 3.17 has changed the name, but nothing that is used here.
  if (library == nullptr) library = ::dlopen("libfuse3.so.4", RTLD_NOW);
  Libfuse libfuse;
  if (library != nullptr) {
    error.clear();
    const auto find = [&]<class Function>(const char* name, Function& function) {
      function = reinterpret_cast<Function>(::dlsym(library, name));
      if (function == nullptr) error = std::string(name) + " is missing";
    };
#define CAIRN_FIND(name) find("fuse_" #name, libfuse.name);
    CAIRN_LIBFUSE_FUNCTIONS(CAIRN_FIND)
    CAIRN_FIND(session_new)
#undef CAIRN_FIND
  }
  if (error.empty()) return libfuse;
  return Status(StatusCode::kFailedPrecondition,
                "a mount needs libfuse 3; install the package fuse3 (" + error + ")");
}

}  // namespace cairn::mount
