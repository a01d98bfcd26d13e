#include "src/services/mount/client/attribute_reply.h"

#include <gtest/gtest.h>

namespace cairn::mount::attribute_reply_test {

using enum AttributeReply;
using Use = AttributeUse;

struct Case {
  Use use;
  PageRisk risk;
  bool current;
};

// Checks the rule in every state.
void ExpectAlways(bool (*rule)(const Case&, AttributeReply)) {
  for (const Use use : {Use::kKernel, Use::kRead, Use::kStat, Use::kNewName, Use::kSet}) {
    for (const PageRisk risk :
         {PageRisk::kNone, PageRisk::kMtime, PageRisk::kSize, PageRisk::kBoth}) {
      for (const bool current : {false, true}) {
        EXPECT_TRUE(rule({use, risk, current}, ChooseAttributeReply(use, risk, current)))
            << "use " << static_cast<int>(use) << ", risk " << static_cast<int>(risk)
            << ", current " << current;
      }
    }
  }
}

bool IsTrue(AttributeReply reply) { return reply == kCached || reply == kUncached; }

TEST(AttributeReplies, NoProgramSeesAnOldMtime) {
  ExpectAlways([](const Case& c, AttributeReply reply) {
    return reply != kOldMtime || (c.use != Use::kStat && c.use != Use::kSet);
  });
}

TEST(AttributeReplies, OnlyThoseThatAreAppliedLateLackATimeout) {
  ExpectAlways([](const Case& c, AttributeReply reply) {
    return reply != (c.use == Use::kNewName || c.use == Use::kSet ? kCached : kUncached);
  });
}

TEST(AttributeReplies, OnlyAGetattrCanPassTheKernelBy) {
  ExpectAlways([](const Case& c, AttributeReply reply) {
    const bool may_pass = c.use == Use::kRead || (c.use == Use::kStat && c.current);
    const bool size_at_risk = c.risk == PageRisk::kSize || c.risk == PageRisk::kBoth;
    return (reply == kHideSize) == (may_pass && size_at_risk) && (reply != kHideMtime || may_pass);
  });
}

TEST(AttributeReplies, TheMtimeIsHiddenExactlyWhereThatSavesPages) {
  ExpectAlways([](const Case& c, AttributeReply reply) {
    const bool at_risk = c.risk == PageRisk::kMtime || c.risk == PageRisk::kBoth;
    const bool must_tell = c.use == Use::kSet || (c.use == Use::kStat && !c.current);
    return reply == kHideSize || IsTrue(reply) == (must_tell || !at_risk);
  });
}

}  // namespace cairn::mount::attribute_reply_test
