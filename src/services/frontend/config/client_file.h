// The client file: where a cluster is, and how to log in to it (docs/operating/client-file.md).
//
// libcairn-sqlite.so reads it too, inside other people's programs. So it has a reader of its own for
// flat YAML, instead of yaml-cpp.
#pragma once

#include <absl/functional/function_ref.h>

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/file.h"

namespace cairn::config {

inline constexpr char kClientFileVariable[] = "CAIRN_CLIENT_FILE";
inline constexpr char kMachineClientFile[] = "/etc/cairn/client.yml";

// The keys of the file are the fields' names, with hyphens. A file with a login has endpoints.
struct ClientFile {
  std::string path;         // empty: there is no file
  bool from_login = false;  // its first line says so; that is no key
  std::vector<membership::Url> endpoints, other_sites;
  std::string cacert, cert, key, user, password_file, s3_endpoint, access_key_file;
};

// The value of an environment variable; empty if it is not set.
using VariableOf = absl::FunctionRef<std::string(const char* name)>;

bool IsFromLogin(std::string_view text);

// Where `cairn login` writes. Empty if the user has no home.
std::string OwnClientFile(VariableOf variable);

// Reads the file that is `named`, or else that of kClientFileVariable, or else the first that exists
// of the user's and the machine's. Relative paths in it begin at its folder. InvalidArgument names the
// file and the line, and says what to change.
Result<ClientFile> LoadClientFile(env::FileSystem& files, const std::string& named,
                                  VariableOf variable);

// Says what to do if this process may not read the file's key or password.
Status CheckLoginIsReadable(env::FileSystem& files, const ClientFile& file);

std::string FormatClientFile(const ClientFile& file);

// Adds a missing scheme, and the usual port.
Result<membership::Url> ParseClientUrl(std::string text, bool tls);

}  // namespace cairn::config
