#include "src/services/s3/config/s3_flags.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/membership/ip_address.h"
#include "src/env/bulk_file.h"
#include "src/services/common/config/flag_reader.h"

namespace cairn::config {
namespace {

using enum FlagKind;
using enum FlagTopic;
using membership::Url;

constexpr int64_t kMostDataLoops = 64;

constexpr std::array kS3Flags = std::to_array<FlagSpec>({
    {"advertise-data-url", kText, "", kOwn,
     "where other members reach the data port (default: where it listens, or the peer URL's host)"},
    {"data-loops", kText, "auto", kOwn,
     "threads for the sockets, TLS and checksums of objects; auto: a third of the cores, up to 16"},
    {"disk", kPaths, "", kOwn,
     "a folder for the bytes of objects; may be repeated (default with S3 or mounts: "
     "DATA-DIR.objects, or DATA-DIR/objects if DATA-DIR is a mount point)",
     true},
    {"disk-copies", kInteger, "0", kOwn,
     "number of replicas while only this machine has disks; 0: up to 3, as far as they leave half "
     "of the room free"},
    {"listen-data-urls", kList, "", kOwn,
     "the data port, where other members use the disks (default: the peer address, with any free "
     "port)"},
    {"listen-s3-urls", kList, "", kOwn, "where to listen for S3's clients, comma-separated"},
    {"master-key-file", kPath, "", kOwn,
     "encrypt the bytes of objects and files from now on; `openssl rand -hex 32` makes the key"},
    {"objects-trash-time", kDuration, "2m", kOwn,
     "how long a deleted object's data stays on the disks at least; backups may hold it longer"},
    {"repair-after", kDuration, "10m", kOwn,
     "how long a disk may be unreachable before the cluster rebuilds its replicas elsewhere"},
    {"s3-cert-file", kPath, "", kOwn, "the certificate for S3's clients (default: --cert-file)"},
    {"s3-cors-origins", kList, "", kOwn,
     "origins whose pages may call buckets that have no CORS rules; each may have one *"},
    {"s3-domain", kText, "", kOwn, "also serve BUCKET.DOMAIN/KEY"},
    {"s3-initial-key", kText, "", kOwn,
     "the id of an access key to make; a cluster takes only one such key"},
    {"s3-initial-secret-file", kPath, "", kOwn,
     "file whose first line is the secret of --s3-initial-key"},
    {"s3-key-file", kPath, "", kOwn, "the key of --s3-cert-file"},
    {"s3-lifecycle-day", kDuration, "24h", kOwn,
     "for tests only: how long a day of lifecycle rules lasts"},
    {"s3-region", kText, "", kOwn, "the only region that signatures may name (default: any)"},
    {"s3-trusted-proxies", kList, "", kOwn,
     "addresses or networks whose X-Forwarded-For and X-Forwarded-Proto count in policies"},
    {"scrub-interval", kDuration, "336h", kOwn,
     "how often all bytes of objects are read and checked; 0: never"},
    {"zone", kText, "", kOwn,
     "this machine's failure domain, such as a rack; replicas go to different zones if possible "
     "(default: the member's name)"},
});

static_assert(std::ranges::is_sorted(kS3Flags, {}, &FlagSpec::name));

bool IsWildcard(const Url& url) { return url.host == "0.0.0.0" || url.host == "::"; }

bool IsLoopback(const Url& url) {
  return url.host == "localhost" || url.host == "::1" || url.host.starts_with("127.");
}

std::vector<env::Address> ToAddresses(const Urls& urls) {
  std::vector<env::Address> addresses;
  addresses.reserve(urls.size());
  for (const Url& url : urls) addresses.push_back(url.ToAddress());
  return addresses;
}

std::string ReadName(std::string_view flag, const char* example, Reader* reader) {
  const std::string name = reader->Text(flag);
  const auto fits = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '.'; };
  if (!std::ranges::all_of(name, fits) || name.starts_with('.') || name.ends_with('.'))
    reader->RefuseValue(flag, std::string(": give a name such as ") + example);
  return name;
}

// S3's clients have no certificates.
void ReadGatewayTls(const Urls& urls, const Common& member, Reader* reader, S3Config* s3) {
  const tls::Settings& clients = member.client_tls;
  tls::Settings& own = s3->tls;
  own.cert_file = reader->Text("s3-cert-file");
  own.key_file = reader->Text("s3-key-file");
  if (own.cert_file.empty() != own.key_file.empty())
    reader->Fail("--s3-cert-file and --s3-key-file go together");
  if (own.cert_file.empty()) {
    own.cert_file = clients.cert_file;
    own.key_file = clients.key_file;
  }
  own.min_version = clients.min_version;
  own.max_version = clients.max_version;
  own.cipher_suites = clients.cipher_suites;
  own.protocols = {"http/1.1"};
  const auto secure = std::ranges::find_if(urls, &Url::tls);
  if (secure != urls.end() && !own.CanListen()) {
    reader->Refuse("listen-s3-urls",
                   ": " + Quoted(secure->text) +
                       " asks for TLS, which needs --s3-cert-file and "
                       "--s3-key-file, or on a member --cert-file and --key-file");
  }
}

void ReadGateway(const FlagValues& values, Common* member, Reader* reader, S3Config* s3) {
  const Urls urls = reader->ReadOptionalUrls("listen-s3-urls");
  CheckListenUrls("listen-s3-urls", urls, reader);
  s3->listen = ToAddresses(urls);
  if (!urls.empty()) s3->url = urls.front().text;
  s3->domain = absl::AsciiStrToLower(ReadName("s3-domain", "s3.example.com", reader));
  s3->cors_origins = values.GetList("s3-cors-origins");
  s3->region = ReadName("s3-region", "us-east-1", reader);
  ReadGatewayTls(urls, *member, reader, s3);
  for (const std::string& proxy : values.GetList("s3-trusted-proxies")) {
    if (s3->trusted_proxies.emplace_back(membership::IpNetworkBytes(proxy)).empty())
      reader->RefuseValue("s3-trusted-proxies", ": give addresses, or networks such as 10.0.0.0/8");
  }
  for (const std::string_view flag : {"s3-cert-file", "s3-domain", "s3-region"}) {
    if (urls.empty() && values.Given(flag))
      member->warnings.push_back(values.Shown(flag) + " has no effect without --listen-s3-urls");
  }
  for (const Url& url : urls) {
    if (url.tls() || !values.Given("s3-cert-file")) continue;
    member->warnings.push_back(Quoted(url.text) +
                               " is served without TLS, so --s3-cert-file does not protect it; "
                               "write https:// to have TLS");
  }
}

std::string InnerDisk(const std::string& data_dir) { return data_dir + "/objects"; }

bool IsVolume(env::FileSystem& files, const std::string& data_dir) {
  const auto device = [&files](const std::string& path) {
    const Result<env::Mount> mount = env::BulkFiles::Of(files).MountOf(path);
    return mount.ok() ? mount->device : 0;
  };
  return device(data_dir + ".objects") != device(data_dir);
}

bool DefaultsToInnerDisk(env::FileSystem& files, const std::string& data_dir) {
  return files.Exists(InnerDisk(data_dir) + "/extents") ||
         (IsVolume(files, data_dir) && !files.Exists(data_dir + ".objects"));
}

Status CheckDiskIsOutside(const std::string& data_dir, const std::string& disk) {
  if (!(disk + "/").starts_with(data_dir + "/")) return OkStatus();
  return Invalid("the disk " + Quoted(disk) +
                 " is in the data directory, which is emptied to replace a member; give --disk "
                 "with a folder elsewhere");
}

void ReadDisks(const FlagValues& values, bool needs_disk, Common* member, Reader* reader,
               S3Config* s3) {
  s3->disks = ReadDiskPaths(values);
  s3->zone = ReadZone(reader);
  s3->disk_copies = static_cast<uint32_t>(reader->Integer("disk-copies", 0, 3));
  s3->default_disk = s3->disks.empty() && needs_disk;
  if (s3->default_disk) s3->disks = {member->data_dir + ".objects"};
  for (const std::string& disk : s3->disks) {
    if (disk == InnerDisk(member->data_dir)) continue;  // CheckDiskPlace decides
    if (Status s = CheckDiskIsOutside(member->data_dir, disk); !s.ok()) reader->Fail(s.message());
  }
}

// Beside the peer address that the other members most likely use.
Url DefaultDataUrl(const Common& member) {
  Url url = *std::ranges::max_element(member.listen_peer_urls, {}, [&](const Url& peer) {
    const bool advertised =
        std::ranges::count(member.advertise_peer_urls, peer.host, &Url::host) > 0;
    return std::tuple(peer.tls(), !peer.port.empty(), IsWildcard(peer), advertised,
                      !IsLoopback(peer));
  });
  if (url.port.empty()) {
    url.host += ".data";
  } else {
    url.port = "0";
  }
  return url;
}

void ReadDataPort(const FlagValues& values, Common* member, Reader* reader, S3Config* s3) {
  // The port has a proof of its own, so any certificate of the peers' authority will do.
  s3->data_tls = member->peer_tls;
  s3->data_tls.allowed_common_names.clear();
  s3->data_tls.allowed_host_names.clear();
  s3->data_tls.wrong_source = tls::WrongSource::kAccept;
  s3->data_tls.protocols = {"cairn-data"};

  Urls urls = reader->ReadOptionalUrls("listen-data-urls");
  Urls advertised = reader->ReadOptionalUrls("advertise-data-url");
  CheckListenUrls("listen-data-urls", urls, reader);
  const bool peers_secure = std::ranges::any_of(member->listen_peer_urls, &Url::tls);
  for (const auto& [flag, given] :
       {std::pair("listen-data-urls", &urls), std::pair("advertise-data-url", &advertised)}) {
    if (s3->disks.empty() && !given->empty())
      member->warnings.push_back(values.Shown(flag) + " has no effect without --disk");
    if (peers_secure && !std::ranges::all_of(*given, &Url::tls))
      reader->RefuseValue(flag, " has no TLS, although the peers do; write https://");
    if (Status s = NeedCertificate(flag, *given, s3->data_tls); !s.ok()) reader->Fail(s.message());
  }
  if (advertised.size() > 1 || std::ranges::any_of(advertised, IsWildcard))
    reader->RefuseValue("advertise-data-url", ": give one URL that the other members can reach");
  if (!advertised.empty() && urls.empty())
    reader->Refuse("advertise-data-url", " needs --listen-data-urls, so that the port is known");
  if (s3->disks.empty()) return;
  if (urls.empty()) urls = {DefaultDataUrl(*member)};
  // The first is the one that other machines are told.
  std::stable_partition(urls.begin(), urls.end(), [](const Url& url) { return !IsLoopback(url); });
  s3->listen_data = ToAddresses(urls);
  if (advertised.empty() && !IsWildcard(urls.front()) && urls.front().port != "0")
    advertised = urls;
  if (!advertised.empty()) s3->advertise_data = advertised.front().ToAddress();
}

}  // namespace

FlagSet S3Flags() { return {kS3Flags, "S3 and the disks for its objects:"}; }

std::vector<std::string> ReadDiskPaths(const FlagValues& values) {
  std::vector<std::string> disks;
  for (const std::string& given : values.GetList("disk")) {
    std::string disk = env::NormalPath(given);
    if (std::ranges::count(disks, disk) == 0) disks.push_back(std::move(disk));
  }
  return disks;
}

std::string ReadZone(Reader* reader) {
  const std::string zone = reader->Text("zone");
  const auto is_control = [](unsigned char c) { return absl::ascii_iscntrl(c); };
  if (zone.size() > 63 || std::ranges::any_of(zone, is_control))
    reader->RefuseValue("zone", ": give a name of up to 63 bytes, such as rack-1");
  return zone;
}

std::optional<size_t> ReadDataLoops(Reader* reader) {
  if (reader->Word("data-loops") == "auto") return std::nullopt;
  return reader->Integer("data-loops", 1, kMostDataLoops);
}

size_t UsualDataLoops(size_t cores, size_t buffer_bytes, size_t connections) {
  // Hashes, disks and the kernel need the other cores. More than 16 would only wait for the main loop.
  // With less memory or fewer connections, a loop could not keep its clients busy.
  return std::clamp<size_t>(std::min({cores / 3, buffer_bytes / (32 << 20), connections / 256}), 1,
                            16);
}

size_t HashWorkersOfLoop(size_t cores, size_t loops) { return std::max<size_t>(cores / loops, 2); }

S3Config ReadLoneGateway(const FlagValues& values, Reader* reader) {
  Common nobody;
  S3Config s3;
  ReadGateway(values, &nobody, reader, &s3);
  for (const std::string& warning : nobody.warnings) log::Warn(warning);
  return s3;
}

Result<S3Config> ReadS3(const FlagValues& values, Common* member, bool needs_disk) {
  Reader reader(values, &member->warnings);
  S3Config s3;
  ReadGateway(values, member, &reader, &s3);
  if (s3.listen.empty() && !reader.Text("s3-initial-key").empty())
    member->warnings.emplace_back("--s3-initial-key has no effect without --listen-s3-urls");
  ReadDisks(values, needs_disk || !s3.listen.empty(), member, &reader, &s3);
  ReadDataPort(values, member, &reader, &s3);
  s3.data_loops = ReadDataLoops(&reader);
  s3.trash_time = reader.NotNegative("objects-trash-time");
  s3.lifecycle_day = reader.NotNegative("s3-lifecycle-day");
  if (reader.status().ok() &&
      (s3.lifecycle_day < env::milliseconds(100) || s3.lifecycle_day > env::seconds(24 * 3600))) {
    return Invalid("--s3-lifecycle-day must be from 100ms to 24h");
  }
  s3.master_key_file = reader.Text("master-key-file");
  s3.repair_after = reader.NotNegative("repair-after");
  s3.scrub_interval = reader.NotNegative("scrub-interval");
  if (!reader.status().ok()) return reader.status();
  return s3;
}

Status CheckChosenKey(std::string_view id, std::string_view secret) {
  const auto in_id = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-' || c == '@';
  };
  if (id.size() < 3 || id.size() > 128 || !std::ranges::all_of(id, in_id))
    return Invalid("the id of a key needs 3 to 128 of A-Z, a-z, 0-9 and ._-@");
  const auto is_control = [](unsigned char c) { return absl::ascii_iscntrl(c); };
  if (secret.size() < 8 || secret.size() > 128 || std::ranges::any_of(secret, is_control))
    return Invalid("the secret of a key needs 8 to 128 printable bytes, in the file's first line");
  return OkStatus();
}

Status ReadInitialKey(const FlagValues& values, TextOfFile text_of, S3Config* s3) {
  std::vector<std::string> warnings;
  Reader reader(values, &warnings);
  s3->initial_key = reader.Text("s3-initial-key");
  const std::string path = reader.Text("s3-initial-secret-file");
  if (s3->initial_key.empty() != path.empty())
    return Invalid("--s3-initial-key and --s3-initial-secret-file go together");
  if (path.empty()) return OkStatus();
  const Result<std::string> text = text_of(path);
  if (!text.ok()) return Invalid("--s3-initial-secret-file: " + text.status().message());
  s3->initial_secret = text->substr(0, text->find_first_of("\r\n"));
  const Status fits = CheckChosenKey(s3->initial_key, s3->initial_secret);
  return fits.ok() ? fits : Invalid("--s3-initial-key: " + fits.message());
}

std::string PlaceDefaultDisk(env::FileSystem& files, const std::string& data_dir) {
  const std::string beside = data_dir + ".objects", inside = InnerDisk(data_dir);
  if (DefaultsToInnerDisk(files, data_dir)) {
    log::Warn("--disk is not given, so objects are in the data directory; do not empty that folder",
              {{"disk", inside}});
    return inside;
  }
  log::Warn(IsVolume(files, data_dir)
                ? "--disk is not given, so objects are outside the data directory's file system"
                : "--disk is not given, so objects are beside the data directory",
            {{"disk", beside}});
  return beside;
}

Status CheckDiskPlace(env::FileSystem& files, const std::string& data_dir,
                      const std::string& disk) {
  if (disk == InnerDisk(data_dir) && DefaultsToInnerDisk(files, data_dir)) return OkStatus();
  return CheckDiskIsOutside(data_dir, disk);
}

}  // namespace cairn::config
