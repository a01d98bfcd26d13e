// Properties: everything that defines a job, as names and values. Each option of the command line
// becomes a property, so a job travels to a cluster in this form.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::jobs {

// The keys are current names. Use SetProperty for names that come from a user.
using Properties = std::map<std::string, std::string, std::less<>>;

// Sets a property, given by its current name or by Hadoop's older one.
void SetProperty(Properties& properties, std::string_view name, std::string_view value);
// Both return `name` if the property has no other name.
std::string_view CurrentName(std::string_view name);
std::string_view OlderName(std::string_view name);

// A list of paths in one value. Commas separate them, except within {braces}. A backslash protects
// the next character, and stays: the paths are patterns (glob.h).
std::vector<std::string> SplitPaths(std::string_view list);

// The properties that options set.
namespace property {
inline constexpr std::string_view kInput = "mapreduce.input.fileinputformat.inputdir";
inline constexpr std::string_view kOutput = "mapreduce.output.fileoutputformat.outputdir";
inline constexpr std::string_view kMapper = "stream.map.streamprocessor";
inline constexpr std::string_view kCombiner = "stream.combine.streamprocessor";
inline constexpr std::string_view kReducer = "stream.reduce.streamprocessor";
inline constexpr std::string_view kReduces = "mapreduce.job.reduces";
inline constexpr std::string_view kPartitioner = "mapreduce.job.partitioner.class";
inline constexpr std::string_view kInputFormat = "mapreduce.job.inputformat.class";
inline constexpr std::string_view kOutputFormat = "mapreduce.job.outputformat.class";
inline constexpr std::string_view kLazyOutput = "mapreduce.output.lazyoutputformat";
// Lists for SplitPaths, of PATH or PATH#NAME.
inline constexpr std::string_view kFiles = "mapreduce.job.cache.files";
inline constexpr std::string_view kArchives = "mapreduce.job.cache.archives";
// Followed by the name of a variable of -cmdenv.
inline constexpr std::string_view kVariablePrefix = "stream.cmdenv.";
// Cairn's own. No option sets them.
inline constexpr std::string_view kBinaryInput = "cairn.input.binary";
inline constexpr std::string_view kWindow = "cairn.input.window.mb";
inline constexpr std::string_view kPipefail = "cairn.pipefail";
inline constexpr std::string_view kCombine = "cairn.input.combine";
inline constexpr std::string_view kStaging = "cairn.staging";
// The command sets these for the two jobs of a total order (core/sampling.h).
inline constexpr std::string_view kSample = "cairn.order.sample";
inline constexpr std::string_view kBounds = "cairn.order.bounds";
}  // namespace property

}  // namespace cairn::jobs
