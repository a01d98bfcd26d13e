// The program that `./x fuzz` runs.
//
//     cairn-fuzz                                  lists the targets
//     cairn-fuzz --target=NAME --seeds=FOLDER     writes the seeds of a target
//     cairn-fuzz --target=NAME [OPTION] FOLDER    runs libFuzzer, which ignores options with --

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <span>

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/base/log.h"
#include "src/operations/logs/protobuf_log.h"

namespace cairn::fuzz {
namespace {

Target chosen;

std::string Option(std::span<char*> arguments, std::string_view prefix) {
  for (const std::string_view argument : arguments) {
    if (argument.starts_with(prefix)) return std::string(argument.substr(prefix.size()));
  }
  return "";
}

void WriteSeeds(const std::string& folder) {
  int number = 0;
  for (const std::string& seed : chosen.seeds()) {
    std::ofstream file(folder + "/seed-" + std::to_string(++number), std::ios::binary);
    CHECK((file << seed).flush().good(), "cannot write to " + folder);
  }
}

void Start(std::span<char*> arguments) {
  const auto found = Targets().find(Option(arguments, "--target="));
  if (found == Targets().end()) {
    for (const auto& [name, target] : Targets()) std::cout << name << "\n";
    std::exit(arguments.size() == 1 ? 0 : 2);
  }
  chosen = found->second;
  log::SetSink([](auto...) {}, log::Level::kError);
  logging::SilenceProtobuf();
  if (const std::string folder = Option(arguments, "--seeds="); !folder.empty()) {
    WriteSeeds(folder);
    std::exit(0);
  }
}

}  // namespace
}  // namespace cairn::fuzz

extern "C" int LLVMFuzzerInitialize(int* count, char*** arguments) {
  cairn::fuzz::Start({*arguments, static_cast<size_t>(*count)});
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* bytes, size_t size) {
  cairn::fuzz::chosen.read({reinterpret_cast<const char*>(bytes), size});
  return 0;
}
