// The target client_file: the YAML that commands and link files read.
#include "src/services/frontend/config/client_file.h"

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/check.h"

namespace cairn::config::client_file_target {

void ReadInput(std::string_view input) {
  fuzz::Machine machine;
  machine.WriteFile("/client.yml", input);
  const Result<ClientFile> file = LoadClientFile(machine.env().files, "/client.yml",
                                                 [](const char*) { return std::string("/home"); });
  if (!file.ok()) return;
  CHECK(!file->endpoints.empty() || (file->cert.empty() && file->user.empty()));
  CHECK(file->cert.empty() == file->key.empty());
}

std::vector<std::string> Seeds() {
  return {
      "---\nendpoints:\n  - a:1 # one\n  - \"[::1]\"\ncacert: >-\n  ~/ca.pem\nuser: 'it''s'\n",
      "{\"endpoints\": [\"https://a\", \"b:2\"], \"cert\": \"\\u0063\", \"key\": \"\\/k\"}",
      "\xef\xbb\xbf%YAML 1.2\r\nEndpoints = a, b\r\nendpoints_file: list\r\ns3-endpoint: ~\r\n"};
}

const bool kAdded = fuzz::AddTarget("client_file", {ReadInput, Seeds});

}  // namespace cairn::config::client_file_target
