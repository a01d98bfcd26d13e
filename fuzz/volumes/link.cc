// The target volume_link: any file that a program opens as its database.
#include "src/services/volumes/session/link.h"

#include "fuzz/target.h"
#include "src/base/check.h"

namespace cairn::volumes::link_target {

void ReadInput(std::string_view input) {
  const Result<LinkFile> link = ParseLink(input);
  if (!link.ok()) return;
  CHECK(IsLink(input));
  CHECK(!link->endpoints.empty() || (link->cacert.empty() && !link->insecure_skip_tls_verify));
  if (link->at) CHECK_EQ(*link->at, ParseMoment(FormatMoment(*link->at)).value());
  const Result<std::string> text = FormatLink(*link);
  if (text.ok()) CHECK(ParseLink(*text).value() == *link);
}

std::vector<std::string> Seeds() {
  return {"cairn-volume shop\nendpoints: http://localhost:2379,[::1]:1,unix://socket\n",
          "\xef\xbb\xbf# ours\r\ncairn-volume: 'a-1'\r\nendpoints = a:1 # one\r\ncert: \"c\"\r\n"
          "key: k\r\nuser: ann\r\npassword_file: p\r\ninsecure-skip-tls-verify: yes\r\n",
          "cairn-volume a\nendpoints: a:1\nat: 2027-01-05 10:00:30.25+01:00\nmax-stale: 1.5s\n"
          "timeout: 1m\ncache: 64MiB"};
}

const bool kAdded = fuzz::AddTarget("volume_link", {ReadInput, Seeds});

}  // namespace cairn::volumes::link_target
