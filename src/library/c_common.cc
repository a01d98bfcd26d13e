#include "src/library/c_common.h"

#include <memory>
#include <utility>

namespace cairn::library {

cairn_outcome Report(cairn_outcome outcome, std::string bytes, cairn_buffer* out) {
  if (out != nullptr) out->bytes = std::move(bytes);
  return outcome;
}

cairn_outcome CheckStruct(const void* options, size_t size, size_t known, cairn_buffer* out) {
  if (size < known) return Report(CAIRN_INVALID, "set struct_size to the size of the options", out);
  if (ViewOf(options, size).find_first_not_of('\0', known) != std::string_view::npos) {
    return Report(CAIRN_INVALID, "these options need a later version of the library", out);
  }
  return CAIRN_OK;
}

}  // namespace cairn::library

uint32_t cairn_raft_version() noexcept { return CAIRN_RAFT_VERSION; }

cairn_buffer* cairn_buffer_new() noexcept { return std::make_unique<cairn_buffer>().release(); }

void cairn_buffer_free(cairn_buffer* buffer) noexcept { delete buffer; }

void cairn_buffer_append(cairn_buffer* buffer, const void* data, size_t size) noexcept {
  buffer->bytes += cairn::library::ViewOf(data, size);
}

const char* cairn_buffer_data(const cairn_buffer* buffer) noexcept { return buffer->bytes.c_str(); }

size_t cairn_buffer_size(const cairn_buffer* buffer) noexcept { return buffer->bytes.size(); }
