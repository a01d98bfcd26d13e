// The list X.admitted beside a file X of trusted authorities. If it exists, those who connect must be
// on it, so a stolen key of the authority admits nobody. It has the form of the lists in key_lists.h.
//
// An entry covers a key together with a common name. Otherwise the thief could sign the name "root" for
// some humble key that is on the list.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "src/env/file.h"
#include "src/env/network.h"
#include "src/net/tls/key_lists.h"

namespace cairn::tls {

inline std::string AdmittedPath(const std::string& ca_file) { return ca_file + ".admitted"; }

// An entry of the list: the SHA-256 of a KeyId, followed by the name.
std::string HolderId(const std::string& key, std::string_view common_name);
std::string HolderIdOf(const X509* certificate);
// Of the other side of a connected stream. Empty if that has shown no certificate.
std::string PeerHolderId(const env::Stream& stream);

// Several loops may use it at once.
class AdmittedHolders {
 public:
  AdmittedHolders(env::FileSystem& files, const std::string& ca_file)
      : files_(files), path_(AdmittedPath(ca_file)) {}

  // After an error, the earlier list stays in use.
  Status Reload();
  // Reloads before it refuses, so that a new entry counts at once.
  bool Admits(const X509* certificate);
  // Rises whenever a reload may have shut somebody out.
  uint64_t cuts() const;

 private:
  bool Has(const std::string& holder) const;

  env::FileSystem& files_;
  const std::string path_;
  mutable std::mutex mutex_;       // guards the rest
  std::string text_;               // of `holders_`
  std::optional<KeyIds> holders_;  // nothing: there is no list
  uint64_t cuts_ = 0;
};

}  // namespace cairn::tls
