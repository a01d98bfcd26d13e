// The target zookeeper_config: the first byte says whether the rest is a YAML file, flags, a zoo.cfg
// or a JAAS file.
#include "fuzz/settings.h"
#include "src/services/zookeeper/config/zoo_cfg.h"

namespace cairn::config::zookeeper_target {

enum Form : uint8_t {
  kZooCfg = kFlags + 1,  // then a form feed, and the text of every file that it names
  kJaas,
  kForms,
};

const FlagTable& Table() {
  static const FlagTable kTable = [] {
    FlagTable table = TableWithEtcd();
    table.Add(ZooKeeperFlags());
    return table;
  }();
  return kTable;
}

Result<FlagValues> ReadZooCfg(std::string_view text) {
  FlagValues values = ReadLines(Table(), "--zookeeper-config-file=zoo.cfg").value();
  const std::vector<std::string_view> files = Split(text, '\f');
  const auto read = [&](const std::string& path) -> Result<std::string> {
    if (path == "zoo.cfg") return std::string(files[0]);
    if (files.size() > 1) return std::string(files[1]);
    return Status(StatusCode::kNotFound, "no such file");
  };
  if (Status s = AddZooCfg(read, &values); !s.ok()) return s;
  return values;
}

void ReadJaas(std::string_view text) {
  ZooKeeperConfig config;
  const auto read = [&](const std::string&) { return Result<std::string>(std::string(text)); };
  const Status status =
      ReadSaslUsers(ReadLines(Table(), "--zookeeper-jaas-file=j").value(), read, &config);
  CHECK(!status.ok() || !config.options.sasl_users.empty());
}

bool Accepts(const FlagValues& values, Config* config) {
  const auto no_file = [](const std::string&) -> Result<std::string> {
    return Status(StatusCode::kNotFound, "no such file");
  };
  return ReadZooKeeper(values, no_file, config).ok();
}

void Read(std::string_view input) {
  const int form = fuzz::TakeByte(input) % kForms;
  if (form == kJaas) return ReadJaas(input);
  Result<FlagValues> values = form == kYaml    ? ReadConfigFile(Table(), input, "file")
                              : form == kFlags ? ReadLines(Table(), input)
                                               : ReadZooCfg(input);
  CheckSettings(Table(), std::move(values), Accepts);
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds = SeedsOfFlags(
      Table(), {"--listen-zookeeper-urls=tls://:2281,2181\n--cert-file=c\n--key-file=k"});
  seeds.push_back(fuzz::WithByte(kYaml, "listen-zookeeper-urls: 2181\n"));
  seeds.push_back(
      fuzz::WithByte(kZooCfg,
                     "tickTime=2000\ndataDir: d\nserver.1=[::1]:2:3;2181\nserver.2=b:2:3\n"
                     "admin.serverPort \\\n 8080 # a\n\\u0061=\"b\"\nskipACL=no\f1"));
  seeds.push_back(fuzz::WithByte(kZooCfg,
                                 "dynamicConfigFile=d\nsecureClientPort=1\nssl.clientAuth=none\n"
                                 "enforce.auth.enabled=false\fclientPort=2181\nauthProvider.1="));
  seeds.push_back(
      fuzz::WithByte(kJaas,
                     "/* a */ Server {\n org.apache.zookeeper.server.auth."
                     "DigestLoginModule required // b\n user_a=\"p\\\"\" user_b='q';\n};"));
  return seeds;
}

const bool kAdded = fuzz::AddTarget("zookeeper_config", {Read, Seeds});

}  // namespace cairn::config::zookeeper_target
