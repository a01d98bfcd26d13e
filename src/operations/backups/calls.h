// The calls of backups. proto/cairn/backup.proto and blocks.proto say what each does.
#pragma once

#include <string_view>

#include "src/services/frontend/call.h"

namespace cairnpb {
class BackupDone;
class BackupPiece;
class BackupPlan;
class BackupPlanRequest;
class BackupReadRequest;
}  // namespace cairnpb
namespace cairn::blockspb {
class Blocks;
class HoldReply;
class HoldRequest;
class ListReply;
class ListRequest;
class ReadReply;
class RefillRequest;
}  // namespace cairn::blockspb

namespace cairn::frontend {

inline bool IsFirstPiece(std::string_view read) { return !HasAnyOf<4>(read); }

// These need a leader, because a member with old users could hand out the newest data of the others.
inline constexpr Serving kByLearnersToo{.members = Serving::kLearnersToo};
inline constexpr Call<cairnpb::BackupPlanRequest, cairnpb::BackupPlan> kPlanBackupCall{
    "/cairnpb.Backup/Plan", Permission::kRoot, AlwaysChanges, kByLearnersToo};
inline constexpr Call<cairnpb::BackupReadRequest, cairnpb::BackupPiece> kReadBackupCall{
    "/cairnpb.Backup/Read", Permission::kRoot, IsFirstPiece, kByLearnersToo};
inline constexpr Call<cairnpb::BackupDone, cairnpb::BackupDone> kBackupDoneCall{
    "/cairnpb.Backup/Done", Permission::kRoot, AlwaysChanges, kByLearnersToo};

inline constexpr Call<blockspb::HoldRequest, blockspb::HoldReply> kHoldBlocksCall{
    "/cairnpb.Blocks/Hold", Permission::kRoot, OnlyReads};
inline constexpr Call<blockspb::ListRequest, blockspb::ListReply> kListBlocksCall{
    "/cairnpb.Blocks/List", Permission::kRoot, OnlyReads};
inline constexpr Call<blockspb::Blocks, blockspb::ReadReply> kReadBlocksCall{
    "/cairnpb.Blocks/Read", Permission::kRoot, OnlyReads};
// An extent's last piece counts as the change.
inline constexpr Call<blockspb::RefillRequest, Empty> kRefillBlocksCall{
    "/cairnpb.Blocks/Refill", Permission::kRoot, HasAnyOf<5>};

}  // namespace cairn::frontend
