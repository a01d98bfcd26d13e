// Endings: the evidence that no certificate which the cluster has recorded is about to end. The
// machines watch their own.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/monitor/promises.h"
#include "src/cluster/trust/record.h"

namespace cairn::pki {

// As `cairn cert` shows it.
inline std::string CertificateId(const std::string& key) { return key.substr(0, 16); }

class Endings {
 public:
  // Call this regularly, once the record is up to date. Times are in seconds. Those that end first
  // come first.
  std::vector<monitor::Evidence> Judge(const trust::Record& record, int64_t now,
                                       int64_t usual_lifetime);

 private:
  // The record has only the end of a certificate. So its lifetime counts from when that end has
  // appeared here, and is the usual one if it was there from the beginning.
  struct Life {
    int64_t until;
    std::optional<int64_t> seconds;
  };
  std::optional<std::map<std::string, Life>> lives_;  // by key; nothing before the first call
};

}  // namespace cairn::pki
