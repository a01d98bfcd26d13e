#include "src/services/objects/report.h"

#include <algorithm>
#include <functional>
#include <string>

#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/ledger/node_table.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/ledger/tokens.h"
#include "src/objects/manager/figures.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {
namespace {

using ReportedDisk = cairnpb::Objects::Disk;

ReportedDisk::State StateOf(const pb::DiskRecord& disk) {
  if (IsDrained(disk) && disk.state() != pb::DiskRecord::REMOVED) return ReportedDisk::DRAINED;
  switch (disk.state()) {
    case pb::DiskRecord::UP:
      if (disk.drain() == pb::DiskRecord::ORDERED) return ReportedDisk::DRAINING;
      if (disk.drain() == pb::DiskRecord::FAILING) return ReportedDisk::FAILING;
      return disk.full() ? ReportedDisk::FULL : ReportedDisk::OK;
    case pb::DiskRecord::AWAY:
      return ReportedDisk::AWAY;
    case pb::DiskRecord::LOST:
      return ReportedDisk::LOST;
    default:
      return ReportedDisk::REMOVED;
  }
}

// A data node with a clone may be known only by that. A member tells of its own.
void AddTwins(FoundDisk holder, cairnpb::Objects* report) {
  for (const pb::DiskRecord::Twin& twin : holder.disk->twins()) {
    if (!twin.proven() || !twin.standalone()) continue;
    const std::string name = monitor::Printable(twin.node());
    auto& nodes = *report->mutable_nodes();
    const auto found = std::find_if(nodes.begin(), nodes.end(),
                                    [&](const auto& known) { return known.name() == name; });
    cairnpb::Objects::Node& node = found != nodes.end() ? *found : *nodes.Add();
    node.set_name(name);
    if (node.address().empty()) node.set_address(monitor::Printable(twin.address()));
    node.add_unusable_disks(monitor::Printable(twin.path() + ": " + TwinAdvice(holder)));
  }
}

void AddCoding(const Figures& figures, cairnpb::Objects* report) {
  const Scheme chosen = Scheme::Of(figures.coding.scheme());
  const Scheme used = ChooseScheme(figures.coding, figures.nodes);
  report->set_coding(!figures.coding.on() ? "off" : chosen.coded() ? chosen.name() : "auto");
  if (used.coded()) report->set_scheme(used.name());
  for (const pb::Stripe& stripe : figures.stripes)
    report->set_coded_extents(report->coded_extents() + stripe.extents());
  report->set_recoding_extents(figures.recoding_extents);
  report->set_dead_bytes(figures.dead_bytes);
  cairnpb::Objects::Tolerance& may_fail = *report->mutable_may_fail();
  may_fail.set_disks(std::max(figures.weakest.disks(), 1u) - 1);
  may_fail.set_machines(std::max(figures.weakest.machines(), 1u) - 1);
  may_fail.set_zones(std::max(figures.weakest.zones(), 1u) - 1);
}

void AddTokens(const pb::Tokens& all, ClusterId cluster, cairnpb::Objects* report) {
  for (const pb::TokenRecord& token : all.tokens()) {
    const auto& named = report->outdated_tokens();
    if (token.cluster() != cluster.value && named.size() < 8 &&
        std::ranges::count(named, token.name()) == 0)
      report->add_outdated_tokens(token.name());
  }
}

void AddPublicBuckets(const mvcc::Store& files, cairnpb::Objects* report) {
  using catalog_keys::kPublic;
  constexpr int kMostNamed = 50;
  files.VisitSystem(kPublic, [report](std::string_view key, std::string_view) {
    report->set_public_bucket_count(report->public_bucket_count() + 1);
    if (report->public_buckets_size() < kMostNamed)
      report->add_public_buckets(std::string(key.substr(kPublic.size())));
  });
}

void AddEncryption(const mvcc::Store& files, cairnpb::Objects* report) {
  const pb::WrappedKeys keys = ReadWrappedKeys(files);
  if (keys.keys().empty()) return;
  report->set_master_key(log::Hex(keys.master()));
  for (const std::string& name : WritersLacking(files, keys.master()))
    report->add_lacking_key(monitor::Printable(name));
}

double AsMetric(uint64_t number) { return static_cast<double>(number); }

}  // namespace

cairnpb::Objects ReportOf(const mvcc::Store& files, ClusterId cluster) {
  const Figures figures = ReadFigures(files, cluster);
  cairnpb::Objects report;
  report.set_applied_index(files.applied().index.value);
  for (const pb::NodeRecord& node : figures.nodes) {
    cairnpb::Objects::Node& machine = *report.add_nodes();
    machine.set_name(monitor::Printable(node.name()));
    machine.set_zone(monitor::Printable(node.zone()));
    machine.set_address(monitor::Printable(node.address()));
    machine.set_member(!node.standalone());
    for (const std::string& disk : node.unusable())
      machine.add_unusable_disks(monitor::Printable(disk));
    for (const pb::DiskRecord& disk : node.disks()) {
      ReportedDisk& to = *report.add_disks();
      to.set_id(log::Hex(disk.id()));
      to.set_member(machine.name());
      to.set_zone(machine.zone());
      to.set_path(monitor::Printable(disk.path()));
      to.set_state(StateOf(disk));
      to.set_free_bytes(disk.free_bytes());
      to.set_total_bytes(disk.total_bytes());
      to.set_copies(disk.copies());
      to.set_used_bytes(disk.blocks() * kBlockBytes);
      to.set_faults(disk.faults());
    }
  }
  for (const pb::NodeRecord& node : figures.nodes) {
    for (const pb::DiskRecord& disk : node.disks()) AddTwins({&node, &disk}, &report);
  }
  AddTokens(ReadTokens(files), cluster, &report);
  // A long list leaves the first page by page, and the second at its end.
  report.set_bytes(figures.named_bytes - std::min(figures.named_bytes, figures.trash_bytes));
  report.set_extents(figures.extents);
  report.set_wanted_copies(figures.wanted_copies);
  report.set_missing_copies(figures.missing_copies);
  report.set_extents_without_good_copy(figures.extents_without_good_copy);
  report.set_counting(figures.counting);
  report.set_trash_bytes(figures.trash_bytes);
  report.set_backup_bytes(figures.backup_bytes);
  if (figures.backup_until_ms > 0) report.set_backup_until_ms(figures.backup_until_ms);
  report.set_frozen(figures.frozen);
  AddPublicBuckets(files, &report);
  AddEncryption(files, &report);
  report.set_moving_copies(figures.moving_copies);
  report.set_moved_copies(figures.moved_copies);
  report.set_repaired_copies(figures.repaired_copies);
  report.set_bad_blocks(figures.bad_blocks);
  AddCoding(figures, &report);
  if (figures.scrub.ended_ms() > 0) report.set_scrub_ended_ms(figures.scrub.ended_ms());
  if (figures.scrub.next() != 0) {
    const uint64_t read = figures.scrub.extents();
    report.set_scrub_progress(
        static_cast<float>(AsMetric(read) / AsMetric(std::max(read + 1, figures.extents))));
  }
  return report;
}

void AddRisksOfTokens(const cairnpb::Objects& objects, monitor::Risks* risks) {
  if (objects.outdated_tokens().empty()) return;
  const std::vector names(objects.outdated_tokens().begin(), objects.outdated_tokens().end());
  risks->push_back(
      {"nodes need new tokens",
       "tokens",
       {cairnpb::Problem::NOTE, "outdated_tokens",
        "Since a restore or a recovery, the tokens of " + monitor::Listed(names) + " do not work.",
        "Make new ones with `cairn invite` or `cairn node add`, or end them with `cairn node "
        "revoke`.",
        "docs/operating/tokens.md#after-a-restore"}});
}

void AddRisksOfBytes(const cairnpb::Report& report, monitor::Risks* risks) {
  if (const auto& names = report.objects().lacking_key(); !names.empty()) {
    risks->push_back(
        {"some members lack the master key",
         "master key",
         {cairnpb::Problem::WARNING, "objects_key_missing",
          "The master key " + report.objects().master_key() + " is missing on " +
              monitor::Listed(std::vector<std::string>(names.begin(), names.end())) + ".",
          "Add it to --master-key-file there. If it is lost, do not restart any member: only their "
          "memory still opens objects and files. Give all the same new key, run `cairn objects "
          "rotate-key`, and make a new backup.",
          "docs/operating/encryption.md#a-missing-key"}});
  }
  if (report.objects().frozen()) {
    risks->push_back({"the bytes of deleted objects are not freed",
                      "objects",
                      {cairnpb::Problem::NOTE, "objects_frozen",
                       "Since a restore or a recovery, the bytes of deleted objects are not freed. "
                       "No object, snapshot or job expires, and no webhook is called.",
                       "Check your objects. If you will not try another backup, run:",
                       "docs/operating/objects.md#backups", "cairn objects resume"}});
  }
}

void AddPortMetrics(const PortCounters& port, frontend::MetricsText* page) {
  const auto count = [page](const std::string& name, const char* help, uint64_t value) {
    page->Counter("cairn_objects_" + name + "_total", help, AsMetric(value));
  };
  count("appends", "Appends that this member has sent to chains", port.appends);
  count("failed_chains", "Extents sealed because a disk failed or stalled", port.failed_chains);
  count("second_reads", "Reads whose first replica was slow, damaged or unreachable",
        port.second_reads);
  count("damaged_reads", "Reads that found a damaged replica", port.damaged_reads);
  count("repaired_bytes", "Bytes copied to this member's disks", port.pulled_bytes);
  count("scrubbed_bytes", "Bytes that scrubs and checks have read on this member's disks",
        port.verified_bytes);
  count("refused_connections", "Connections that the data port refused", port.refused_connections);
  page->Gauge("cairn_objects_buffered_bytes", "Memory that buffers data in transit",
              AsMetric(port.buffered_bytes));
}

void AddLedgerMetrics(const cairnpb::Objects& objects, frontend::MetricsText* page) {
  const auto gauge = [page](const std::string& name, const char* help, uint64_t value) {
    page->Gauge("cairn_objects_" + name, help, AsMetric(value));
  };
  gauge("bytes", "Bytes of objects, open uploads and files in extents", objects.bytes());
  gauge("extents", "Extents that are in use", objects.extents());
  gauge("coded_extents", "Extents that are erasure-coded", objects.coded_extents());
  gauge("dead_bytes", "Bytes on the disks that packing the stripes would free",
        objects.dead_bytes());
  gauge("disks_may_fail", "How many more disks can fail without data loss",
        objects.may_fail().disks());
  gauge("machines_may_fail", "How many more machines can fail without data loss",
        objects.may_fail().machines());
  gauge("zones_may_fail", "How many more zones can fail without data loss",
        objects.may_fail().zones());
  gauge("wanted_copies", "Replicas that an extent should have, unless it is erasure-coded",
        objects.wanted_copies());
  gauge("missing_copies", "Replicas of extents that are unreachable, damaged or not yet made",
        objects.missing_copies());
  gauge("extents_without_good_copy",
        "Extents without a reachable, undamaged replica, or with too few such fragments",
        objects.extents_without_good_copy());
  gauge("trash_bytes", "Bytes of deleted objects and files that are not freed yet",
        objects.trash_bytes());
  gauge("backup_bytes", "Bytes of deleted objects and files that are kept for backups",
        objects.backup_bytes());
  gauge("frozen", "1: nothing is freed until `cairn objects resume`", objects.frozen());
  gauge("moving_copies", "Replicas that are moving to another disk", objects.moving_copies());
  page->Counter("cairn_objects_moved_copies_total", "Replicas moved for drains, zones and balance",
                AsMetric(objects.moved_copies()));
  page->Counter("cairn_objects_repaired_copies_total", "Missing replicas that were rebuilt",
                AsMetric(objects.repaired_copies()));
  page->Counter("cairn_objects_bad_blocks_total", "Blocks that scrubs and checks have found bad",
                AsMetric(objects.bad_blocks()));
  gauge("scrub_ended_timestamp_seconds", "When the last scrub ended; 0: never",
        static_cast<uint64_t>(objects.scrub_ended_ms() / 1000));
  const auto of_disks = [&](const std::string& name, const char* help, auto value) {
    for (const ReportedDisk& disk : objects.disks()) {
      // Its successor has the same labels.
      if (disk.state() == ReportedDisk::REMOVED) continue;
      page->Gauge("cairn_objects_disk_" + name, help, AsMetric(value(disk)),
                  {{"member", disk.member()}, {"path", disk.path()}});
    }
  };
  of_disks("up", "0: the disk is needed, and does not answer", [](const ReportedDisk& disk) {
    return disk.state() != ReportedDisk::AWAY && disk.state() != ReportedDisk::LOST;
  });
  of_disks("draining", "1: the disk is up and draining, or drained", [](const ReportedDisk& disk) {
    return disk.state() == ReportedDisk::DRAINING || disk.state() == ReportedDisk::FAILING ||
           disk.state() == ReportedDisk::DRAINED;
  });
  of_disks("faults", "Damaged replicas, errors and hangs; scrubs halve it unless the disk drains",
           std::mem_fn(&ReportedDisk::faults));
  of_disks("used_bytes", "Size of the disk's replicas of sealed extents",
           std::mem_fn(&ReportedDisk::used_bytes));
  of_disks("free_bytes", "Approximate free space on the disk",
           std::mem_fn(&ReportedDisk::free_bytes));
  of_disks("total_bytes", "Size of the disk's file system",
           std::mem_fn(&ReportedDisk::total_bytes));
}

}  // namespace cairn::objects
