// The calls behind `cairn store`. proto/cairn/stores.proto says what each does.
#pragma once

#include "src/services/frontend/call.h"

namespace cairnpb {
class Resharding;
class StoreChanged;
class StoreList;
class StoreRequest;
class UploadRequest;
class UploadResponse;
}  // namespace cairnpb

namespace cairn::frontend {

inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreList> kListStoresCall{
    "/cairnpb.Stores/List", Permission::kRoot, OnlyReads, {.needs_leader = false}};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kCreateStoreCall{
    "/cairnpb.Stores/Create", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kCreateClosedCall{
    "/cairnpb.Stores/CreateClosed", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kCreateVolumeCall{
    "/cairnpb.Stores/CreateVolume", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kCreateShardedCall{
    "/cairnpb.Stores/CreateSharded", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kRemoveStoreCall{
    "/cairnpb.Stores/Remove", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kMoveStoreCall{
    "/cairnpb.Stores/Move", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kSetQuotaCall{
    "/cairnpb.Stores/SetQuota", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kSetBalancedCall{
    "/cairnpb.Stores/SetBalanced", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kSetPortCall{
    "/cairnpb.Stores/SetPort", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kFillStoreCall{
    "/cairnpb.Stores/Fill", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kCheckFillCall{
    "/cairnpb.Stores/CheckFill", Permission::kRoot, OnlyReads};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::StoreChanged> kShardStoreCall{
    "/cairnpb.Stores/Shard", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::Resharding> kSplitCall{
    "/cairnpb.Stores/Split", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::StoreRequest, cairnpb::Resharding> kMergeCall{
    "/cairnpb.Stores/Merge", Permission::kRoot, AlwaysChanges};
inline constexpr Call<cairnpb::UploadRequest, cairnpb::UploadResponse> kUploadCall{
    "/cairnpb.Stores/Upload", Permission::kRoot, OnlyReads};

}  // namespace cairn::frontend
