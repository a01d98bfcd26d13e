#include "src/services/jobs/local/notes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::jobs::notes_test {

std::string NoteOn(const Spec& spec, uint32_t maps, uint64_t records_of_each,
                   env::Duration time_of_each, env::Duration reduces = {}) {
  Counters counters;
  counters.AddBuiltIn(counter::kMapInput, maps * records_of_each);
  return NoteOnSmallFiles(spec, maps, counters, {maps * time_of_each, reduces});
}

TEST(NotesTest, CombiningIsNamedOnlyWhereItWouldSaveMostOfTheTime) {
  const env::Duration brief = env::milliseconds(2);
  Spec spec;
  EXPECT_THAT(NoteOn(spec, 300, 500, brief), testing::EndsWith("-D cairn.input.combine=true"));
  EXPECT_EQ(NoteOn(spec, 10, 500, brief), "");
  EXPECT_EQ(NoteOn(spec, 300, 100'000, brief), "");
  EXPECT_EQ(NoteOn(spec, 300, 1, env::seconds(5)), "");
  EXPECT_EQ(NoteOn(spec, 300, 500, brief, env::seconds(5)), "");
  spec.input_format = Spec::InputFormat::kNLine;
  EXPECT_EQ(NoteOn(spec, 300, 1, brief), "");
  spec = {};
  spec.combine_files = true;
  EXPECT_EQ(NoteOn(spec, 300, 500, brief), "");
}

}  // namespace cairn::jobs::notes_test
