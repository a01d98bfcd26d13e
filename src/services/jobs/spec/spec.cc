#include "src/services/jobs/spec/spec.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <initializer_list>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/services/jobs/spec/glob.h"
#include "src/services/jobs/spec/ignored.h"
#include "src/services/jobs/spec/key_ranges.h"
#include "src/services/jobs/spec/pipes.h"
#include "src/services/jobs/spec/words.h"

namespace cairn::jobs {
namespace {

constexpr size_t kMaxPathBytes = 4096;
constexpr size_t kMaxSeparatorBytes = 1024;
constexpr size_t kMaxShipped = 1000;
constexpr uint64_t kMaxMebibytes = 1 << 30;

// "Text" for "org.apache.hadoop.io.Text".
std::string_view WithoutPackage(std::string_view name) { return name.substr(name.rfind('.') + 1); }

// Reads typed values, and keeps the first error. An absent property leaves its field as it is.
class PropertyReader {
 public:
  explicit PropertyReader(const Properties& properties) : properties_(properties) {}

  const Status& status() const { return status_; }
  bool WasRead(std::string_view name) const { return read_.contains(name); }

  const std::string* Find(std::string_view name) {
    const auto found = properties_.find(name);
    if (found == properties_.end()) return nullptr;
    read_.insert(found->first);
    return &found->second;
  }

  // Each property PREFIX + NAME sets that variable.
  void Prefixed(std::string_view prefix, Variables& field) {
    for (auto at = properties_.upper_bound(prefix);
         at != properties_.end() && at->first.starts_with(prefix); ++at) {
      field[at->first.substr(prefix.size())] = *Find(at->first);
    }
  }

  void Fail(std::string_view name, const std::string& why) {
    if (!status_.ok()) return;
    const std::string* value = Find(name);
    const std::string shown = value == nullptr ? "" : "=" + Quoted(value->substr(0, 200));
    status_ = {StatusCode::kInvalidArgument, std::string(name) + shown + ": " + why};
  }

  void Text(std::string_view name, std::string& field) {
    if (const std::string* value = Find(name)) field = *value;
  }

  // A tab is hard to type, so a value of nothing but \t, \n and \r means those characters.
  void Separator(std::string_view name, std::string& field, bool may_be_empty = false) {
    const std::string* value = Find(name);
    if (value == nullptr) return;
    if (value->empty() && !may_be_empty) return Fail(name, "a separator cannot be empty");
    if (value->size() > kMaxSeparatorBytes) return Fail(name, "it is longer than 1,024 bytes");
    field.clear();
    for (size_t i = 0; i < value->size(); i += 2) {
      const size_t letter = std::string_view("tnr").find((*value)[i + 1]);
      if ((*value)[i] != '\\' || letter == std::string_view::npos) {
        field = *value;
        return;
      }
      field += "\t\n\r"[letter];
    }
  }

  void Flag(std::string_view name, bool& field) {
    const std::string* value = Find(name);
    if (value == nullptr) return;
    const std::string word = absl::AsciiStrToLower(std::string(Trim(*value)));
    if (word != "true" && word != "false") return Fail(name, "it must be true or false");
    field = word == "true";
  }

  template <class T>
  void Number(std::string_view name, T& field, uint64_t least, uint64_t most = INT64_MAX) {
    const std::string* value = Find(name);
    if (value == nullptr) return;
    const std::string_view text = Trim(*value);
    uint64_t number = 0;
    const bool hex = text.starts_with("0x") || text.starts_with("0X");
    const auto [end, error] = std::from_chars(text.data() + (hex ? 2 : 0),
                                              text.data() + text.size(), number, hex ? 16 : 10);
    if (error != std::errc() || end != text.data() + text.size() || number < least ||
        number > most) {
      return Fail(name, "it must be a whole number " + (most == INT64_MAX
                                                            ? "of at least " + std::to_string(least)
                                                            : "from " + std::to_string(least) +
                                                                  " to " + std::to_string(most)));
    }
    field = static_cast<T>(number);
  }

  // Hadoop's own files say -1 for some defaults.
  bool IsSet(std::string_view name) {
    const std::string* value = Find(name);
    return value != nullptr && Trim(*value) != "-1";
  }

  void Mebibytes(std::string_view name, uint64_t& bytes) {
    uint64_t mebibytes = bytes >> 20;
    if (IsSet(name)) Number(name, mebibytes, 1, kMaxMebibytes);
    bytes = mebibytes << 20;
  }

  // A word, or a class with or without its package.
  template <class T>
  void Choice(std::string_view name, T& field,
              std::initializer_list<std::pair<std::string_view, T>> choices) {
    const std::string* value = Find(name);
    if (value == nullptr) return;
    std::vector<std::string> known;
    for (const auto& [word, meaning] : choices) {
      if (absl::AsciiStrToLower(std::string(WithoutPackage(Trim(*value)))) ==
          absl::AsciiStrToLower(std::string(word))) {
        field = meaning;
        return;
      }
      known.emplace_back(word);
    }
    Fail(name, "Cairn has only " + Join(known, ", "));
  }

  void Ranges(std::string_view name, std::vector<KeyRange>& field) {
    const std::string* value = Find(name);
    if (value == nullptr) return;
    auto ranges = ParseKeyRanges(*value);
    if (!ranges.ok()) return Fail(name, ranges.status().message());
    field = *std::move(ranges);
  }

 private:
  const Properties& properties_;
  std::set<std::string_view> read_;
  Status status_;
};

// Brings the scheme into its one form.
std::string CheckedPath(PropertyReader& reader, std::string_view name, std::string path) {
  const size_t colon = path.find("://");
  const std::string scheme =
      colon < path.find('/') ? absl::AsciiStrToLower(path.substr(0, colon)) : "";
  if (scheme == "s3" || scheme == "s3a" || scheme == "s3n") {
    path.replace(0, colon, "s3");
    if (path.size() == 5 || path[5] == '/') reader.Fail(name, "a bucket must follow s3://");
  } else if (path.starts_with("file:/")) {
    path.erase(0, path.starts_with("file:///") ? 7 : 5);
  } else if (!scheme.empty()) {
    reader.Fail(name, "Cairn reads only local paths and s3://");
  }
  if (path.empty() || path.size() > kMaxPathBytes || path.find('\0') != std::string::npos)
    reader.Fail(name, "a path has 1 to 4,096 bytes, none of them 0");
  while (path.size() > (IsRemote(path) ? 6 : 1) && path.ends_with('/')) path.pop_back();
  return path;
}

void ReadPaths(PropertyReader& reader, Spec& spec) {
  std::string inputs;
  reader.Text(property::kInput, inputs);
  reader.Text(property::kOutput, spec.output);
  for (std::string& input : SplitPaths(inputs))
    spec.inputs.push_back(CheckedPath(reader, property::kInput, std::move(input)));
  if (spec.inputs.empty()) reader.Fail(property::kInput, "the job needs an input");
  if (spec.output.empty()) reader.Fail(property::kOutput, "the job needs an output");
  spec.output = CheckedPath(reader, property::kOutput, spec.output);
  if (const std::string* staging = reader.Find(property::kStaging)) {
    spec.staging = CheckedPath(reader, property::kStaging, *staging);
    if (!IsRemote(spec.staging)) reader.Fail(property::kStaging, "it must begin with s3://");
  }
}

void ReadShipped(PropertyReader& reader, std::string_view name, Spec& spec) {
  std::string list;
  reader.Text(name, list);
  for (const std::string& pattern : SplitPaths(list)) {
    const std::string item = UnescapeGlob(pattern);
    size_t mark = item.rfind('#');
    if (item.find('/', mark) != std::string::npos) mark = std::string::npos;
    Shipped shipped{CheckedPath(reader, name, item.substr(0, mark)), "",
                    name == property::kArchives};
    shipped.name = mark != std::string::npos ? item.substr(mark + 1)
                                             : shipped.path.substr(shipped.path.rfind('/') + 1);
    if (shipped.name.empty() || shipped.name == "." || shipped.name == ".." ||
        shipped.name.size() > 255 || shipped.name.find('\0') != std::string::npos)
      return reader.Fail(name, Quoted(item) + " needs a name; write PATH#NAME");
    if (spec.shipped.size() == kMaxShipped)
      return reader.Fail(name, "over 1,000 files are shipped; ship a folder or an archive");
    const auto same = std::ranges::find(spec.shipped, shipped.name, &Shipped::name);
    if (same == spec.shipped.end()) {
      spec.shipped.push_back(std::move(shipped));
    } else if (same->path != shipped.path || same->archive != shipped.archive) {
      reader.Fail(name, "two files are named " + Quoted(same->name) + "; write PATH#OTHER_NAME");
    }
  }
}

bool IsJavaClass(std::string_view word) {
  constexpr auto kDomains =
      std::to_array<std::string_view>({"org.", "com.", "net.", "edu.", "io."});
  const std::string_view name = WithoutPackage(word);
  return word.find_first_of(" /") == std::string_view::npos && name.size() > 1 &&
         absl::ascii_isupper(static_cast<unsigned char>(name[0])) &&
         std::ranges::any_of(kDomains, [&](auto domain) { return word.starts_with(domain); });
}

void ReadStep(PropertyReader& reader, std::string_view name, Step& step) {
  const std::string* command = reader.Find(name);
  if (command == nullptr) return;
  step = {Step::Kind::kProgram, *command, {}};
  const std::string_view word = Trim(*command);
  const std::string_view known = IsJavaClass(word) ? WithoutPackage(word) : word;
  const CommandWords split = SplitCommand(*command);
  if (known == "IdentityMapper" || known == "IdentityReducer") {
    step.kind = Step::Kind::kIdentity;
  } else if (name != property::kMapper && known == "NONE") {
    step.kind = Step::Kind::kNone;
  } else if (name != property::kMapper &&
             (known == "aggregate" || known == "ValueAggregatorReducer" ||
              known == "ValueAggregatorCombiner")) {
    step.kind = Step::Kind::kAggregate;
  } else if (known == "FieldSelectionMapReduce") {
    reader.Fail(name, "Cairn runs no Java classes; `cut -f` selects fields");
  } else if (IsJavaClass(word)) {
    reader.Fail(name,
                "Cairn runs no Java classes; give a command, IdentityMapper or IdentityReducer");
  } else if (split.words.empty() || split.words[0].text.empty() ||
             command->find('\0') != std::string::npos) {
    reader.Fail(name, "it must be a command");
  } else if (split.NeedsShell()) {
    step.words = {"/bin/sh", "-c", *command};
  } else if (split.unclosed_quote) {
    reader.Fail(name, "a quote is not closed");
  } else {
    for (const CommandWord& each : split.words) step.words.push_back(each.text);
  }
}

// Hadoop has no shell, and would give `m.py price > 100` three arguments.
void WarnOfRedirection(const Step& step, Spec& spec) {
  bool redirects = false;
  for (const CommandWord& word : SplitCommand(step.command).words) {
    if (word.IsOperator() && word.text != "<" && word.text != "2>") redirects = word.text[0] == '>';
    if (word.text.starts_with("/dev/")) redirects = false;  // that is on purpose
  }
  if (!redirects) return;
  spec.warnings.push_back(
      CommandText(step.command) +
      " writes to a file, which the job drops; if > is an argument, put it in quotes");
}

void ReadSteps(PropertyReader& reader, Spec& spec) {
  ReadStep(reader, property::kMapper, spec.mapper);
  ReadStep(reader, property::kCombiner, spec.combiner);
  ReadStep(reader, property::kReducer, spec.reducer);
  reader.Number(property::kReduces, spec.reducers, 0, kMaxReducers);
  if (spec.reducer.kind == Step::Kind::kNone) spec.reducers = 0;
  if (spec.reducers == 0) spec.reducer = {};
  const bool aggregates = spec.reducer.kind == Step::Kind::kAggregate;
  if (spec.combiner.kind == Step::Kind::kAggregate && !aggregates && spec.reducers > 0)
    reader.Fail(property::kCombiner,
                "`aggregate` works only as the reducer, and combines by itself");
  if (spec.combiner.kind != Step::Kind::kProgram || spec.reducers == 0 || aggregates)
    spec.combiner = {};
  for (const Step* step : {&spec.mapper, &spec.combiner, &spec.reducer})
    WarnOfRedirection(*step, spec);
}

// `side` is "map" or "reduce".
void ReadPhase(PropertyReader& reader, const std::string& side, Phase& phase) {
  const std::string stream = "stream." + side;
  PipeFormat& pipe = phase.pipe;
  reader.Separator(stream + ".input.field.separator", pipe.input_separator, /*may_be_empty=*/true);
  reader.Separator(stream + ".output.field.separator", pipe.output_separator);
  reader.Number("stream.num." + side + ".output.key.fields", pipe.output_key_fields, 1, INT32_MAX);
  reader.Choice(stream + ".input", pipe.input_key_only, {{"text", false}, {"keyonlytext", true}});
  reader.Choice(stream + ".output", pipe.output_key_only, {{"text", false}, {"keyonlytext", true}});
  const std::string task = "mapreduce." + side;
  reader.Number(task + ".maxattempts", phase.max_attempts, 1, 100);
  reader.Number(task + ".failures.maxpercent", phase.max_failed_percent, 0, 100);
  reader.Flag(task + ".speculative", phase.speculative);
  reader.Mebibytes(task + ".memory.mb", phase.memory_bytes);
  reader.Number("mapreduce.local." + side + ".tasks.maximum", phase.local_tasks, 1, 1024);
}

void ReadInput(PropertyReader& reader, Spec& spec) {
  using enum Spec::InputFormat;
  std::pair format(kText, false);
  reader.Choice(property::kInputFormat, format,
                {{"TextInputFormat", {kText, false}},
                 {"CombineTextInputFormat", {kText, true}},
                 {"KeyValueTextInputFormat", {kKeyValue, false}},
                 {"NLineInputFormat", {kNLine, false}}});
  std::tie(spec.input_format, spec.combine_files) = format;
  spec.ignore_input_key = spec.input_format == kText && !spec.combine_files;
  reader.Flag(property::kCombine, spec.combine_files);
  if (spec.combine_files && spec.input_format == kNLine)
    reader.Fail(property::kCombine, "NLineInputFormat cannot combine files");
  reader.Flag("stream.map.input.ignoreKey", spec.ignore_input_key);
  reader.Separator("textinputformat.record.delimiter", spec.record_delimiter,
                   /*may_be_empty=*/true);
  const std::string input = "mapreduce.input.";
  reader.Flag(input + "fileinputformat.input.dir.recursive", spec.recursive);
  reader.Flag(property::kBinaryInput, spec.binary_input);
  uint64_t window = kUsualWindowBytes >> 20;
  reader.Number(property::kWindow, window, window, 2048);
  spec.window_bytes = window << 20;
  reader.Separator(input + "keyvaluelinerecordreader.key.value.separator",
                   spec.key_value_separator);
  reader.Number(input + "lineinputformat.linespermap", spec.lines_per_map, 1);
  reader.Number(input + "linerecordreader.line.maxlength", spec.max_line_bytes, 1);
  reader.Number(input + "fileinputformat.split.minsize", spec.min_split_bytes, 0);
  reader.Number(input + "fileinputformat.split.maxsize", spec.max_split_bytes, 1);
  spec.min_split_bytes = std::max<uint64_t>(spec.min_split_bytes, 1);
  spec.max_split_bytes = std::min(spec.max_split_bytes, kMaxSplitBytes);
  reader.Number("mapreduce.job.maps", spec.maps_hint, 0, INT32_MAX);
}

void ReadOrder(PropertyReader& reader, Spec& spec) {
  constexpr std::string_view kPartitions = "mapreduce.partition.keypartitioner.options";
  constexpr std::string_view kOrder = "mapreduce.partition.keycomparator.options";
  constexpr std::string_view kComparator = "mapreduce.job.output.key.comparator.class";
  reader.Separator("mapreduce.map.output.key.field.separator", spec.key_field_separator);
  reader.Choice(property::kPartitioner, spec.partitioner,
                {{"HashPartitioner", Spec::Partitioner::kHash},
                 {"KeyFieldBasedPartitioner", Spec::Partitioner::kKeyFields},
                 {"TotalOrderPartitioner", Spec::Partitioner::kTotalOrder}});
  reader.Ranges(kPartitions, spec.partition_ranges);
  uint32_t fields = 0;
  reader.Number("num.key.fields.for.partition", fields, 0, INT32_MAX);
  if (fields > 0) spec.partition_ranges = {KeyRange{.last_field = fields}};
  if (spec.partitioner != Spec::Partitioner::kKeyFields && !spec.partition_ranges.empty()) {
    spec.partition_ranges.clear();
    spec.warnings.push_back(std::string(kPartitions) +
                            " has no effect without -partitioner KeyFieldBasedPartitioner");
  }
  bool by_fields = false;
  reader.Choice(kComparator, by_fields, {{"KeyFieldBasedComparator", true}});
  reader.Ranges(kOrder, spec.order);
  if (!by_fields && !spec.order.empty()) {
    spec.order.clear();
    spec.warnings.push_back(std::string(kOrder) + " has no effect without -D " +
                            std::string(kComparator) + "=KeyFieldBasedComparator");
  }
  reader.Mebibytes("mapreduce.task.io.sort.mb", spec.sort_bytes);
}

void ReadOutput(PropertyReader& reader, Spec& spec) {
  using enum Spec::Compression;
  reader.Choice(property::kOutputFormat, spec.null_output,
                {{"TextOutputFormat", false}, {"NullOutputFormat", true}});
  reader.Flag(property::kLazyOutput, spec.lazy_output);
  reader.Separator("mapreduce.output.textoutputformat.separator", spec.output_separator,
                   /*may_be_empty=*/true);
  bool compress = false;
  reader.Flag("mapreduce.output.fileoutputformat.compress", compress);
  if (!compress) return;
  spec.compression = kDeflate;
  reader.Choice("mapreduce.output.fileoutputformat.compress.codec", spec.compression,
                {{"DefaultCodec", kDeflate},
                 {"DeflateCodec", kDeflate},
                 {"GzipCodec", kGzip},
                 {"BZip2Codec", kBzip2},
                 {"ZStandardCodec", kZstd},
                 {"SnappyCodec", kSnappy},
                 {"Lz4Codec", kLz4}});
}

void ReadTotalOrder(PropertyReader& reader, Spec& spec) {
  if (spec.partitioner != Spec::Partitioner::kTotalOrder || spec.reducers == 0) return;
  std::string list;
  reader.Text(property::kBounds, list);
  bool all_hex = true;
  for (const std::string_view hex : Split(list, ',')) {
    const std::optional<std::string> key = FromHex(hex);
    all_hex = all_hex && key.has_value();
    if (key && !key->empty()) spec.bounds.push_back(*key);
  }
  if (!all_hex || spec.bounds.size() >= spec.reducers || !std::ranges::is_sorted(spec.bounds)) {
    reader.Fail(property::kBounds, "it must have sorted keys in hex, fewer than the reducers");
  }
  bool samples = false;
  reader.Flag(property::kSample, samples);
  if (!samples) return;
  spec.sampled_parts = std::exchange(spec.reducers, 1);
  spec.null_output = spec.lazy_output = false;
  spec.compression = Spec::Compression::kNone;
}

void ReadProgramSettings(PropertyReader& reader, Spec& spec) {
  ReadShipped(reader, property::kFiles, spec);
  ReadShipped(reader, property::kArchives, spec);
  reader.Flag("stream.non.zero.exit.is.failure", spec.nonzero_exit_fails);
  reader.Separator("stream.stderr.reporter.prefix", spec.reporter_prefix, /*may_be_empty=*/true);
  if (reader.IsSet("stream.jobconf.truncate.limit"))
    reader.Number("stream.jobconf.truncate.limit", spec.max_variable_bytes, 0);
  auto timeout_ms = std::chrono::duration_cast<env::milliseconds>(spec.timeout).count();
  constexpr std::string_view kTimeout = "mapreduce.task.timeout";
  if (reader.Find(kTimeout) != nullptr) timeout_ms = 0;
  if (reader.IsSet(kTimeout)) reader.Number(kTimeout, timeout_ms, 0);
  // A longer time would not fit into a Duration.
  spec.timeout = env::milliseconds(std::min<int64_t>(timeout_ms, int64_t{1} << 40));
  constexpr std::string_view kSkip = "mapreduce.map.skip.maxrecords";
  reader.Number(kSkip, spec.max_skipped_records, 0);
  if (spec.max_skipped_records > 0 && spec.output == kStandardStream)
    reader.Fail(kSkip, "stdout has no place for skipped records; give -output a folder");
}

void ReadPipefail(PropertyReader& reader, Spec& spec) {
  reader.Flag(property::kPipefail, spec.pipefail);
  for (const Step* step : {&spec.mapper, &spec.combiner, &spec.reducer}) {
    const std::optional<size_t> index = ScriptAmong(step->words);
    if (!spec.pipefail || !index) continue;
    const std::string& script = step->words[*index];
    if (script.find('|') == std::string::npos || script.find("pipefail") != std::string::npos ||
        WatchPipes(script).complete) {
      continue;
    }
    spec.warnings.push_back("Cairn cannot watch every pipe in " + CommandText(step->command) +
                            ", so a crash may lose records; use bash -o pipefail -c");
  }
}

// A list of NAME=VALUE. Hadoop skips any other item.
Variables ReadAssignments(PropertyReader& reader, const std::string& name, char separator,
                          std::vector<std::string>& warnings) {
  std::string list;
  reader.Text(name, list);
  Variables variables;
  bool skips = false;
  for (const std::string_view item : Split(list, separator)) {
    const size_t equals = item.find('=');
    const std::string variable(Trim(item.substr(0, equals)));
    if (equals != std::string_view::npos && !variable.empty()) {
      variables[variable] = item.substr(equals + 1);
    } else if (!Trim(item).empty()) {
      skips = true;
    }
  }
  if (skips) warnings.push_back(name + " has an item that is not NAME=VALUE, and has no effect");
  return variables;
}

void ReadVariables(PropertyReader& reader, Spec& spec) {
  const Variables of_both = ReadAssignments(reader, "mapred.child.env", ',', spec.warnings);
  const auto read = [&](const std::string& name, Phase& phase) {
    phase.variables =
        reader.Find(name) == nullptr ? of_both : ReadAssignments(reader, name, ',', spec.warnings);
    reader.Prefixed(name + ".", phase.variables);
  };
  read("mapreduce.map.env", spec.map);
  read("mapreduce.reduce.env", spec.reduce);
  spec.variables = ReadAssignments(reader, "stream.addenvironment", ' ', spec.warnings);
  reader.Prefixed(property::kVariablePrefix, spec.variables);
}

// The properties that only become variables.
void CheckOthers(PropertyReader& reader, const Properties& properties, Spec& spec) {
  for (const auto& [name, value] : properties) {
    if (name.empty() || name.find_first_of(std::string_view("=\0", 2)) != std::string::npos ||
        name == property::kVariablePrefix) {
      reader.Fail(name, "this cannot be the name of a variable");
    }
    if (reader.WasRead(name)) continue;
    // Ignoring a class would change the result. All keys and values are of the class Text anyway.
    if (name.starts_with("mapred") && name.ends_with(".class") &&
        WithoutPackage(Trim(value)) != "Text") {
      reader.Fail(name, "Cairn runs no Java classes; remove this property");
    }
    if (const std::string_view why = WhyIgnored(name, value); !why.empty()) {
      spec.warnings.push_back(name + " has no effect: " + std::string(why));
    } else if (value.size() > kLongestVariable && spec.max_variable_bytes > kLongestVariable) {
      spec.warnings.push_back("programs get only the first 64 KiB of " + name +
                              "; ship it with -files");
    }
  }
}

}  // namespace

Result<Spec> MakeSpec(Properties properties) {
  Spec spec;
  PropertyReader reader(properties);
  reader.Text("mapreduce.job.name", spec.name);
  ReadPaths(reader, spec);
  ReadSteps(reader, spec);
  ReadPhase(reader, "map", spec.map);
  ReadPhase(reader, "reduce", spec.reduce);
  ReadInput(reader, spec);
  ReadOrder(reader, spec);
  ReadOutput(reader, spec);
  ReadTotalOrder(reader, spec);
  ReadProgramSettings(reader, spec);
  ReadPipefail(reader, spec);
  ReadVariables(reader, spec);
  CheckOthers(reader, properties, spec);
  if (!reader.status().ok()) return reader.status();
  spec.properties = std::move(properties);
  return spec;
}

bool HasPrograms(const Spec& spec, bool reduce) {
  if (reduce) return spec.reducer.kind == Step::Kind::kProgram;
  return spec.mapper.kind == Step::Kind::kProgram || spec.combiner.kind == Step::Kind::kProgram;
}

uint64_t WorkerSortBytes(const Spec& spec) {
  return std::min(spec.sort_bytes, spec.map.memory_bytes);
}

uint64_t TaskMemory(const Spec& spec, bool reduce) {
  constexpr uint64_t kBufferBytes = 16 << 20;  // for pipes, transfers and the merge
  const uint64_t limit = (reduce ? spec.reduce : spec.map).memory_bytes;
  return kBufferBytes + (HasPrograms(spec, reduce) ? limit : 0) +
         (reduce ? 0 : spec.window_bytes - kUsualWindowBytes) +
         (reduce || spec.reducers == 0 ? 0 : WorkerSortBytes(spec));
}

}  // namespace cairn::jobs
