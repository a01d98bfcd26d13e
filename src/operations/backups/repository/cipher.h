// Cipher: seals what goes into a repository. It compresses the bytes, and then encrypts them or adds
// a checksum. Sealed bytes open only at their place in their file. Any thread may use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace cairn::backup {

inline constexpr size_t kKeyBytes = 32;

// Nobody can guess these.
std::string RandomBytes(size_t count);
uint64_t RandomNumber();

class Cipher {
 public:
  // Without a key, it does not encrypt. Of several, each with kKeyBytes, the first one seals, and
  // all open.
  explicit Cipher(std::string keys = {}) : keys_(std::move(keys)) {}
  // Takes a tenth of a second, on purpose.
  static Cipher OfPassphrase(std::string_view passphrase, std::string_view salt);

  // Appends to `file`, which has all earlier bytes of the file `name`.
  void Seal(std::string_view name, std::string_view plain, std::string* file) const;
  // Nothing: the bytes are damaged or misplaced, or the key is wrong.
  std::optional<std::string> Open(std::string_view name, uint64_t offset,
                                  std::string_view sealed) const;

 private:
  std::string keys_;
};

}  // namespace cairn::backup
