// The inspection that tells whether some blocks of an extent may have been freed. An extent of small
// objects has tens of thousands of references, and the store's loop must not read them all at once.
// So an answer may be the next question.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/objects/extent.h"

namespace cairn::mvcc {
class Store;
}

namespace cairn::objects {

// The two final answers. Any other is a question.
inline constexpr std::string_view kAllBlocksLive = "\1";
inline constexpr std::string_view kSomeBlocksDead = "\2";

// For Client::Inspect.
std::string EncodeLivenessQuestion(uint64_t extent, BlockRange blocks);
// For AnswerInspection.
Result<std::string> AnswerLivenessQuestion(mvcc::Store& store, std::string_view question);

}  // namespace cairn::objects
