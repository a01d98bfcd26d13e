#include "src/objects/chain/access.h"

#include <array>

#include "src/base/audit.h"

namespace cairn::objects {
namespace {

using enum Access;

struct AccessRow {
  Deed::Layer layer;
  uint32_t number;
  std::string_view name;
  std::array<Access, 3> of;  // a data node, a worker, a gateway
};

// tests/data_port_table_test.py compares this with all calls, and with docs/operating/tokens.md.
// clang-format off
constexpr std::array kAccessRows = std::to_array<AccessRow>({
    {Deed::kFrame,        4, "Open",           {kOwn, kOwn, kYes}},
    {Deed::kFrame,       10, "Ping",           {kYes, kYes, kYes}},
    {Deed::kFrame,       11, "Read",           {kOwn,  kNo, kYes}},
    {Deed::kFrame,       12, "Report",         { kNo,  kNo,  kNo}},
    {Deed::kFrame,       13, "List",           { kNo,  kNo,  kNo}},
    {Deed::kFrame,       14, "Punch",          { kNo,  kNo,  kNo}},
    {Deed::kFrame,       15, "Delete",         { kNo,  kNo,  kNo}},
    {Deed::kFrame,       16, "Pull",           { kNo,  kNo,  kNo}},
    {Deed::kFrame,       18, "Verify",         { kNo,  kNo,  kNo}},
    {Deed::kFrame,       19, "Fill",           { kNo,  kNo,  kNo}},
    {Deed::kFrame,       32, "Visit",          {kYes, kYes, kYes}},
    {Deed::kFrame,       33, "CatalogRead",    { kNo, kYes, kYes}},
    {Deed::kFrame,       34, "Propose",        {kYes, kYes, kYes}},
    {Deed::kFrame,       35, "AskLeader",      { kNo, kYes, kYes}},
    {Deed::kFrame,       36, "Inspect",        {kYes, kYes, kYes}},
    {Deed::kFrame,       37, "Permit",         {kYes, kYes, kYes}},
    {Deed::kFrame,       38, "ReadInput",      { kNo, kOwn,  kNo}},
    {Deed::kFrame,       43, "FillBlocks",     { kNo,  kNo,  kNo}},
    {Deed::kFrame,       44, "Expect",         { kNo,  kNo,  kNo}},
    {Deed::kFrame,       45, "Push",           {kOwn,  kNo, kOwn}},
    {Deed::kFrame,       46, "Make",           { kNo,  kNo,  kNo}},
    {Deed::kFrame,       47, "Rebuild",        { kNo,  kNo,  kNo}},
    {Deed::kFrame,       48, "Fetch",          { kNo, kOwn,  kNo}},
    {Deed::kCommand,     53, "FollowCommand",  { kNo,  kNo,  kNo}},
    {Deed::kCommand,    104, "LedgerCommand",  {kYes, kYes, kYes}},
    {Deed::kCommand,    112, "CatalogBatch",   { kNo,  kNo, kYes}},
    {Deed::kCommand,    113, "CatalogSweep",   { kNo,  kNo,  kNo}},
    {Deed::kCommand,    114, "JobsCommand",    { kNo, kOwn, kYes}},
    {Deed::kCatalog,      0, "Slices",         { kNo, kOwn, kYes}},
    {Deed::kCatalog,      1, "ForClient",      { kNo,  kNo, kYes}},
    {Deed::kCatalog,      2, "Lifecycle",      { kNo,  kNo, kYes}},
    {Deed::kCatalog,      3, "AsOperator",     { kNo,  kNo,  kNo}},
    {Deed::kQuery,        0, "Nothing",        { kNo,  kNo,  kNo}},
    {Deed::kQuery,        1, "KeepAlive",      { kNo, kOwn, kYes}},
    {Deed::kQuery,        2, "TimeToLive",     { kNo,  kNo,  kNo}},
    {Deed::kQuery,        3, "Comparison",     { kNo,  kNo,  kNo}},
    {Deed::kQuery,      105, "WorkerQuery",    { kNo,  kNo,  kNo}},
    {Deed::kQuery,      114, "BeatQuery",      { kNo, kOwn,  kNo}},
    {Deed::kQuery,      115, "InquiryQuery",   { kNo,  kNo, kYes}},
    {Deed::kInspection,   1, "Locate",         { kNo, kOwn, kYes}},
    {Deed::kInspection,   2, "Review",         { kNo, kYes, kYes}},
    {Deed::kInspection,   3, "Ports",          {kYes, kYes, kYes}},
    {Deed::kInspection,   4, "DataNodes",      {kYes,  kNo, kYes}},
    {Deed::kInspection,   7, "Keys",           { kNo,  kNo,  kNo}},
    {Deed::kInspection,   8, "Liveness",       { kNo,  kNo, kYes}},
    {Deed::kInspection,   9, "Traffic",        { kNo,  kNo, kYes}},
    {Deed::kPermit,       0, "Append",         {kYes,  kNo, kYes}},
    {Deed::kPermit,       1, "Copy",           {kYes,  kNo, kYes}},
    {Deed::kPermit,       2, "Input",          {kYes,  kNo, kYes}},
    {Deed::kPermit,       3, "MapOutput",      { kNo, kYes,  kNo}},
    {Deed::kLedger,       1, "start",          { kNo,  kNo,  kNo}},
    {Deed::kLedger,       2, "resume",         { kNo,  kNo,  kNo}},
    {Deed::kLedger,       3, "hold",           { kNo,  kNo,  kNo}},
    {Deed::kLedger,       4, "register_node",  {kOwn,  kNo, kOwn}},
    {Deed::kLedger,       5, "open_session",   { kNo, kYes, kYes}},
    {Deed::kLedger,       6, "create_extent",  { kNo, kOwn, kYes}},
    {Deed::kLedger,       7, "seal",           { kNo, kOwn, kYes}},
    {Deed::kLedger,       8, "pin",            { kNo,  kNo, kYes}},
    {Deed::kLedger,       9, "release",        { kNo, kOwn, kYes}},
    {Deed::kLedger,      10, "damage",         {kOwn, kOwn, kYes}},
    {Deed::kLedger,      11, "update_disks",   { kNo,  kNo,  kNo}},
    {Deed::kLedger,      12, "survey",         { kNo,  kNo,  kNo}},
    {Deed::kLedger,      13, "purge",          { kNo,  kNo,  kNo}},
    {Deed::kLedger,      14, "begin_copy",     { kNo,  kNo,  kNo}},
    {Deed::kLedger,      15, "end_copy",       { kNo,  kNo,  kNo}},
    {Deed::kLedger,      16, "collected",      { kNo,  kNo,  kNo}},
    {Deed::kLedger,      17, "end_awaiting",   { kNo,  kNo,  kNo}},
    {Deed::kLedger,      18, "drain",          { kNo,  kNo,  kNo}},
    {Deed::kLedger,      19, "scrubbed",       { kNo,  kNo,  kNo}},
    {Deed::kLedger,      30, "claim",          { kNo,  kNo,  kNo}},
    {Deed::kLedger,      31, "disclaim",       { kNo,  kNo,  kNo}},
    {Deed::kLedger,      32, "reclaim",        { kNo,  kNo,  kNo}},
    {Deed::kLedger,      40, "refuse_twins",   { kNo,  kNo,  kNo}},
    {Deed::kLedger,      41, "saved",          { kNo,  kNo,  kNo}},
    {Deed::kLedger,      42, "loss",           { kNo,  kNo,  kNo}},
    {Deed::kLedger,      60, "coding",         { kNo,  kNo,  kNo}},
    {Deed::kLedger,      61, "recode",         { kNo,  kNo,  kNo}},
    {Deed::kLedger,      62, "share_machines", { kNo,  kNo,  kNo}},
    {Deed::kLedger,      63, "mark_old_disks", { kNo,  kNo,  kNo}},
    {Deed::kLedger,      64, "old_disk_read",  { kNo,  kNo,  kNo}},
    {Deed::kLedger,      70, "add_key",        { kNo,  kNo,  kNo}},
    {Deed::kLedger,      71, "note_holder",    { kNo,  kNo,  kNo}},
    {Deed::kLedger,      80, "tokens",         { kNo,  kNo,  kNo}},
});
// clang-format on

const AccessRow* FindAccessRow(Deed deed) {
  for (const AccessRow& row : kAccessRows) {
    if (row.layer == deed.layer && row.number == deed.number) return &row;
  }
  return nullptr;
}

}  // namespace

Access AccessOf(const Peer& peer, Deed deed) {
  if (peer.kind == PeerKind::kMember) return kYes;
  const AccessRow* row = FindAccessRow(deed);
  if (row == nullptr) return kNo;
  if (peer.kind != PeerKind::kUnused) return row->of[static_cast<size_t>(peer.kind) - 1];
  // Its first visit gives it a kind.
  return row->name == "Visit" || row->name == "Ping" ? kYes : kNo;
}

Status Deny(const Peer& peer, Deed deed) {
  const AccessRow* row = FindAccessRow(deed);
  const std::string call = row != nullptr ? std::string(row->name) : std::to_string(deed.number);
  const std::string why =
      std::string(NameOfKind(peer.kind)) + " may not make the call " + call +
      (AccessOf(peer, deed) == kOwn ? " for something that is not its own" : "");
  audit::Write(
      audit::Kind::kRefusal,
      {.service = "data", .call = call, .user = peer.name, .peer = peer.address, .error = why});
  return {StatusCode::kPermissionDenied, why};
}

std::string_view NameOfKind(PeerKind kind) {
  constexpr std::array kNames = {"an unused token", "a data node", "a worker", "a gateway",
                                 "a member"};
  return kNames[static_cast<size_t>(kind)];
}

}  // namespace cairn::objects
