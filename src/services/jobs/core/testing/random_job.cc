// The reference shares no code with the core. It knows only what MakeRandomJob uses.
#include "src/services/jobs/core/testing/random_job.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "src/base/text.h"

namespace cairn::jobs {
namespace {

using TextPair = std::pair<std::string, std::string>;

// Each record with its offset.
std::vector<std::pair<size_t, std::string>> PlainRecords(std::string_view text,
                                                         std::string_view delimiter,
                                                         size_t at = 0) {
  std::vector<std::pair<size_t, std::string>> records;
  for (size_t start = 0; at < text.size(); start = at) {
    const size_t end = std::min(
        delimiter.empty() ? text.find_first_of("\r\n", at) : text.find(delimiter, at), text.size());
    records.emplace_back(start, text.substr(at, end - at));
    at = end + (!delimiter.empty() ? delimiter.size() : text.substr(end, 2) == "\r\n" ? 2 : 1);
  }
  return records;
}

std::vector<TextPair> PlainPairs(std::string_view text, uint32_t key_fields = 1) {
  std::vector<TextPair> pairs;
  for (const auto& [offset, line] : PlainRecords(text, "")) {
    size_t tab = line.find('\t');
    for (uint32_t i = 1; i < key_fields && tab < line.size(); ++i) tab = line.find('\t', tab + 1);
    pairs.emplace_back(line.substr(0, tab), tab < line.size() ? line.substr(tab + 1) : "");
  }
  return pairs;
}

std::string PlainText(const std::vector<TextPair>& pairs) {
  std::string text;
  for (const auto& [key, value] : pairs) text += key + "\t" + value + "\n";
  return text;
}

std::string PlainField(const std::string& key, size_t field) {
  const std::vector<std::string_view> fields = cairn::Split(key, '\t');
  return field <= fields.size() ? std::string(fields[field - 1]) : "";
}

uint32_t PlainPartition(const Spec& spec, const std::string& key) {
  const bool whole = spec.partitioner == Spec::Partitioner::kHash;
  uint32_t hash = whole ? 1 : 0;
  for (const char byte : whole ? key : PlainField(key, 1))
    hash = 31 * hash + static_cast<int8_t>(byte);
  return (hash & 0x7fffffff) % spec.reducers;
}

// The only order is "-k2,2r -k1,1". A range is missing if the key ends where it would begin.
bool PlainBefore(const Spec& spec, const std::string& a, const std::string& b) {
  if (spec.order.empty()) return a < b;
  const auto has_second = [](const std::string& key) {
    return !key.empty() && key.find('\t') < key.size() - 1;
  };
  return std::tuple(has_second(b), PlainField(b, 2), !a.empty(), PlainField(a, 1)) <
         std::tuple(has_second(a), PlainField(a, 2), !b.empty(), PlainField(b, 1));
}

std::string SumByKey(std::string_view input, bool backwards) {
  std::map<std::string, int64_t> sums;
  for (const auto& [key, value] : PlainPairs(input)) sums[key] += std::stoll(value);
  std::vector<TextPair> pairs;
  pairs.reserve(sums.size());
  for (const auto& [key, sum] : sums) pairs.emplace_back(key, std::to_string(sum));
  if (backwards) std::reverse(pairs.begin(), pairs.end());
  return PlainText(pairs);
}

// The programs, by their commands.
std::string RunNamed(std::string_view command, std::string_view input, Counters& counters) {
  if (command == "sum" || command == "sum-backwards") return SumByKey(input, command != "sum");
  std::string output;
  int64_t number = 0;
  for (const auto& [offset, line] : PlainRecords(input, "")) {
    ++number;
    if (command == "number") {
      output += std::to_string(number) + " " + line + "\n";
    } else if (command == "twice") {
      output += line + "\r\n" + line + "\n";
    } else {
      std::string words = line;
      std::replace(words.begin(), words.end(), '\t', ' ');
      for (const std::string_view word : cairn::Split(words, ' ')) {
        output += (command == "typed-words" ? "LongValueSum:" : "") + std::string(word) + "\t1\n";
      }
    }
  }
  if (command != "number") (void)counters.Add("test", "lines", number);
  return output;
}

template <class T, size_t kSize>
T AnyOf(Random& random, const std::array<T, kSize>& choices) {
  return choices[random.Below(kSize)];
}

std::string RandomText(Random& random, std::string_view delimiter) {
  using std::string_view_literals::operator""sv;
  // No text of these begins like UTF-16.
  static constexpr std::array kWords = {""sv,
                                        "a"sv,
                                        "b"sv,
                                        "ab"sv,
                                        "a\0"sv,
                                        "\0\0"sv,
                                        "\xff\xfd"sv,
                                        "größe"sv,
                                        "|"sv,
                                        "sevenby"sv,
                                        "sevenbyt"sv,
                                        "sixteen-bytes-and"sv,
                                        "sixteen-bytes-and-more"sv};
  static constexpr std::array kEndings = {"\n"sv, "\n"sv, "\r\n"sv, "\r"sv};
  std::string text = random.Chance(0.2) ? "\xef\xbb\xbf" : "";
  const uint64_t records = random.Chance(0.1) ? 0 : random.Below(40);
  for (uint64_t record = 0; record < records; ++record) {
    for (uint64_t word = random.Below(4); word > 0; --word) {
      text += AnyOf(random, kWords);
      if (random.Chance(0.02)) text += std::string(random.Below(300), 'x');
      if (word > 1) text += random.Chance(0.5) ? '\t' : ' ';
    }
    if (record + 1 == records && random.Chance(0.3)) break;
    text += delimiter.empty() || random.Chance(0.2) ? AnyOf(random, kEndings) : delimiter;
  }
  return text;
}

void ChooseSteps(Random& random, std::map<std::string, std::string>& properties) {
  const auto set = [&](std::string_view name, const char* value) {
    properties[std::string(name)] = value;
  };
  switch (random.Below(5)) {
    case 0:
      set(property::kMapper, "typed-words");
      set(property::kReducer, "aggregate");
      return;
    case 1:
      set(property::kMapper, "words");
      set(property::kReducer, "sum");
      if (random.Chance(0.7)) set(property::kCombiner, "sum-backwards");
      return;
  }
  if (random.Chance(0.6)) set(property::kMapper, "twice");
  if (random.Chance(0.5)) set(property::kReducer, "number");
  if (random.Chance(0.5)) set("stream.num.map.output.key.fields", "2");
  if (random.Chance(0.3)) {
    set(property::kPartitioner, "KeyFieldBasedPartitioner");
    set("mapreduce.partition.keypartitioner.options", "-k1,1");
  }
  if (random.Chance(0.3)) {
    set("mapreduce.job.output.key.comparator.class", "KeyFieldBasedComparator");
    set("mapreduce.partition.keycomparator.options", "-k2,2r -k1,1");
  }
}

std::string PlainReducer(const Step& step, const RandomJob& job, const std::string& input) {
  Counters counters;
  if (step.kind == Step::Kind::kIdentity || input.empty()) return input;
  if (step.kind == Step::Kind::kProgram)
    return PlainText(PlainPairs(*job.programs(Role::kReducer, input, counters)));
  std::vector<TextPair> sums = PlainPairs(SumByKey(input, false));
  for (auto& [key, sum] : sums) key.erase(0, key.find(':') + 1);
  return PlainText(sums);
}

}  // namespace

RandomJob MakeRandomJob(Random& random) {
  RandomJob job;
  const uint64_t reducers = random.Chance(0.15) ? 0 : random.Between(1, 3);
  job.properties[std::string(property::kReduces)] = std::to_string(reducers);
  // Without reducers the parts show the splits, which the reference knows only for lines.
  const std::string delimiter = reducers > 0 && random.Chance(0.25)
                                    ? AnyOf(random, std::array{";", "||", "\n\n", "a|a"})
                                    : "";
  if (!delimiter.empty()) job.properties["textinputformat.record.delimiter"] = delimiter;
  if (random.Chance(0.15)) job.properties["stream.map.input.ignoreKey"] = "false";
  ChooseSteps(random, job.properties);

  uint64_t bytes = 0;
  for (uint64_t file = random.Between(1, 3); file > 0; --file) {
    std::string& text = job.files["file " + std::to_string(file)];
    text = RandomText(random, delimiter);
    bytes += text.size();
  }
  job.properties["mapreduce.input.fileinputformat.split.maxsize"] =
      std::to_string(bytes / random.Between(1, 9) + 1);
  job.programs = [properties = job.properties](Role role, std::string_view input,
                                               Counters& counters) {
    const std::string_view name = role == Role::kMapper     ? property::kMapper
                                  : role == Role::kCombiner ? property::kCombiner
                                                            : property::kReducer;
    return Result<std::string>(RunNamed(properties.at(std::string(name)), input, counters));
  };
  job.buffers.sort_bytes = AnyOf(random, std::array<size_t, 3>{200, 1000, 20000});
  job.buffers.buffer_bytes = AnyOf(random, std::array<size_t, 3>{3, 50, 1000});
  job.buffers.block_bytes = random.Between(1, 200);
  job.buffers.merge_width = random.Between(2, 5);
  return job;
}

JobOutput ReferenceOutput(const Spec& spec, const RandomJob& job) {
  JobOutput output;
  std::vector<std::vector<TextPair>> parts(spec.reducers);
  const uint64_t split_bytes = std::max(spec.min_split_bytes, spec.max_split_bytes);
  for (const auto& [name, text] : job.files) {
    const size_t first_map = parts.size();
    if (spec.reducers == 0) {
      parts.resize(first_map + 1 + (std::max<size_t>(text.size(), 1) - 1) / split_bytes);
    }
    const size_t mark = text.starts_with("\xef\xbb\xbf") ? 3 : 0;
    for (const auto& [offset, record] : PlainRecords(text, spec.record_delimiter, mark)) {
      ++output.input_records;
      Counters counters;
      std::string lines =
          (spec.ignore_input_key ? "" : std::to_string(offset) + "\t") + record + "\n";
      if (spec.mapper.kind == Step::Kind::kProgram)
        lines = *job.programs(Role::kMapper, lines, counters);
      for (const TextPair& pair : PlainPairs(lines, spec.map.pipe.output_key_fields)) {
        parts[spec.reducers > 0 ? PlainPartition(spec, pair.first)
                                : first_map + offset / split_bytes]
            .push_back(pair);
      }
    }
  }
  for (uint32_t part = 0; part < parts.size(); ++part) {
    std::vector<TextPair>& pairs = parts[part];
    std::string& text = output.parts[PartName(spec, part)];
    if (spec.reducers > 0) {
      std::stable_sort(pairs.begin(), pairs.end(), [&](const TextPair& a, const TextPair& b) {
        return PlainBefore(spec, a.first, b.first);
      });
    }
    text = PlainText(pairs);
    if (spec.reducers > 0) text = PlainReducer(spec.reducer, job, text);
  }
  return output;
}

}  // namespace cairn::jobs
