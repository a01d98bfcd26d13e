#include "src/services/objects/flags.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "src/base/log.h"
#include "src/env/bulk_file.h"
#include "src/services/frontend/config/flag_reader.h"

namespace cairn::config {
namespace {

using enum FlagKind;
using enum FlagTopic;
using membership::Url;

constexpr int64_t kMostDataLoops = 64;

constexpr std::array kObjectsFlags = std::to_array<FlagSpec>({
    {"advertise-data-url", kText, "", kOwn,
     "where other members reach the data port (default: where it listens, or the peer URL's host)"},
    {"data-loops", kText, "auto", kOwn,
     "threads for the sockets, TLS and checksums of objects; auto: a third of the cores, up to 16"},
    {"disk", kPaths, "", kOwn,
     "a folder for the bytes of objects; may be repeated (default with S3 or mounts: "
     "DATA-DIR.objects, or DATA-DIR/objects if DATA-DIR is a mount point)",
     /*setting=*/nullptr, /*adds_up=*/true},
    {"disk-copies", kInteger, "0", kOwn,
     "number of replicas while only this machine has disks; 0: up to 3, as far as they leave half "
     "of the room free"},
    {"listen-data-urls", kList, "", kOwn,
     "the data port, where other members use the disks (default: the peer address, with any free "
     "port)"},
    {"master-key-file", kPath, "", kOwn,
     "encrypt the bytes of objects and files from now on; `openssl rand -hex 32` makes the key"},
    {"objects-trash-time", kDuration, "2m", kOwn,
     "how long a deleted object's data stays on the disks at least; backups may hold it longer"},
    {"repair-after", kDuration, "10m", kOwn,
     "how long a disk may be unreachable before the cluster rebuilds its replicas elsewhere",
     &kSingleSetting},
    {"scrub-interval", kDuration, "336h", kOwn,
     "how often all bytes of objects are read and checked; 0: never", &kSingleSetting},
    {"zone", kText, "", kOwn,
     "this machine's failure domain, such as a rack; replicas go to different zones if possible "
     "(default: the member's name)"},
});

static_assert(std::ranges::is_sorted(kObjectsFlags, {}, &FlagSpec::name));

bool IsWildcard(const Url& url) { return url.host == "0.0.0.0" || url.host == "::"; }

bool IsLoopback(const Url& url) {
  return url.host == "localhost" || url.host == "::1" || url.host.starts_with("127.");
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

void ReadDisks(const FlagValues& values, Common* member, Reader* reader, ObjectsConfig* store) {
  store->disks = ReadDiskPaths(values);
  store->zone = ReadZone(reader);
  store->disk_copies = static_cast<uint32_t>(reader->Integer("disk-copies", 0, 3));
  store->default_disk = store->disks.empty() && member->writes_objects;
  if (store->default_disk) store->disks = {member->data_dir + ".objects"};
  for (const std::string& disk : store->disks) {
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

void ReadDataPort(const FlagValues& values, Common* member, Reader* reader, ObjectsConfig* store) {
  // The port has a proof of its own, so any certificate of the peers' authority will do.
  store->data_tls = member->peer_tls;
  store->data_tls.allowed_common_names.clear();
  store->data_tls.allowed_host_names.clear();
  store->data_tls.wrong_source = tls::WrongSource::kAccept;
  store->data_tls.protocols = {"cairn-data"};

  Urls urls = reader->ReadOptionalUrls("listen-data-urls");
  Urls advertised = reader->ReadOptionalUrls("advertise-data-url");
  CheckListenUrls("listen-data-urls", urls, reader);
  const bool peers_secure = std::ranges::any_of(member->listen_peer_urls, &Url::tls);
  for (const auto& [flag, given] :
       {std::pair("listen-data-urls", &urls), std::pair("advertise-data-url", &advertised)}) {
    if (store->disks.empty() && !given->empty())
      member->warnings.push_back(values.Shown(flag) + " has no effect without --disk");
    if (peers_secure && !std::ranges::all_of(*given, &Url::tls))
      reader->RefuseValue(flag, " has no TLS, although the peers do; write https://");
    if (Status s = NeedCertificate(flag, *given, store->data_tls); !s.ok())
      reader->Fail(s.message());
  }
  if (advertised.size() > 1 || std::ranges::any_of(advertised, IsWildcard))
    reader->RefuseValue("advertise-data-url", ": give one URL that the other members can reach");
  if (!advertised.empty() && urls.empty())
    reader->Refuse("advertise-data-url", " needs --listen-data-urls, so that the port is known");
  if (store->disks.empty()) return;
  if (urls.empty()) urls = {DefaultDataUrl(*member)};
  // The first is the one that other machines are told.
  std::stable_partition(urls.begin(), urls.end(), [](const Url& url) { return !IsLoopback(url); });
  store->listen_data = ToAddresses(urls);
  if (advertised.empty() && !IsWildcard(urls.front()) && urls.front().port != "0")
    advertised = urls;
  if (!advertised.empty()) store->advertise_data = advertised.front().ToAddress();
}

}  // namespace

FlagSet ObjectsFlags() { return {kObjectsFlags, "S3 and the disks for its objects:"}; }

std::vector<env::Address> ToAddresses(const Urls& urls) {
  std::vector<env::Address> addresses;
  addresses.reserve(urls.size());
  for (const Url& url : urls) addresses.push_back(url.ToAddress());
  return addresses;
}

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
  // Hashes, disks and the kernel need the other cores. More than 16 would only wait for the store's loop.
  // With less memory or fewer connections, a loop could not keep its clients busy.
  return std::clamp<size_t>(std::min({cores / 3, buffer_bytes / (32 << 20), connections / 256}), 1,
                            16);
}

objects::ManagerOptions ReadManagerOptions(Reader* reader) {
  return {.trash_time = reader->NotNegative("objects-trash-time"),
          .repair_after = reader->NotNegative("repair-after"),
          .scrub_interval = reader->NotNegative("scrub-interval")};
}

Result<ObjectsConfig> ReadObjects(const FlagValues& values, Common* member) {
  Reader reader(values, &member->warnings);
  ObjectsConfig store;
  ReadDisks(values, member, &reader, &store);
  ReadDataPort(values, member, &reader, &store);
  store.data_loops = ReadDataLoops(&reader);
  store.manager = ReadManagerOptions(&reader);
  store.master_key_file = reader.Text("master-key-file");
  if (!reader.status().ok()) return reader.status();
  return store;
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
