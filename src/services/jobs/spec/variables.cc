#include "src/services/jobs/spec/variables.h"

#include <absl/strings/ascii.h>

#include <algorithm>

namespace cairn::jobs {
namespace {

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

// Replaces $NAME and ${NAME}. As in a shell, a variable that is not set is empty.
std::string Expanded(std::string_view value, const Variables& inherited) {
  const auto in_name = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
  std::string result;
  while (!value.empty()) {
    const bool braces = value.starts_with("${");
    const std::string_view rest = value.substr(braces ? 2 : 1);
    const std::string name(
        rest.begin(), value[0] == '$' ? std::ranges::find_if_not(rest, in_name) : rest.begin());
    if (name.empty() || absl::ascii_isdigit(static_cast<unsigned char>(name[0])) ||
        (braces && !rest.substr(name.size()).starts_with('}'))) {
      result += value[0];
      value.remove_prefix(1);
      continue;
    }
    if (const auto found = inherited.find(name); found != inherited.end()) result += found->second;
    value = rest.substr(name.size() + (braces ? 1 : 0));
  }
  return result;
}

}  // namespace

std::string TaskName(const TaskIdentity& task) { return "task_" + TaskNumber(task); }

std::string AttemptName(const TaskIdentity& task) {
  return "attempt_" + TaskNumber(task) + "_" + std::to_string(task.attempt);
}

std::vector<std::string> TaskVariables(const Spec& spec, const TaskIdentity& task,
                                       const Variables& inherited) {
  Variables variables;
  for (const auto& [name, value] : (task.is_map ? spec.map : spec.reduce).variables)
    variables[name] = Expanded(value, inherited);
  const auto set = [&](std::string_view name, std::string_view value) {
    value = value.substr(0, std::min(spec.max_variable_bytes, kLongestVariable));
    variables[VariableName(name)] = variables[VariableName(OlderName(name))] = value;
  };
  for (const auto& [name, value] : spec.properties) {
    if (!name.starts_with(property::kVariablePrefix) && name != property::kBounds) set(name, value);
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
  for (const auto& [name, value] : spec.variables) variables[name] = value;
  std::vector<std::string> lines;
  lines.reserve(variables.size());
  for (const auto& [name, value] : variables) lines.push_back(name + "=" + value);
  return lines;
}

}  // namespace cairn::jobs
