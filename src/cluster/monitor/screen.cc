#include "src/cluster/monitor/screen.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <vector>

#include "src/base/text.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/objects.h"
#include "src/cluster/monitor/words.h"

namespace cairn::monitor {
namespace {

using cairnpb::Member;
using cairnpb::Problem;
using cairnpb::Report;

constexpr size_t kIndent = 10;
constexpr size_t kRows = 23;  // events fill what the rest leaves of these
constexpr int kMostEvents = 4;

// The parameters of ECMA-48's SGR.
constexpr std::string_view kPlain, kBold = "1", kRed = "1;31", kGreen = "1;32", kYellow = "1;33";

std::string Painted(const std::string& text, std::string_view paint) {
  return paint.empty() ? text : "\x1b[" + std::string(paint) + "m" + text + "\x1b[0m";
}

// The columns of the character that begins with this byte of UTF-8. Most from U+3000 on are wide.
size_t Columns(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return (byte & 0xc0) == 0x80 ? 0 : byte >= 0xe3 ? 2 : 1;
}

size_t Width(std::string_view text) {
  size_t width = 0;
  for (const char c : text) width += Columns(c);
  return width;
}

// The longest beginning that fits.
std::string_view Head(std::string_view text, size_t width) {
  size_t end = 0;
  for (; end < text.size() && Columns(text[end]) <= width; ++end) width -= Columns(text[end]);
  return text.substr(0, end);
}

// Cuts out the middle, because names of machines differ at either end.
std::string Shortened(std::string_view text, size_t width) {
  if (Width(text) <= width) return std::string(text);
  const std::string head = std::string(Head(text, width / 2)) + "~";
  while (!text.empty() && (Width(head) + Width(text) > width || Columns(text[0]) == 0)) {
    text.remove_prefix(1);
  }
  return head + std::string(text);
}

// `text` in indented lines, with `label` in front of the first.
std::string Paragraph(std::string_view label, std::string_view text) {
  const std::string printable = Printable(text);
  std::string out;
  for (std::string_view rest = Trim(printable); !rest.empty() || !label.empty(); label = {}) {
    std::string_view line = Head(rest, kScreenColumns - kIndent);
    if (line.size() < rest.size()) line = line.substr(0, rest.rfind(' ', line.size()));
    out.append(label).append(kIndent - std::min(label.size(), kIndent), ' ').append(line) += '\n';
    rest = Trim(rest.substr(line.size()));
  }
  return out;
}

std::string PaintedParagraph(const std::string& label, std::string_view paint,
                             std::string_view text) {
  return Painted(label, paint) + Paragraph(label, text).substr(label.size());
}

// `name` is empty for an enumerator of a later program.
std::string Word(const std::string& name) {
  std::string word = name.empty() ? "unknown" : absl::AsciiStrToLower(name);
  std::ranges::replace(word, '_', ' ');
  return word;
}

enum Column : size_t { kName, kId, kRole, kState, kLag, kData, kVersion, kColumns };
using Row = std::array<std::string, kColumns>;
using Widths = std::array<size_t, kColumns>;

Row RowOf(const Member& member) {
  return {Printable(member.name()),
          Printable(member.id()),
          Word(Member::Role_Name(member.role())),
          Word(Member::State_Name(member.state())),
          member.has_lag() ? Grouped(member.lag()) : "-",
          member.has_data_bytes() ? Size(member.data_bytes()) : "-",
          member.has_version() ? Printable(member.version())
          : member.older()     ? "older"
                               : "-"};
}

// If the rows are too wide, the ids go first. Then the widest columns shrink.
Widths WidthsOf(const std::vector<Row>& rows) {
  Widths widths{};
  for (const Row& row : rows) {
    for (size_t c = 0; c < kColumns; ++c) widths[c] = std::max(widths[c], Width(row[c]));
  }
  const auto fits = [&widths] {
    return std::accumulate(widths.begin(), widths.end(), 2 * (kColumns - 1)) <= kScreenColumns;
  };
  if (!fits()) widths[kId] = 0;
  while (!fits()) --*std::ranges::max_element(widths);
  return widths;
}

std::string Line(const Row& row, const Widths& widths, std::string_view state_paint) {
  std::vector<std::string> cells;
  for (size_t c = 0; c < kColumns; ++c) {
    if (widths[c] == 0) continue;
    const std::string text = Shortened(row[c], widths[c]);
    const std::string blanks(c == kVersion ? 0 : widths[c] - Width(text), ' ');
    cells.push_back(c == kLag || c == kData
                        ? blanks + text
                        : Painted(text, c == kState ? state_paint : kPlain) + blanks);
  }
  return Join(cells, "  ") + "\n";
}

std::string Members(const Report& report, bool colour) {
  std::vector<Row> rows = {{"MEMBER", "ID", "ROLE", "STATE", "LAG", "DATA", "VERSION"}};
  for (const Member& member : report.members()) rows.push_back(RowOf(member));
  const Widths widths = WidthsOf(rows);
  std::string out = Line(rows[0], widths, kPlain);
  for (int i = 0; i < report.members_size(); ++i) {
    const Member::State state = report.members(i).state();
    const bool bad = state == Member::DOWN || state == Member::STOPPED;
    const std::string_view paint = state == Member::OK ? kGreen : bad ? kRed : kYellow;
    out += Line(rows[i + 1], widths, colour ? paint : kPlain);
  }
  return out;
}

std::string Data(const Report& report) {
  std::string text = Counted(report.keys(), "key", "keys") + ", " +
                     Counted(report.leases(), "lease", "leases") + ", revision " +
                     Grouped(report.revision());
  const auto percent = [](const Member& member) {
    return member.data_bytes() * 100 / member.quota_bytes();
  };
  const Member* fullest = nullptr;
  for (const Member& member : report.members()) {
    if (member.quota_bytes() == 0) continue;
    if (fullest == nullptr || percent(member) > percent(*fullest)) fullest = &member;
  }
  if (fullest == nullptr) return text;
  return text + "; " + Grouped(percent(*fullest)) + "% of " + Size(fullest->quota_bytes()) +
         " used";
}

std::string Load(const cairnpb::Load& load) {
  std::string text = Rounded(load.writes_per_second()) + " writes/s";
  if (load.has_write_ms()) text += " (" + Rounded(load.write_ms()) + " ms)";
  text += ", " + Rounded(load.reads_per_second()) + " reads/s";
  if (load.has_read_ms()) text += " (" + Rounded(load.read_ms()) + " ms)";
  const float failed = load.failed_writes_per_second() + load.failed_reads_per_second();
  return failed > 0 ? text + ", " + Rounded(failed) + " failures/s" : text;
}

std::string Services(const Report& report) {
  std::string out;
  for (const cairnpb::Service& service : report.services()) {
    std::vector<std::string> parts;
    if (service.has_requests_per_second()) {
      parts.push_back(Rounded(service.requests_per_second()) + " requests/s");
      if (service.has_request_ms()) parts.back() += " (" + Rounded(service.request_ms()) + " ms)";
    }
    for (const cairnpb::Figure& figure : service.figures())
      parts.push_back(figure.name() + ": " + Grouped(figure.value()));
    parts.push_back("on " + Counted(service.members_size(), "member", "members"));
    out += Paragraph(Shortened(Printable(service.name()), kIndent - 1), Join(parts, ", "));
  }
  return out;
}

std::string ObjectsLine(const cairnpb::Objects& objects, int64_t now_ms) {
  using Reported = cairnpb::Objects::Disk;
  uint64_t working = 0, free = 0, total = 0;
  for (const Reported& disk : objects.disks()) {
    if (disk.state() != Reported::OK && disk.state() != Reported::FULL) continue;
    ++working;
    free += disk.free_bytes();
    total += disk.total_bytes();
  }
  const std::string held =
      objects.backup_bytes() > 0 ? " (" + Size(objects.backup_bytes()) + " for backups)" : "";
  const std::string moving =
      objects.moving_copies() > 0 ? ", " + Grouped(objects.moving_copies()) + " moving" : "";
  std::string scrub = "not scrubbed yet";
  if (objects.has_scrub_ended_ms()) scrub = "scrubbed " + Ago(objects.scrub_ended_ms(), now_ms);
  if (objects.has_scrub_progress())
    scrub =
        "a scrub is at " + std::to_string(static_cast<int>(100 * objects.scrub_progress())) + "%";
  return Paragraph(
             "Objects",
             Size(objects.bytes()) + ", trash " + Size(objects.trash_bytes()) + held + "; " +
                 Counted(objects.wanted_copies(), "copy", "copies") +
                 (objects.coded_extents() > 0 ? " of each new byte, " : " of each byte, ") +
                 Counted(objects.missing_copies(), "copy", "copies") + " missing" + moving +
                 (objects.master_key().empty() ? "" : "; master key " + objects.master_key())) +
         Paragraph("", Grouped(working) + " of " + Counted(objects.disks_size(), "disk", "disks") +
                           " in use, with " + Size(free) + " free of " + Size(total) + "; " +
                           scrub) +
         (objects.has_may_fail() ? Paragraph("", CodingLine(objects)) : "");
}

std::string JobsLine(const cairnpb::Jobs& jobs) {
  uint64_t slots = 0, busy = 0;
  for (const cairnpb::Jobs::Worker& worker : jobs.workers()) {
    slots += worker.slots();
    busy += worker.busy_slots();
  }
  return Paragraph("Jobs", Grouped(jobs.running_jobs()) + " running; " + Grouped(busy) + " of " +
                               Counted(slots, "slot", "slots") + " busy, on " +
                               Counted(jobs.workers_size(), "worker", "workers"));
}

std::string Backup(const Report& report) {
  const auto ago = [&report](int64_t time_ms) { return Ago(time_ms, report.time_ms()); };
  std::vector<std::string> parts;
  if (report.has_cluster_backup_ms())
    parts.push_back("whole cluster " + ago(report.cluster_backup_ms()));
  if (report.default_backup_ms() > report.cluster_backup_ms())
    parts.push_back("default store alone " + ago(report.default_backup_ms()));
  if (!parts.empty()) return Join(parts, "; ");
  const bool some = std::ranges::any_of(report.stores(), &cairnpb::Store::has_backup_ms);
  return some ? "only of named stores; see `cairn store status`" : "none is known";
}

// Of all members: the disk with the least room, and the needed certificate that ends first.
std::string Reserves(const Report& report) {
  std::string disk_line, certificate_line;
  uint64_t least_free = UINT64_MAX;
  int64_t first_end = INT64_MAX;
  for (const Member& member : report.members()) {
    for (const cairnpb::Disk& disk : member.machine().disks()) {
      if (disk.free_bytes() >= least_free) continue;
      least_free = disk.free_bytes();
      disk_line = Paragraph("Disks", "the least space is on " + member.name() + ": " +
                                         Size(least_free) + " free of " + Size(disk.total_bytes()));
    }
    for (const cairnpb::Certificate& certificate : member.machine().certificates()) {
      if (certificate.spare() || certificate.ends_ms() >= first_end) continue;
      first_end = certificate.ends_ms();
      const int64_t left_ms = first_end - report.time_ms();
      certificate_line =
          Paragraph("TLS", "the first certificate " +
                               (left_ms < 0 ? "has ended" : "ends in " + Span(left_ms / 1000)) +
                               ": " + certificate.flag() + " of " + member.name());
    }
  }
  return disk_line + certificate_line;
}

std::string Upkeep(const Report& report) {
  constexpr size_t kMostLines = 3;
  std::vector<std::string> lines = BackgroundLines(report);
  if (lines.size() > kMostLines) {
    lines[kMostLines - 1] = "and " + Grouped(lines.size() - kMostLines + 1) + " more; see --json";
    lines.resize(kMostLines);
  }
  std::string out;
  for (const std::string& line : lines) out += Paragraph(out.empty() ? "Upkeep" : "", line);
  return out;
}

std::string Facts(const Report& report) {
  std::vector<std::string> alarms;
  for (const cairnpb::Alarm& alarm : report.alarms()) {
    alarms.push_back(alarm.type() + " for " + alarm.member());
  }
  return Paragraph("Cluster", report.cluster_id() + ", format version " +
                                  Grouped(report.format_version()) + ", seen from " +
                                  report.seen_from()) +
         Paragraph("Leader", (report.has_leader() ? report.leader() : "none") + ", term " +
                                 Grouped(report.term())) +
         Paragraph("Data", Data(report)) +
         (report.store_count() > 0
              ? Paragraph("Stores", Grouped(report.store_count()) +
                                        " beside the default one; see `cairn store ls`")
              : "") +
         (report.has_load() ? Paragraph("Load", Load(report.load())) : "") + Services(report) +
         (report.has_objects() ? ObjectsLine(report.objects(), report.time_ms()) : "") +
         (report.has_jobs() ? JobsLine(report.jobs()) : "") +
         Paragraph("Alarms", alarms.empty() ? "none" : Join(alarms, ", ")) +
         // An older member tells nothing of these. In an outage, the problems need the room.
         (std::ranges::any_of(report.members(), &Member::has_machine)
              ? (report.health() == Report::FAILING ? "" : Upkeep(report) + Reserves(report)) +
                    Paragraph("Backup", Backup(report))
              : "");
}

std::string ToDo(const Problem& problem) {
  const std::string see = problem.page().empty() ? "" : " See " + problem.page();
  if (problem.command().empty()) return Paragraph("  to do", problem.advice() + see);
  return Paragraph("  to do", problem.advice()) + Paragraph("", problem.command()) +
         Paragraph("", see);
}

std::string Problems(const Report& report, bool colour) {
  std::string out;
  std::vector<Problem> own(report.problems().begin(), report.problems().end());
  std::erase_if(own, [](const Problem& problem) { return !problem.cause().empty(); });
  for (auto next = own.begin(); next != own.end();) {
    const Problem& problem = *next++;
    const std::string_view paint = problem.severity() == Problem::CRITICAL  ? kRed
                                   : problem.severity() == Problem::WARNING ? kYellow
                                                                            : kBold;
    out += PaintedParagraph(Problem::Severity_Name(problem.severity()), colour ? paint : kPlain,
                            problem.what());
    const bool last = std::ranges::count(next, own.end(), problem.code(), &Problem::code) == 0;
    for (const Problem& effect : report.problems()) {
      if (last && effect.cause() == problem.code()) out += Paragraph("  so", effect.what());
    }
    if (next == own.end() || ToDo(*next) != ToDo(problem)) out += ToDo(problem);
  }
  return out.empty() ? out : "\n" + out;
}

std::string MembersOf(const cairnpb::Store& store) {
  std::vector<std::string> members;
  for (const cairnpb::Store::Copy& copy : store.copies()) members.push_back(copy.member());
  return Join(members, ",");
}

std::string PortLines(const cairnpb::Store& store) {
  std::vector<std::string> urls;
  std::string failures;
  for (const cairnpb::Store::Listener& listener : store.listeners()) {
    urls.insert(urls.end(), listener.client_urls().begin(), listener.client_urls().end());
    if (!listener.reason().empty())
      failures += Paragraph("Failed", listener.member() + ": " + listener.reason());
  }
  const std::string at = urls.empty() ? "" : ", at " + Join(urls, ",");
  return Paragraph("Port", std::to_string(store.port()) + at) + failures;
}

std::string ShardsTable(const cairnpb::Store& store) {
  using Range = cairnpb::Store::Range;
  std::vector<std::vector<std::string>> rows = {
      {"SHARD", "FIRST KEY", "STATE", "LEADER", "MEMBERS", "KEYS", "DATA", "LOAD"}};
  std::string notes;
  for (const cairnpb::Store& shard : store.shards()) {
    const Range& range = shard.range();
    const bool serves = range.role() == Range::SERVING || range.role() == Range::UNKNOWN;
    float load = 0;
    for (const cairnpb::Store::Copy& copy : shard.copies()) {
      load = std::max(load, copy.load());
      if (copy.reason().empty()) continue;
      notes += Paragraph("Failed", shard.name() + " on " + copy.member() + ": " + copy.reason());
    }
    rows.push_back(
        {shard.name(), range.has_first_key() ? '"' + range.first_key() + '"' : "-",
         Word(serves ? cairnpb::Store::State_Name(shard.state()) : Range::Role_Name(range.role())),
         shard.has_leader() ? shard.leader() : "-", MembersOf(shard),
         shard.has_keys() ? Grouped(shard.keys()) : "-",
         shard.has_data_bytes() ? Size(shard.data_bytes()) : "-",
         Grouped(static_cast<uint64_t>(load * 100)) + "%"});
    if (!range.note().empty()) notes += Paragraph("Not split", shard.name() + ": " + range.note());
  }
  return Table(rows) + (notes.empty() ? "" : "\n" + notes);
}

}  // namespace

std::string Table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths(rows[0].size());
  for (const auto& row : rows) {
    for (size_t c = 0; c < row.size(); ++c) widths[c] = std::max(widths[c], Width(row[c]));
  }
  std::string out;
  for (const auto& row : rows) {
    std::string line;
    for (size_t c = 0; c < row.size(); ++c)
      line.append(Printable(row[c])).append(widths[c] + 2 - Width(row[c]), ' ');
    out.append(Trim(line)) += '\n';
  }
  return out;
}

std::string DisksScreen(const cairnpb::Objects& objects) {
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "PATH", "STATE", "USED", "FREE", "SIZE", "COPIES", "FAULTS", "ZONE"}};
  for (const cairnpb::Objects::Disk& disk : objects.disks()) {
    rows.push_back({disk.member(), disk.path(),
                    Word(cairnpb::Objects::Disk::State_Name(disk.state())), Size(disk.used_bytes()),
                    Size(disk.free_bytes()), Size(disk.total_bytes()), Grouped(disk.copies()),
                    Grouped(disk.faults()), disk.zone()});
  }
  return Table(rows);
}

std::string StoresScreen(const google::protobuf::RepeatedPtrField<cairnpb::Store>& stores) {
  std::vector<std::vector<std::string>> rows = {
      {"STORE", "KIND", "STATE", "LEADER", "MEMBERS", "KEYS", "DATA"}};
  const bool ports = std::ranges::any_of(stores, &cairnpb::Store::has_port);
  if (ports) rows.front().emplace_back("PORT");
  for (const cairnpb::Store& store : stores) {
    rows.push_back({store.name(), store.kind(), Word(cairnpb::Store::State_Name(store.state())),
                    store.has_leader() ? store.leader() : "-", MembersOf(store),
                    store.has_keys() ? Grouped(store.keys()) : "-",
                    store.has_data_bytes() ? Size(store.data_bytes()) : "-"});
    if (ports) rows.back().push_back(store.has_port() ? std::to_string(store.port()) : "-");
  }
  return Table(rows);
}

std::string StoreScreen(const cairnpb::Store& store, int64_t now_ms) {
  std::string out = Paragraph("Store", store.name() + ", id " + std::to_string(store.id()) +
                                           ", kind " + store.kind()) +
                    Paragraph("State", Word(cairnpb::Store::State_Name(store.state())));
  if (store.has_keys()) {
    out += Paragraph(
        "Data", Counted(store.keys(), "key", "keys") + ", revision " + Grouped(store.revision()) +
                    "; " + Size(store.data_bytes()) +
                    (store.has_quota_bytes() ? " of " + Size(store.quota_bytes()) : "") + " used");
    out += Paragraph("Alarms", store.alarms().empty()
                                   ? "none"
                                   : Join({store.alarms().begin(), store.alarms().end()}, ", "));
  }
  if (store.has_users()) out += Paragraph("Users", store.users() ? "on" : "off");
  if (store.has_port()) out += PortLines(store);
  if (store.balanced() || !store.shards().empty())
    out += Paragraph("Balance", store.balanced() ? "on" : "off");
  if (store.has_backup_ms()) out += Paragraph("Backup", Ago(store.backup_ms(), now_ms));
  std::vector<std::vector<std::string>> rows = {
      {"MEMBER", "STATE", "APPLIED", "DATA", "ADDRESSES"}};
  for (const cairnpb::Store::Copy& copy : store.copies()) {
    const auto& urls = copy.client_urls();
    rows.push_back({copy.member(), Word(cairnpb::Store::Copy::State_Name(copy.state())),
                    copy.has_applied_index() ? Grouped(copy.applied_index()) : "-",
                    copy.has_data_bytes() ? Size(copy.data_bytes()) : "-",
                    urls.empty() ? "-" : Join({urls.begin(), urls.end()}, ",")});
    if (!copy.reason().empty()) out += Paragraph("Failed", copy.member() + ": " + copy.reason());
  }
  return out + "\n" + Table(rows) + (store.shards().empty() ? "" : "\n" + ShardsTable(store));
}

std::string PromisesScreen(const Report& report, bool colour) {
  using Judged = cairnpb::Promise;
  std::string out;
  for (const Judged& promise : report.promises()) {
    const std::string_view paint = promise.state() == Judged::KEPT     ? kGreen
                                   : promise.state() > Judged::AT_RISK ? kYellow
                                                                       : kBold;
    out += PaintedParagraph(absl::AsciiStrToUpper(Word(Judged::State_Name(promise.state()))),
                            colour ? paint : kPlain, promise.text());
    for (const cairnpb::Evidence& evidence : promise.evidence()) {
      const std::string from = evidence.member().empty() ? "" : evidence.member() + ", ";
      const bool awaited =
          evidence.state() == Judged::PENDING || evidence.state() == Judged::MISSING;
      const std::string age = awaited ? "no evidence" : Span(evidence.age_seconds()) + " old";
      out += Paragraph("  " + Word(Judged::State_Name(evidence.state())),
                       evidence.text() + " (" + from + age + ")");
    }
  }
  return out.empty() ? out : "\n" + out;
}

std::string Screen(const Report& report, bool colour) {
  const std::string_view paint = report.health() == Report::HEALTHY    ? kGreen
                                 : report.health() == Report::DEGRADED ? kYellow
                                                                       : kRed;
  std::string out = PaintedParagraph(Report::Health_Name(report.health()), colour ? paint : kPlain,
                                     report.summary());
  if (!report.members().empty()) out += "\n" + Members(report, colour) + "\n" + Facts(report);
  out += Problems(report, colour);
  for (int i = 0; i < std::min(report.events_size(), kMostEvents); ++i) {
    const cairnpb::Event& event = report.events(i);
    const std::string text = Ago(event.time_ms(), report.time_ms()) + ": " + event.text();
    const std::string more = i == 0 ? "\n" + Paragraph("Latest", text) : Paragraph("", text);
    if (static_cast<size_t>(std::ranges::count(out + more, '\n')) > kRows) break;
    out += more;
  }
  return out;
}

}  // namespace cairn::monitor
