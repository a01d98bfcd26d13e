#include "src/operations/trust/endings.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::pki::endings_test {

constexpr int64_t kDay = 86'400, kStart = 1000 * kDay;

class EndingsTest : public testing::Test {
 protected:
  // The codes and texts of the notes.
  std::string NotesAfter(int64_t seconds) {
    std::string notes;
    for (const monitor::Evidence& each : endings_.Judge(record_, kStart + seconds, 90 * kDay)) {
      if (each.state != cairnpb::Promise::KEPT) notes += each.code + ": " + each.text;
    }
    return notes;
  }

  trust::Record record_;
  Endings endings_;
};

TEST_F(EndingsTest, ACertificateHasANoteFromItsLastTenthUntilADayAfterItsEnd) {
  record_.certificates["k"] = {"shop", "ca", kStart + 10 * kDay};
  EXPECT_EQ(NotesAfter(0), "");
  EXPECT_EQ(NotesAfter(2 * kDay),
            "certificate_expiring: The certificate k of the user shop expires in 8 days.");
  EXPECT_EQ(NotesAfter(10 * kDay + 600),
            "certificate_expired: The certificate k of the user shop expired 10 min ago.");
  EXPECT_EQ(NotesAfter(11 * kDay), "");
}

TEST_F(EndingsTest, ARenewalOrARevocationEndsTheNote) {
  record_.certificates["k"] = {"shop", "ca", kStart + kDay};
  record_.hand_made["h"] = {"gateway", true, "", kStart + 2 * kDay};
  EXPECT_NE(NotesAfter(0).find("shop"), std::string::npos);
  record_.certificates["k"].revoked = true;
  EXPECT_EQ(NotesAfter(0), "certificate_expiring: The certificate h of gateway expires in 2 days.");
  record_.hand_made["h"].until = kStart + 90 * kDay;
  EXPECT_EQ(NotesAfter(0), "");
}

TEST_F(EndingsTest, TheCertificateOfAnotherMachineOfTheUserHidesNothing) {
  record_.certificates["k"] = {"shop", "ca", kStart + kDay};
  record_.certificates["other"] = {"shop", "ca", kStart + 90 * kDay};
  EXPECT_NE(NotesAfter(0), "");
}

TEST_F(EndingsTest, ThoseThatHaveExpiredComeLast) {
  record_.certificates["a"] = {"job", "ca", kStart - 60};
  record_.certificates["k"] = {"shop", "ca", kStart + kDay};
  EXPECT_TRUE(NotesAfter(0).starts_with("certificate_expiring"));
}

TEST_F(EndingsTest, AShortLivedCertificateThatIsRenewedInTimeHasNoNote) {
  EXPECT_EQ(NotesAfter(0), "");
  for (int64_t signed_at = 0; signed_at < 9000; signed_at += 3000) {
    record_.certificates["k"] = {"shop", "ca", kStart + signed_at + 3600};
    EXPECT_EQ(NotesAfter(signed_at), "");
    EXPECT_EQ(NotesAfter(signed_at + 3000), "");
  }
  EXPECT_NE(NotesAfter(6000 + 3300), "");
}

}  // namespace cairn::pki::endings_test
