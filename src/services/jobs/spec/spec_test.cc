#include "src/services/jobs/spec/spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "src/base/text.h"
#include "src/services/jobs/spec/key_ranges.h"
#include "src/services/jobs/spec/options.h"
#include "src/services/jobs/spec/pipes.h"
#include "src/services/jobs/spec/variables.h"

namespace cairn::jobs::spec_test {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsSupersetOf;
using Arguments = std::vector<std::string>;

// A file of -conf contains its own name.
Result<RunOptions> Parse(Arguments arguments) {
  arguments.insert(arguments.begin(), {"-input", "in", "-output", "out/"});
  return ParseRunOptions(
      arguments, [](const std::string& path) { return path; },
      [](const std::string& path) { return path == "a,b[1]"; });
}

Spec SpecOf(const Arguments& arguments) { return *MakeSpec(Parse(arguments)->properties); }

TEST(SpecTest, Defaults) {
  const Spec spec = SpecOf({});
  EXPECT_EQ(spec.output, "out");
  EXPECT_EQ(spec.mapper.kind, Step::Kind::kIdentity);
  EXPECT_EQ(spec.reducer.kind, Step::Kind::kIdentity);
  EXPECT_EQ(spec.reducers, 1U);
  EXPECT_EQ(spec.timeout, env::seconds(600));
  EXPECT_TRUE(spec.ignore_input_key);
}

TEST(SpecTest, BoundsAreSortedKeysInHex) {
  const auto with = [](const std::string& bounds) {
    auto properties = Parse({"-partitioner", "org.apache.hadoop.mapred.lib.TotalOrderPartitioner",
                             "-numReduceTasks", "3"})
                          ->properties;
    properties[std::string(property::kBounds)] = bounds;
    return MakeSpec(properties);
  };
  EXPECT_THAT(with("6a,6B6c")->bounds, ElementsAre("j", "kl"));
  for (const char* wrong : {"6", "6g", "62,61", "61,62,63"}) {
    EXPECT_THAT(with(wrong).status().message(), HasSubstr("sorted keys in hex")) << wrong;
  }
}

TEST(SpecTest, TakesTheSecondarySortOfHadoopsManual) {
  const Spec spec = SpecOf(
      {"-D",
       "mapred.output.key.comparator.class=org.apache.hadoop.mapred.lib.KeyFieldBasedComparator",
       "-Dstream.map.output.field.separator=.", "-D", "stream.num.map.output.key.fields=4",
       "-jobconf", "map.output.key.field.separator=.", "-D",
       "mapred.text.key.partitioner.options=-k1,2", "-D",
       "mapreduce.partition.keycomparator.options=-k2,2nr", "-D", "mapreduce.job.reduces=12",
       "-mapper", "org.apache.hadoop.mapred.lib.IdentityMapper", "--reducer=/bin/cat",
       "-partitioner", "org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner"});
  EXPECT_EQ(spec.map.pipe.output_separator, ".");
  EXPECT_EQ(spec.map.pipe.output_key_fields, 4U);
  EXPECT_EQ(spec.key_field_separator, ".");
  EXPECT_THAT(spec.partition_ranges, ElementsAre(KeyRange{1, 1, 2, 0, false, false}));
  EXPECT_THAT(spec.order, ElementsAre(KeyRange{2, 1, 2, 0, true, true}));
  EXPECT_EQ(spec.reducers, 12U);
  EXPECT_EQ(spec.mapper.kind, Step::Kind::kIdentity);
  EXPECT_THAT(spec.reducer.words, ElementsAre("/bin/cat"));
  EXPECT_TRUE(spec.warnings.empty());
}

TEST(SpecTest, KnowsEveryOlderNameOfHadoop) {
  std::ifstream vectors("src/services/jobs/core/testdata/vectors.tsv");
  int rows = 0;
  for (std::string line; std::getline(vectors, line);) {
    const std::vector<std::string_view> row = Split(line, '\t');
    if (row[0] != "older name") continue;
    ++rows;
    EXPECT_EQ(CurrentName(row[3]), row[2]);
    EXPECT_EQ(OlderName(row[2]), row[3]);
  }
  EXPECT_EQ(rows, 37);
}

TEST(SpecTest, KeyRanges) {
  EXPECT_THAT(*ParseKeyRanges("-nr -k1,1 -k 2.3,4.5r"),
              ElementsAre(KeyRange{1, 1, 1, 0, true, true}, KeyRange{2, 3, 4, 5, false, true}));
  EXPECT_THAT(*ParseKeyRanges("'-n -r'"), ElementsAre(KeyRange{1, 1, 0, 0, true, true}));
  for (const char* bad :
       {"-k0", "-k", "-k1,", "-k2,1", "-k1.0", "-k1g", "-f", "k1", "-", "-k9999999999"})
    EXPECT_FALSE(ParseKeyRanges(bad).ok()) << bad;
  const Spec spec = SpecOf({"-D", "mapreduce.partition.keycomparator.options=-n"});
  EXPECT_TRUE(spec.order.empty());
  EXPECT_THAT(spec.warnings, ElementsAre(HasSubstr("KeyFieldBasedComparator")));
}

TEST(SpecTest, WordsOfACommand) {
  const auto words = [](const std::string& command) {
    return SpecOf({"-mapper", command}).mapper.words;
  };
  EXPECT_THAT(words(R"( tr -s ' ' '\n' )"), ElementsAre("tr", "-s", " ", "\\n"));
  EXPECT_THAT(words(R"(cut -d"'" $x '' '|' a|b)"), ElementsAre("cut", "-d'", "$x", "", "|", "a|b"));
  EXPECT_THAT(words("grep a | cut -f1"), ElementsAre("/bin/sh", "-c", "grep a | cut -f1"));
}

TEST(SpecTest, StepsThatCannotRunAreDropped) {
  EXPECT_EQ(SpecOf({"-reducer", "NONE", "-numReduceTasks", "3"}).reducers, 0U);
  const Spec map_only = SpecOf({"-reducer", "cat", "-combiner", "cat", "-numReduceTasks", "0"});
  EXPECT_EQ(map_only.reducer.kind, Step::Kind::kNone);
  EXPECT_EQ(map_only.combiner.kind, Step::Kind::kNone);
  EXPECT_EQ(SpecOf({"-reducer", "aggregate", "-combiner", "cat"}).combiner.kind, Step::Kind::kNone);
}

TEST(SpecTest, PathsAndShippedFiles) {
  const Spec spec = SpecOf({"-input", "x,file:///y/", "a,b[1]", "-files", "bin/m.py,t/#my table",
                            "-file", "bin/m.py", "-archives", "/e.tgz", "-mapper", "bin/m.py t",
                            "-reducer", "python3 bin/m.py"});
  EXPECT_THAT(spec.inputs, ElementsAre("in", "x", "/y", "a\\,b\\[1\\]"));
  ASSERT_EQ(spec.shipped.size(), 3U);
  EXPECT_EQ(spec.shipped[1].name, "my table");
  EXPECT_TRUE(spec.shipped[2].archive);
  EXPECT_THAT(spec.mapper.words, ElementsAre("./m.py", "t"));
  EXPECT_THAT(spec.reducer.words, ElementsAre("python3", "./m.py"));
  const Spec remote = *MakeSpec({{std::string(property::kInput), "s3a://b/in/"},
                                 {std::string(property::kOutput), "s3://b/out/"}});
  EXPECT_THAT(remote.inputs, ElementsAre("s3://b/in"));
  EXPECT_EQ(remote.output, "s3://b/out");
}

TEST(SpecTest, OptionsWinOverDefinitionsAndTheseOverFiles) {
  const std::string conf =
      "\xef\xbb\xbf<?xml version='1.0'?><?xml-stylesheet href='x'?>\r\n<configuration><!-- c -->"
      "<property><name> mapred.reduce.tasks </name><value> 5 </value><final>true</final></property>"
      "<property><name>mapred.job.name</name><value>a &amp; b</value></property></configuration>";
  EXPECT_EQ(SpecOf({"-conf", conf}).name, "a & b");
  EXPECT_EQ(SpecOf({"-conf", conf}).reducers, 5U);
  EXPECT_EQ(SpecOf({"-D", "mapreduce.job.reduces=6", "-conf", conf}).reducers, 6U);
  EXPECT_EQ(SpecOf({"-numReduceTasks", "7", "-D", "mapred.reduce.tasks=6"}).reducers, 7U);
}

TEST(SpecTest, SeparatorsMayBeSpelledOut) {
  EXPECT_EQ(SpecOf({"-D", R"(textinputformat.record.delimiter=\r\n)"}).record_delimiter, "\r\n");
  EXPECT_EQ(SpecOf({"-D", R"(textinputformat.record.delimiter=\n\)"}).record_delimiter, "\\n\\");
}

TEST(SpecTest, HadoopsSpellings) {
  const Spec spec = SpecOf({"-mapper", "\"cut -d | -f 1\"", "-fs", "local", "-D",
                            "\"a=${b}/${none}\"", "-Db=${c}", "-Dc=3", "-Dloop=${loop}${loop}",
                            "-numReduceTasks", "${b}", "-Dmapred.min.split.size=0xfF",
                            "-Dmapred.task.timeout=-1", "-reducer", "sh -c 'echo ${b}'",
                            "-inputformat", "org.apache.hadoop.mapred.lib.CombineTextInputFormat"});
  EXPECT_THAT(spec.mapper.words, ElementsAre("cut", "-d", "|", "-f", "1"));
  EXPECT_EQ(spec.reducer.words.back(), "echo ${b}");
  EXPECT_EQ(spec.properties.at("a"), "3/${none}");
  EXPECT_EQ(spec.reducers, 3U);
  EXPECT_EQ(spec.min_split_bytes, 255U);
  EXPECT_EQ(spec.timeout, env::Duration(0));
  EXPECT_TRUE(spec.combine_files && !spec.ignore_input_key);
  EXPECT_THAT(SpecOf({"-mapper", "m.py price > 100"}).warnings,
              ElementsAre(HasSubstr("writes to a file")));
  EXPECT_THAT(SpecOf({"-mapper", "sort > f ; cat f 2> g"}).warnings, ElementsAre());
}

TEST(SpecTest, HadoopsSpellingsLeaveVariablesAndShippedNamesAlone) {
  const Spec spec =
      SpecOf({"-Db=1", "-cmdenv", "T=${b}", "-files", "bin/my m", "-mapper", "\"my m\""});
  EXPECT_EQ(spec.properties.at("stream.cmdenv.T"), "${b}");
  EXPECT_THAT(spec.mapper.words, ElementsAre("my m"));
}

TEST(SpecTest, WrongOptionsSayWhatToDo) {
  for (const auto& [arguments, text] : std::vector<std::pair<Arguments, std::string>>{
           {{"-reduce", "cat"}, "-reducer -numReduceTasks"},
           {{"-mapper", "cut", "1"}, "in quotes"},
           {{"-mapper"}, "needs a value"},
           {{"-mapper", "a", "-mapper", "b"}, "twice"},
           {{"-mapper", "a 'b"}, "not closed"},
           {{"-mapper", "com.acme.Mapper"}, "-mapper \"com.acme.Mapper\": Cairn runs no Java"},
           {{"-reducer", "FieldSelectionMapReduce"}, "cut"},
           {{"-libjars", "a.jar"}, "not supported"},
           {{"-io", "typedbytes"}, "-io \"typedbytes\": Cairn has only text, keyonlytext"},
           {{"-inputformat", "SequenceFileInputFormat"}, "NLineInputFormat"},
           {{"-numReduceTasks", "-1"}, "from 0 to 10000"},
           {{"-fs", "hdfs://host"}, "can only be `local`"},
           {{"-input", "hdfs://host/k"}, "only local paths and s3://"},
           {{"-files", "a/x,b/x"}, "two files"},
           {{"-files", "a#.."}, "needs a name"},
           {{"-D", "name"}, "NAME=VALUE"},
           {{"-conf", "a=b"}, "<configuration>"}})
    EXPECT_THAT(Parse(arguments).status().message(), HasSubstr(text));
}

TEST(SpecTest, InvalidPropertiesAreNamed) {
  for (const std::string definition :
       {"mapreduce.task.timeout=soon", "stream.non.zero.exit.is.failure=no",
        "stream.map.output.field.separator=", "mapreduce.map.maxattempts=0",
        "mapreduce.job.output.group.comparator.class=com.acme.Groups",
        "mapreduce.partition.keycomparator.options=-g"}) {
    EXPECT_THAT(MakeSpec(Parse({"-D", definition})->properties).status().message(),
                testing::StartsWith(definition.substr(0, definition.find('='))));
  }
}

TEST(SpecTest, VariablesOfATask) {
  const Spec spec = SpecOf({"-D", "my-own.name=1", "-cmdenv", "A=b c=d", "-D", "io.sort.mb=7", "-D",
                            "long=" + std::string(200'000, 'x')});
  const TaskIdentity task{"job_17_0003", true, 5, 1, 12, "file:/a", 0, 4096};
  const std::vector<std::string> variables = TaskVariables(spec, task);
  EXPECT_THAT(
      variables,
      IsSupersetOf({"my_own_name=1", "A=b c=d", "io_sort_mb=7", "mapreduce_task_io_sort_mb=7",
                    "mapreduce_task_id=task_17_0003_m_000005", "map_input_file=file:/a",
                    "mapred_task_id=attempt_17_0003_m_000005_1", "mapreduce_job_maps=12"}));
  EXPECT_THAT(variables, Contains("long=" + std::string(65'536, 'x')));
}

TEST(SpecTest, HadoopsPropertiesSetVariables) {
  const Spec spec =
      SpecOf({"-Dmapred.child.env=A=both,PATH=$PATH:${PWD}/bin$NONE $1 ${ $",
              "-Dmapred.reduce.child.env=B=1,C=2,D=3,E=4", "-Dmapreduce.reduce.env.C=x,y",
              "-Dstream.addenvironment=D=$PWD E=5", "-cmdenv", "E=6"});
  EXPECT_THAT(spec.warnings, ElementsAre());
  TaskIdentity task;
  const Variables inherited = {{"PATH", "/bin"}, {"PWD", "/w"}};
  EXPECT_THAT(TaskVariables(spec, task, inherited),
              IsSupersetOf({"A=both", "PATH=/bin:/w/bin $1 ${ $", "E=6"}));
  task.is_map = false;
  const std::vector<std::string> of_reduce = TaskVariables(spec, task, inherited);
  EXPECT_THAT(of_reduce, IsSupersetOf({"B=1", "C=x,y", "D=$PWD", "E=6"}));
  EXPECT_THAT(of_reduce, testing::Not(Contains("A=both")));
}

TEST(SpecTest, WhatIsNotObeyedGetsAWarning) {
  for (const std::string& definition :
       Arguments{"mapreduce.output.basename=x", "fs.defaultFS=s3a://b", "fs.s3a.secret.key=hidden",
                 "mapred.skip.reduce.max.skip.groups=1", "stream.recordreader.class=Xml",
                 "stream.num.map.output.key.field=2", "mapreduce.map.env=A=1,hidden",
                 "cairn.pipefial=true", "long=" + std::string(70'000, 'x')}) {
    EXPECT_THAT(SpecOf({"-D", definition}).warnings,
                ElementsAre(testing::AllOf(HasSubstr(definition.substr(0, definition.find('='))),
                                           testing::Not(HasSubstr("hidden")))));
  }
  EXPECT_THAT(
      SpecOf({"-Dmapreduce.output.basename=part", "-Dmapreduce.map.java.opts=-Xmx1g", "-Dmy.own=1",
              "-mapper", "a | b", "-combiner", "awk '/a | b/'", "-reducer", "bash -c 'a | b'"})
          .warnings,
      ElementsAre());
  for (const char* mapper : {"sh -c 'a ; echo $? | b'", "a `b | c` | d", "a $(b | c) | d"}) {
    EXPECT_THAT(SpecOf({"-mapper", mapper}).warnings,
                ElementsAre(HasSubstr("cannot watch every pipe")));
  }
}

TEST(SpecTest, StagesOfPipes) {
  const std::string quoted = R"sh(a '|\' "\"|$(b ")|")" \| `|` ${c:-|})sh";
  for (const auto& [command, expected] : std::vector<std::pair<std::string, Arguments>>{
           {"a 1|b 2>&1 | c >| f", {"a 1", "b 2>&1", "c >| f"}},
           {"x ; ! a |\n b && y || c | d & z # | e", {"a", "b", "c", "d"}},
           {quoted + " | awk '$9>1'", {quoted, "awk '$9>1'"}},
           {"while a | b; do echo done; done | (c; d) | { e; }",
            {"a", "b", "while a | b; do echo done; done", "(c; d)", "{ e; }"}},
           {"f() { a | b; }; if (c | d) then e | { f; } fi", {"a", "b", "c", "d", "e", "{ f; }"}},
           {"a <(b | c) @(d|e) | f", {"a <(b | c) @(d|e)", "f"}},
           {"(( a | b ))", {}},
           {"for x do a | b; done", {}},
           {"a ; b", {}},
           {"a | | b", {}},
           {"a |& b", {}},
           {"function f { a | b; }; f", {}},
           {"a |", {}},
           {"a | 'b", {}},
           {"case a in a | b) c ;; esac | d", {}},
           {"a | b <<E\nc | d\nE", {}},
           {"a ; echo $? | b", {}},
           {"a | b & c ; kill $!", {}},
           {"exec 9> f ; a >&9 | b", {}}}) {
    const WatchedPipes pipes = WatchPipes(command);
    Arguments stages;
    for (const PipeStage& stage : pipes.stages) stages.push_back(stage.command);
    EXPECT_EQ(stages, expected) << command;
    EXPECT_EQ(pipes.script == command, expected.empty()) << command;
  }
}

}  // namespace cairn::jobs::spec_test
