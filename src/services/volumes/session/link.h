// A link: the short text file that a program opens in place of its database. It says which volume
// that is, and how to reach it.
//
//     cairn-volume shop
//     endpoints: http://10.0.0.1:2379,http://10.0.0.2:2379
//     user: shop
//     password-file: shop.db.password
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/time.h"
#include "src/services/frontend/config/client_file.h"

namespace cairn::volumes {

inline constexpr size_t kMaxLinkBytes = 64 << 10;
// Begins a line of a link. It is a comment, because libraries of 0.5.0 refuse unknown settings.
inline constexpr std::string_view kWrittenAs = "# written-as:";

// The keys of the file are the fields' names, with hyphens.
struct LinkFile {
  std::string volume;
  std::vector<membership::Url> endpoints;  // empty: see WithClientFile
  // Relative paths begin at the link's folder.
  std::string cacert;
  std::string cert;
  std::string key;
  bool insecure_skip_tls_verify = false;
  std::string user;
  std::string password_file;  // its first line is the password
  std::optional<int64_t> at;  // nanoseconds since 1970: the volume as it was then, read-only
  env::Duration max_stale{0};
  env::Duration timeout = env::seconds(30);
  int64_t cache = 32 << 20;  // bytes
  // A program that may not write the link file only reads the volume. The line has no value.
  bool obey_permissions = false;
  // A lone statement may build on commits that are not durable yet. The line has no value.
  bool share_syncs = false;
  std::string written_as;  // its own path at that time, which reveals a copy; may be empty

  friend bool operator==(const LinkFile&, const LinkFile&) = default;
};

// Whether a file with these first bytes is meant as a link, even a wrong one.
bool IsLink(std::string_view text);
// Takes the file as editors save it. InvalidArgument: the message says what to change.
Result<LinkFile> ParseLink(std::string_view text);
// Leaves out what has its default. InvalidArgument: a value would not be read back as it is.
Result<std::string> FormatLink(const LinkFile& link);
// Completes a link without endpoints. It gets the file's login only if it has none of its own. A link
// may come from a stranger, so the program's environment chooses the file, and the link cannot.
Result<LinkFile> WithClientFile(LinkFile link, const config::ClientFile& file);

// A file beside a link. It records that the name is a volume's, also after the link is gone.
inline std::string MarkerOf(const std::string& link_path) { return link_path + "-cairn"; }
inline constexpr std::string_view kMarkerText =
    "The name before \"-cairn\" belongs to a volume of Cairn. While this file exists,\n"
    "libcairn-sqlite.so opens no local database under that name.\n";

// A link may come from a stranger, so it must not send just any file to just any host. It may use
// its own password file, unless that is a symbolic link.
inline std::string OwnPasswordFile(const std::string& link_path) { return link_path + ".password"; }
// Any other file must consent: after the password, it names the volume and all endpoints as a link
// does. PermissionDenied: the message says what to add.
Status CheckConsent(std::string_view password_file_text, const LinkFile& link);
// Or the program's environment, which no stranger writes, lists all endpoints in this variable.
inline constexpr char kEndpointsVariable[] = "ETCDCTL_ENDPOINTS";
bool ListsAllEndpoints(std::string_view list, const LinkFile& link);

// "2027-01-05T09:00Z", also with seconds, their fractions, a blank for the T, or an offset such as
// +01:00. Gives nanoseconds since 1970. A time without a zone is refused, with advice.
Result<int64_t> ParseMoment(std::string_view text);
std::string FormatMoment(int64_t unix_nanos);

}  // namespace cairn::volumes
