#include "src/services/jobs/spec/variables.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>

namespace cairn::jobs {
namespace {

// Linux starts no program with a variable of over 128 KiB, and the list of inputs can be longer.
constexpr uint64_t kLongestVariable = 64 << 10;

// "17_0003_m_000005"
std::string TaskNumber(const TaskIdentity& task) {
  std::string index = std::to_string(task.index);
  index.insert(0, 6 - std::min<size_t>(index.size(), 6), '0');
  return task.job.substr(task.job.starts_with("job_") ? 4 : 0) + (task.is_map ? "_m_" : "_r_") +
         index;
}

std::string VariableName(std::string_view name) {
  std::string variable(name);
  for (char& c : variable) {
    if (!absl::ascii_isalnum(static_cast<unsigned char>(c))) c = '_';
  }
  return variable;
}

}  // namespace

std::string TaskName(const TaskIdentity& task) { return "task_" + TaskNumber(task); }

std::string AttemptName(const TaskIdentity& task) {
  return "attempt_" + TaskNumber(task) + "_" + std::to_string(task.attempt);
}

std::vector<std::string> TaskVariables(const Spec& spec, const TaskIdentity& task) {
  std::map<std::string, std::string> variables;
  const auto set = [&](std::string_view name, std::string_view value) {
    value = value.substr(0, std::min(spec.max_variable_bytes, kLongestVariable));
    variables[VariableName(name)] = variables[VariableName(OlderName(name))] = value;
  };
  for (const auto& [name, value] : spec.properties) {
    if (!name.starts_with(property::kVariablePrefix)) set(name, value);
  }
  set("mapreduce.job.id", task.job);
  set("mapreduce.job.maps", std::to_string(task.maps));
  set("mapreduce.job.reduces", std::to_string(spec.reducers));
  set("mapreduce.task.id", TaskName(task));
  set("mapreduce.task.attempt.id", AttemptName(task));
  set("mapreduce.task.partition", std::to_string(task.index));
  set("mapreduce.task.ismap", task.is_map ? "true" : "false");
  if (task.is_map) {
    set("mapreduce.map.input.file", task.input_file);
    set("mapreduce.map.input.start", std::to_string(task.input_start));
    set("mapreduce.map.input.length", std::to_string(task.input_length));
  }
  for (const auto& [name, value] : spec.properties) {
    if (name.starts_with(property::kVariablePrefix))
      variables[name.substr(property::kVariablePrefix.size())] = value;
  }
  std::vector<std::string> lines;
  lines.reserve(variables.size());
  for (const auto& [name, value] : variables) lines.push_back(name + "=" + value);
  return lines;
}

}  // namespace cairn::jobs
