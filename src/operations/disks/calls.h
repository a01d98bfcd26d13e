// The calls behind `cairn disk`, `node` and `objects`.
#pragma once

#include <string>

#include "src/services/objects/calls.h"

namespace diskspb {
class CheckReport;
class CheckRequest;
class Choice;
}  // namespace diskspb
namespace cairn::objects::pb {
class Coding;
class TokenChange;
class Tokens;
}  // namespace cairn::objects::pb

namespace cairn::objects::calls {

// It answers with the figures from before its change.
inline constexpr frontend::Call<frontend::Empty, cairnpb::Objects> kResume{
    "/cairnpb.Objects/Resume", frontend::Permission::kRoot, frontend::AlwaysChanges};
// It may be repeated.
inline constexpr frontend::Call<pb::Coding, frontend::Empty> kCoding{
    "/cairnpb.Objects/Coding", frontend::Permission::kRoot, frontend::AlwaysChanges};
// Ends the holds of backups. It may be repeated.
inline constexpr frontend::Call<frontend::Empty, frontend::Empty> kRelease{
    "/cairnpb.Objects/Release", frontend::Permission::kRoot, frontend::AlwaysChanges};
// The answers of these two have only the chosen disks.
inline constexpr frontend::Call<diskspb::Choice, cairnpb::Objects> kDrain{
    "/cairnpb.Objects/Drain", frontend::Permission::kRoot, frontend::AlwaysChanges};
inline constexpr frontend::Call<diskspb::Choice, cairnpb::Objects> kRemoveDisks{
    "/cairnpb.Objects/RemoveDisks", frontend::Permission::kRoot, frontend::AlwaysChanges};
inline constexpr frontend::Call<diskspb::CheckRequest, diskspb::CheckReport> kCheck{
    "/cairnpb.Objects/Check", frontend::Permission::kRoot, frontend::HasAnyOf<4, 5>};
// Ends the alarms of the store `files`. It may be repeated.
inline constexpr frontend::Call<frontend::Empty, frontend::Empty> kDisarm{
    "/cairnpb.Objects/Disarm", frontend::Permission::kRoot, frontend::AlwaysChanges};
// The answer is a line for the operator. It may be repeated.
inline constexpr frontend::Call<frontend::Empty, std::string> kRotateKey{
    "/cairnpb.Objects/RotateKey", frontend::Permission::kRoot, frontend::AlwaysChanges};
// The request is a node's name, and the answer the text of its token.
inline constexpr frontend::Call<std::string, std::string> kToken{
    "/cairnpb.Objects/Token", frontend::Permission::kRoot, frontend::AlwaysChanges};
// The answer has no secret. Tokens from before a restore have no `cluster`.
inline constexpr frontend::Call<frontend::Empty, pb::Tokens> kTokens{
    "/cairnpb.Objects/Tokens", frontend::Permission::kRoot, frontend::OnlyReads};
// It may be repeated. With `add`, the answer is the text of the token.
inline constexpr frontend::Call<pb::TokenChange, std::string> kChangeTokens{
    "/cairnpb.Objects/ChangeTokens", frontend::Permission::kRoot, frontend::AlwaysChanges};

}  // namespace cairn::objects::calls
