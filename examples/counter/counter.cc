// A replicated counter. Start it three times, with the ids 1, 2 and 3:
//   counter 1 data/1 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
// Type "add" or "get" into any of them.
#include <cairn/node.h>

#include <cstdlib>
#include <iostream>

struct Counter : cairn::StateMachine {
  std::string Apply(uint64_t /*index*/, std::string_view command) override {
    if (command == "add") ++value;
    return std::to_string(value);
  }
  std::string Snapshot() override { return std::to_string(value); }
  void Restore(std::string_view snapshot) override { value = std::stoull(std::string(snapshot)); }

  uint64_t value = 0;
};

int main(int argc, char** argv) {
  if (argc < 4) {
    std::cerr << "usage: counter ID DIRECTORY ADDRESS_OF_1 [ADDRESS_OF_2 ...]\n";
    return 2;
  }
  cairn::NodeOptions options;
  options.id = std::strtoull(argv[1], nullptr, 10);
  options.directory = argv[2];
  for (int i = 3; i < argc; ++i) options.members[static_cast<uint64_t>(i - 2)] = argv[i];

  Counter counter;
  cairn::Node node;
  if (const cairn::Reply started = node.Start(options, counter); !started.ok()) {
    std::cerr << started.error << "\n";
    return 1;
  }

  for (std::string word; std::cin >> word;) {
    const auto get = [&] { return std::to_string(counter.value); };
    const cairn::Reply reply = word == "add" ? node.Propose(word) : node.Read(get);
    if (reply.ok()) {
      std::cout << "value " << reply.value << ", leader " << node.Info().leader << std::endl;
    } else if (reply.outcome == cairn::Outcome::kUnknown) {
      std::cout << "perhaps added: " << reply.error << std::endl;
    } else {
      std::cout << "failed: " << reply.error << std::endl;
    }
  }
}
