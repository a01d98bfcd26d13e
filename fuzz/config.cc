// The target config: the first byte says whether the rest is a YAML file, flags, a zoo.cfg or a JAAS
// file. Values that name files or hosts stay text: nothing is opened or looked up.
#include "src/program/config/config.h"

#include "fuzz/target.h"
#include "src/base/text.h"
#include "src/services/etcd/config/etcd_flags.h"
#include "src/services/zookeeper/config/zoo_cfg.h"

namespace cairn::config::config_target {

enum Form : uint8_t {
  kYaml,
  kFlags,   // one argument or variable a line
  kZooCfg,  // then a form feed, and the text of every file that it names
  kJaas,
  kForms,
};

const FlagTable& Table() {
  static const FlagTable kTable = [] {
    FlagTable table = ProcessFlags();
    table.Add(EtcdFlags());
    table.Add(ZooKeeperFlags());
    return table;
  }();
  return kTable;
}

Result<FlagValues> ReadLines(std::string_view text) {
  std::vector<std::string> arguments, environment;
  for (const std::string_view line : Split(text, '\n')) {
    (line.starts_with("ETCD_") ? environment : arguments).emplace_back(line);
  }
  return ReadFlags(Table(), arguments, environment);
}

Result<FlagValues> ReadZooCfg(std::string_view text) {
  FlagValues values = ReadLines("--zookeeper-config-file=zoo.cfg").value();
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
  const Status status = ReadSaslUsers(ReadLines("--zookeeper-jaas-file=j").value(), read, &config);
  CHECK(!status.ok() || !config.options.sasl_users.empty());
}

// The file that we print sets the same flags and no others.
void CheckPrintedFile(const FlagValues& values) {
  const auto is_text = [](const auto& given) { return IsUtf8(given.second.value); };
  if (values.given.empty() || !std::ranges::all_of(values.given, is_text)) return;
  const std::string text = ToConfigFile(values);
  const Result<FlagValues> again = ReadConfigFile(Table(), text, "printed");
  CHECK(again.ok(), again.status().message() + "\n" + text);
  for (const auto& [name, setting] : again->given) CHECK(values.Given(name), text);
  for (const auto& [name, setting] : values.given) {
    // A file has no empty values or blanks around them, and a duration may get a unit.
    const std::string_view value = Trim(setting.value);
    if (value.empty() || Table().Find(name)->kind == FlagKind::kDuration) continue;
    CHECK(again->Get(name) == value, text);
  }
}

void Read(std::string_view input) {
  const int form = fuzz::TakeByte(input) % kForms;
  if (form == kJaas) return ReadJaas(input);
  Result<FlagValues> values = form == kYaml    ? ReadConfigFile(Table(), input, "file")
                              : form == kFlags ? ReadLines(input)
                                               : ReadZooCfg(input);
  if (!values.ok()) return;
  Result<Config> config = MakeConfig(*values, /*look_up=*/nullptr);
  const auto no_file = [](const std::string&) -> Result<std::string> {
    return Status(StatusCode::kNotFound, "no such file");
  };
  if (!config.ok() || !ReadEtcd(*values, &*config).ok()) return;
  if (!ReadZooKeeper(*values, no_file, &*config).ok()) return;
  values->warnings = config->warnings;
  CheckPrintedFile(*values);
}

std::vector<std::string> Seeds() {
  std::vector<std::string> lines = {
      "--name\nm1\n--initial-cluster=m1=http://localhost:2380,m2=https://[::1]:1\nETCD_DEBUG=1",
      "--listen-store=a=http://0.0.0.0:1\n--store-domain=*.stores\n--witness-after=1h2.5s",
      "--auth-token=jwt,sign-method=RS256,pub-key=k,ttl=5m\n--auto-compaction-retention=010",
      "--listen-zookeeper-urls=tls://:2281,2181\n--cert-file=c\n--key-file=k\n"
      "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256\n--tls-min-version=TLS1.2",
      "--enable-log-rotation\n--log-rotation-config-json={\"maxsize\": 1, \"compress\": true}"};
  // Every flag with its default, eight to a seed.
  size_t count = 0;
  for (const FlagSpec& flag : Table().all()) {
    if (count++ % 8 == 0) lines.emplace_back("--name=m1");
    lines.back() += "\n--" + std::string(flag.name) + "=" + std::string(flag.fallback);
  }
  std::vector<std::string> seeds;
  for (const std::string& flags : lines) seeds.push_back(fuzz::WithByte(kFlags, flags));
  seeds.push_back(fuzz::WithByte(kYaml, ToConfigFile(ReadLines(lines[0]).value())));
  seeds.push_back(
      fuzz::WithByte(kYaml,
                     "a: &a {Name: 'm1', max_txn_ops: 8.5e+03}\n<<: [*a]\ncors: [a, b]\n"
                     "peer-transport-security:\n  auto-tls: yes\n---\nb: |\n  c\n"));
  seeds.push_back(fuzz::WithByte(kYaml, std::string_view("\xff\xfe"
                                                         "a\0:\0 \0b\0",
                                                         10)));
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

const bool kAdded = fuzz::AddTarget("config", {Read, Seeds});

}  // namespace cairn::config::config_target
