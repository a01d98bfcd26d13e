#include "src/operations/setup/inventory.h"

#include <algorithm>
#include <array>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/machine.h"
#include "src/operations/setup/installation.h"

namespace cairn::setup {
namespace {

// From a list such as --initial-cluster, or from "tls:10.0.0.1:2382".
void AddHosts(std::string_view list, std::vector<std::string>* hosts) {
  for (const std::string_view entry : SplitList(list)) {
    const std::string_view place = entry.substr(entry.find_last_of("=/") + 1);
    const auto url = membership::ParseUrl(
        "https://" + std::string(place.substr(place.starts_with("tls:") ? 4 : 0)));
    if (url.ok() && std::ranges::count(*hosts, url->host) == 0) hosts->push_back(url->host);
  }
}

Status ReadSettings(env::FileSystem& files, const Installation& is, Part* part) {
  using enum config::FlagKind;
  static constexpr auto kKeys = std::to_array<config::FlagSpec>({
      {"data-dir", kPath, "", {}, ""},
      {"disk", kPaths, "", {}, ""},
      {"initial-advertise-peer-urls", kList, "", {}, ""},
      {"initial-cluster", kList, "", {}, ""},
      {"pki-dir", kPath, "", {}, ""},
      {"wal-dir", kPath, "", {}, ""},
  });
  config::FlagTable table;
  table.Add({kKeys});
  const Result<std::string> text = env::ReadWholeFile(files, is.config_file());
  if (!text.ok()) return text.status();
  const Result<config::FlagValues> values = config::ReadConfigFile(table, *text, is.config_file());
  if (!values.ok()) return Invalid(values.status().message() + "; correct it first");
  // A copied folder names the disks of its original.
  if (env::posix::RealPath(std::string(values->Get("pki-dir"))) !=
      env::posix::RealPath(is.pki().PathOf(""))) {
    return Invalid(is.config_file() +
                   " is not from `cairn init` or `cairn join`, because its pki-dir is not " +
                   is.pki_dir() + "; see docs/operating/changing-members.md");
  }
  for (const std::string& disk : values->GetList("disk")) {
    if (!is.is_member() && !disk.starts_with('/'))
      return Invalid(is.config_file() + " has the relative disk " + disk + "; give its whole path");
  }
  // The member's unit runs in its home.
  const auto whole = [&is](std::string_view path) {
    return (path.starts_with('/') ? "" : is.home() + "/") + std::string(path);
  };
  if (values->Given("data-dir")) part->data_dir = whole(values->Get("data-dir"));
  if (values->Given("wal-dir")) part->wal_dir = whole(values->Get("wal-dir"));
  part->disks.clear();
  for (const std::string& disk : values->GetList("disk")) part->disks.push_back(whole(disk));
  if (values->Given("initial-advertise-peer-urls"))
    part->peer_url = values->Get("initial-advertise-peer-urls");
  AddHosts(values->Get("initial-cluster"), &part->members);
  return OkStatus();
}

// From the list that its process keeps, and from its token.
void ReadMembers(env::FileSystem& files, const Installation& is, Part* part) {
  const std::string list = is.is_member() ? is.pki().PathOf("endpoints") : is.home() + "/members";
  AddHosts(Trim(OrEmpty(env::ReadWholeFile(files, list))), &part->members);
  if (!part->members.empty()) part->peer_url = config::UrlOf(part->members.front(), pki::kPeerPort);
  const auto token = objects::ParseToken(OrEmpty(env::ReadWholeFile(files, is.token_file())));
  if (!token.ok()) return;
  part->token = *token;
  for (const env::Address& member : token->members) AddHosts(member.text, &part->members);
}

bool IsPresent(env::FileSystem& files, const Installation& is) {
  return is.finished() || files.Exists(is.pki().PathOf("")) ||
         (is.is_member() &&
          (files.Exists(is.EtcFile("client.sh")) || files.Exists(is.data_dir() + "/member")));
}

}  // namespace

Result<Inventory> TakeInventory(env::FileSystem& files, const Machine& machine) {
  Inventory found;
  found.is_out = files.Exists(Layout(machine.prefix, pki::Role::kMember).leaving_file());
  for (const pki::Role role : {pki::Role::kWorker, pki::Role::kDataNode, pki::Role::kMember}) {
    Installation is(files, machine, role);
    if (!IsPresent(files, is)) continue;
    Part& part =
        found.parts.emplace_back(Part{.layout = Layout(machine.prefix, role),
                                      .finished = is.finished(),
                                      .has_defaults_file = files.Exists(is.defaults_file()),
                                      .disks = is.disks()});
    ReadMembers(files, is, &part);
    if (is.is_member()) found.known_members = part.members.size();
    if (Status s = part.finished ? ReadSettings(files, is, &part) : OkStatus(); !s.ok()) return s;
    if (Status s = is.FindUser(); !s.ok()) return s;
    std::vector<std::string> folders = {is.home(), part.data_dir, part.wal_dir};
    folders.insert(folders.end(), part.disks.begin(), part.disks.end());
    for (const std::string& folder : folders) {
      if (!folder.empty()) found.real_paths[folder] = env::posix::RealPath(folder);
    }
  }
  if (const Part* member = found.member()) {
    if (const auto read = datadir::ReadIdentity(files, member->data_dir); read.ok())
      found.identity = read->identity;
  }
  return found;
}

}  // namespace cairn::setup
