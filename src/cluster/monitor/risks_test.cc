#include "src/cluster/monitor/risks.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/cluster/monitor/risk_log.h"

namespace cairn::monitor::risks_test {

constexpr int64_t kHour = 3'600'000, kDay = 24 * kHour, kNow = 20'000 * kDay;
constexpr uint64_t kMega = 1 << 20, kGiga = 1 << 30;

// A warning has a "!".
std::string Codes(const Risks& risks) {
  std::string text;
  for (const Risk& risk : risks) {
    text += (text.empty() ? "" : " ") + std::string(risk.finding.code);
    if (risk.finding.severity != cairnpb::Problem::NOTE) text += '!';
  }
  return text;
}

Risks OfCertificate(int64_t life, int64_t left, bool spare = false) {
  cairnpb::Machine machine;
  cairnpb::Certificate& certificate = *machine.add_certificates();
  certificate.set_flag("--cert-file");
  certificate.set_subject("CN=m1");
  certificate.set_begins_ms(kNow + left - life);
  certificate.set_ends_ms(kNow + left);
  certificate.set_spare(spare);
  return RisksOfMachine("m1", machine, kNow);
}

std::string OfDisks(uint64_t total, const std::vector<uint64_t>& free) {
  cairnpb::Machine machine;
  for (const uint64_t bytes : free) {
    cairnpb::Disk& disk = *machine.add_disks();
    disk.set_total_bytes(total);
    disk.set_free_bytes(bytes);
  }
  return Codes(RisksOfMachine("m1", machine, kNow));
}

TEST(Risks, ACertificateIsNotedInItsLastMonthOrTenth) {
  EXPECT_EQ(Codes(OfCertificate(3650 * kDay, 31 * kDay)), "");
  EXPECT_EQ(Codes(OfCertificate(3650 * kDay, 29 * kDay)), "certificate_expiring");
  EXPECT_EQ(Codes(OfCertificate(kDay, 3 * kHour)), "");
  EXPECT_EQ(Codes(OfCertificate(kDay, 2 * kHour)), "certificate_expiring");
  EXPECT_EQ(OfCertificate(kDay, 2 * kHour).at(0).finding.what,
            "The certificate \"CN=m1\" in --cert-file of m1 expires in 2 h.");
}

TEST(Risks, AnInvalidCertificateIsAWarningUnlessItIsSpare) {
  EXPECT_EQ(Codes(OfCertificate(kDay, -1)), "certificate_expired!");
  EXPECT_EQ(Codes(OfCertificate(kDay, 2 * kDay)), "certificate_not_yet_valid!");
  EXPECT_EQ(Codes(OfCertificate(kDay, -1, true)), "certificate_expired");
  EXPECT_EQ(Codes(OfCertificate(kDay, 2 * kDay, true)), "");
}

TEST(Risks, DisksOfAllSizes) {
  EXPECT_EQ(OfDisks(100 * kGiga, {11 * kGiga, 9 * kGiga}), "disk_low");
  EXPECT_EQ(OfDisks(100 * kGiga, {100 * kMega, 100 * kMega}), "disk_nearly_full!");
  EXPECT_EQ(OfDisks(4000 * kGiga, {21 * kGiga}), "");
  EXPECT_EQ(OfDisks(200 * kMega, {120 * kMega, 60 * kMega}), "disk_nearly_full!");
  EXPECT_EQ(OfDisks(kGiga, {300 * kMega, 250 * kMega}), "disk_low");
}

// A member keeps a tenth free, or 256 MiB, and its data in memory must fit beside that.
TEST(Risks, ADiskThatRefusesNewDataIsAWarning) {
  EXPECT_EQ(OfDisks(100 * kGiga, {350 * kMega}), "disk_nearly_full!");
  EXPECT_EQ(OfDisks(2 * kGiga, {290 * kMega}), "disk_nearly_full!");
  EXPECT_EQ(OfDisks(kGiga, {220 * kMega}), "disk_nearly_full!");
  EXPECT_EQ(OfDisks(2 * kGiga, {500 * kMega}), "");
}

TEST(Risks, WhatIsOpenCountsOnlyBesideUsers) {
  cairnpb::Report report;
  report.add_stores();  // of another kind, or only on older members
  cairnpb::Store& shop = *report.add_stores();
  shop.set_users(false);
  EXPECT_EQ(Codes(RisksOfCluster(report)), "");
  report.set_users(true);
  EXPECT_EQ(Codes(RisksOfCluster(report)), "store_open");
  shop.set_users(true);
  EXPECT_EQ(Codes(RisksOfCluster(report)), "");
  report.set_users(false);
  EXPECT_TRUE(RisksOfCluster(report).at(0).finding.what.starts_with("The store default has"));
}

TEST(RiskLog, TellsTheBeginningAndTheEndAndDoesNotFlood) {
  std::vector<std::string> lines;
  log::SetSink([&](log::Level, std::string_view message,
                   std::span<const log::Field>) { lines.emplace_back(message); },
               log::Level::kWarn);
  RiskLog risk_log;
  env::Time now;
  // The risk is there only at every second check.
  const auto run = [&](const Risks& risks, int minutes) {
    for (int i = 0; i < 6 * minutes; ++i, now = now + env::seconds(10))
      risk_log.Follow(i % 2 == 0 ? risks : Risks(), now);
  };
  run(OfCertificate(kDay, kHour), 25 * 60);
  for (int i = 0; i < 90; ++i, now = now + env::seconds(60))
    risk_log.Follow(OfCertificate(kDay, -1), now);
  run({}, 2);
  log::SetSink(nullptr, log::Level::kWarn);
  EXPECT_EQ(lines,
            (std::vector<std::string>{"a certificate expires soon", "a certificate expires soon",
                                      "a certificate has expired", "a certificate has expired",
                                      "a warning no longer applies"}));
}

}  // namespace cairn::monitor::risks_test
