// Decides how a reply gives an inode's attributes to the kernel. cache_gate.h has the reasons.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::mount {

// What the kernel does with the attributes in a reply.
enum class AttributeUse : uint8_t {
  kKernel,   // it keeps them, and shows them only until their timeout
  kRead,     // likewise, and the request is a GETATTR with a handle
  kStat,     // it may also pass them on at once
  kNewName,  // it may apply them late, so they get no timeout
  kSet,      // likewise, but it drops no pages for them
};

// What the true attributes would do to the kernel's pages.
enum class PageRisk : uint8_t {
  kNone,
  kMtime,  // the new mtime would drop pages that are good
  kSize,   // the new size would clear the rest of the last page, where an append may be
  kBoth,
};

enum class AttributeReply : uint8_t {
  kCached,     // the true attributes, with a timeout unless the gate is shut
  kUncached,   // the true attributes, without a timeout
  kOldMtime,   // with the mtime that the kernel has, and without a timeout
  kHideMtime,  // only the caller gets them, and that counts as a reply with the old mtime
  kHideSize,   // only the caller gets them
};

// `kernel_is_current`: the kernel is sure to have the mode, the owner, the links and the size.
constexpr AttributeReply ChooseAttributeReply(AttributeUse use, PageRisk risk,
                                              bool kernel_is_current) {
  using enum AttributeReply;
  // The kernel acts on these after a `stat`, so it must not keep old ones.
  if (use == AttributeUse::kStat && !kernel_is_current) return kCached;
  // clang-format off
  constexpr AttributeReply kReplies[][4] = {
      //             kNone      kMtime      kSize      kBoth
      /* kKernel  */ {kCached,   kOldMtime,  kCached,   kOldMtime},
      /* kRead    */ {kCached,   kOldMtime,  kHideSize, kHideSize},
      /* kStat    */ {kCached,   kHideMtime, kHideSize, kHideSize},
      /* kNewName */ {kUncached, kOldMtime,  kUncached, kOldMtime},
      /* kSet     */ {kUncached, kUncached,  kUncached, kUncached},
  };
  // clang-format on
  return kReplies[static_cast<size_t>(use)][static_cast<size_t>(risk)];
}

}  // namespace cairn::mount
