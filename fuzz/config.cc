// The target config: the first byte says whether the rest is a YAML file or flags.
#include "fuzz/settings.h"

namespace cairn::config::config_target {

const FlagTable& Table() {
  static const FlagTable kTable = TableWithEtcd();
  return kTable;
}

void Read(std::string_view input) {
  const bool yaml = fuzz::TakeByte(input) % 2 == kYaml;
  CheckSettings(Table(), yaml ? ReadConfigFile(Table(), input, "file") : ReadLines(Table(), input),
                [](const FlagValues&, Config*) { return true; });
}

std::vector<std::string> Seeds() {
  const std::vector<std::string> lines = {
      "--name\nm1\n--initial-cluster=m1=http://localhost:2380,m2=https://[::1]:1\nETCD_DEBUG=1",
      "--listen-store=a=http://0.0.0.0:1\n--store-domain=*.stores\n--witness-after=1h2.5s",
      "--auth-token=jwt,sign-method=RS256,pub-key=k,ttl=5m\n--auto-compaction-retention=010",
      "--listen-client-urls=https://localhost:2379\n--cert-file=c\n--key-file=k\n"
      "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256\n--tls-min-version=TLS1.2",
      "--enable-log-rotation\n--log-rotation-config-json={\"maxsize\": 1, \"compress\": true}"};
  std::vector<std::string> seeds = SeedsOfFlags(Table(), lines);
  seeds.push_back(fuzz::WithByte(kYaml, ToConfigFile(ReadLines(Table(), lines[0]).value())));
  seeds.push_back(
      fuzz::WithByte(kYaml,
                     "a: &a {Name: 'm1', max_txn_ops: 8.5e+03}\n<<: [*a]\ncors: [a, b]\n"
                     "peer-transport-security:\n  auto-tls: yes\n---\nb: |\n  c\n"));
  seeds.push_back(fuzz::WithByte(kYaml, std::string_view("\xff\xfe"
                                                         "a\0:\0 \0b\0",
                                                         10)));
  return seeds;
}

const bool kAdded = fuzz::AddTarget("config", {Read, Seeds});

}  // namespace cairn::config::config_target
