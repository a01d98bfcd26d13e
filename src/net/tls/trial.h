// Tries the files of a network without opening it, to learn whether the next start would work. A
// running network keeps its earlier files and its open connections, so it shows no such fault.
//
// All calls block, and change no file. Their errors are InvalidArgument, and name the flag.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/env/network.h"
#include "src/net/tls/settings.h"

namespace cairn::tls {

// Fails where Wrap would.
Status TryFiles(env::FileSystem& files, const Settings& settings);

// Judges a member's certificates as a peer with the same settings would, both when the member dials
// and when it is dialled. Dates do not count here: see expiry.h.
class OwnChain {
 public:
  // `addresses` are those at which the peers dial this member.
  Status Try(env::FileSystem& files, const Settings& settings,
             std::span<const env::Address> addresses);

 private:
  // The last verdict, and all that it rests on. The system's authorities take long to read.
  std::vector<std::string> judged_;
  Status verdict_;
};

}  // namespace cairn::tls
