#include "src/cluster/monitor/service_rows.h"

#include <gtest/gtest.h>

namespace cairn::monitor {

TEST(ServiceRows, TheVitalsOfLoopsAddUp) {
  cairnpb::Vitals sum, first, second;
  AddRow({"Mounts", 5, 1, env::seconds(1), {{"mounts", 2}}, {{"files", 7}}}, &first);
  AddRow({"Mounts", 3, 0, env::seconds(2), {{"mounts", 1}}, {{"files", 4}}}, &second);
  for (const uint64_t group : {2u, 6u}) first.add_copies()->set_group(group);
  second.add_copies()->set_group(3);
  first.set_data_copies(1);
  second.set_data_copies(2);
  first.mutable_machine()->set_zone("east");
  second.mutable_machine()->add_disks()->set_use("log");
  for (const cairnpb::Vitals& part : {first, cairnpb::Vitals(), second}) AddVitals(part, &sum);

  const cairnpb::Calls& calls = sum.work().requests().at("Mounts");
  EXPECT_EQ(calls.count(), 8u);
  EXPECT_EQ(calls.failed(), 1u);
  EXPECT_EQ(calls.seconds(), 3);
  ASSERT_EQ(sum.rows_size(), 1);
  EXPECT_EQ(sum.rows(0).own(0).value(), 3u);
  EXPECT_EQ(sum.rows(0).shared(0).value(), 7u);
  ASSERT_EQ(sum.copies_size(), 3);
  EXPECT_EQ(sum.copies(1).group(), 3u);
  EXPECT_EQ(sum.data_copies(), 1u);
  EXPECT_EQ(sum.machine().zone(), "east");
  EXPECT_EQ(sum.machine().disks_size(), 1);
}

}  // namespace cairn::monitor
