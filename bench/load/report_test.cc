#include "bench/load/report.h"

#include <gtest/gtest.h>

namespace cairn::load::report_test {
namespace {

Outcome Good() {
  Outcome o;
  for (int i = 1; i <= 1000; ++i) o.latency.Record(i * 1000);
  o.answered = o.calls = 1000;
  o.seconds = 2;
  o.client.cpu_seconds = 0.5;
  return o;
}

TEST(Report, TellsRateAndQuantiles) {
  const std::string json = ReportJson(Good(), Options());
  EXPECT_NE(json.find("\"ops\":1000,\"seconds\":2.000,\"ops_per_second\":500.0"),
            std::string::npos);
  EXPECT_NE(json.find("\"p50\":50"), std::string::npos) << json;
  EXPECT_NE(json.find("\"errors\":{}"), std::string::npos);
  EXPECT_NE(json.find("\"cpu_us_per_op\":500.00,\"cpu_share\":0.250"), std::string::npos) << json;
  EXPECT_NE(json.find("\"doubt\":\"\""), std::string::npos);
}

TEST(Report, AShortOpenLoopListsEachLatency) {
  Outcome o;
  for (const int nanos : {200, 100, 200}) o.latency.Record(nanos);
  Options options;
  options.rate = 1;
  EXPECT_NE(ReportJson(o, options).find("\"each_latency_us\":[0.1,0.2,0.2]"), std::string::npos);
  EXPECT_EQ(ReportJson(Good(), options).find("each_latency_us"), std::string::npos);
}

TEST(Report, RefusesWhenTooMuchFailed) {
  Outcome o = Good();
  o.by_code[14] = 2;
  o.calls = 1002;
  o.first_error = "Unavailable: \"no leader\"";
  Options options;
  const std::string json = ReportJson(o, options);
  EXPECT_EQ(
      json,
      "{\"refused\":\"0.200% of the calls failed, 0.100% may: Unavailable: \\\"no leader\\\"\","
      "\"errors\":{\"Unavailable\":2}}");
  EXPECT_EQ(ReportText(o, options).find("latency"), std::string::npos);
  options.max_error_share = 0.01;
  EXPECT_NE(ReportJson(o, options).find("ops_per_second"), std::string::npos);
}

TEST(Report, SaysWhenTheGeneratorWasTheBottleneck) {
  Outcome o = Good();
  EXPECT_EQ(Doubt(o), "");
  o.client.cpu_seconds = 1.95;
  EXPECT_EQ(Doubt(o), "the generator was the bottleneck: it used 98% of a CPU");
  o = Good();
  o.client.wait_seconds = 1;
  EXPECT_EQ(Doubt(o), "the generator waited 50% of the time for a CPU");
  o = Good();
  for (int i = 0; i < 1000; ++i) o.lag.Record(5'000'000);
  EXPECT_NE(Doubt(o).find("late itself"), std::string::npos);
}

TEST(Report, NothingAnsweredIsNoReport) {
  EXPECT_EQ(Refusal(Outcome(), Options()), "no call succeeded");
}

}  // namespace
}  // namespace cairn::load::report_test
