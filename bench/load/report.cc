#include "bench/load/report.h"

#include <cstdarg>
#include <cstdio>

namespace cairn::load {
namespace {

// Above these limits, the generator itself may have affected the latencies noticeably.
constexpr double kMostCpuShare = 0.9;
constexpr double kMostWaitShare = 0.25;
constexpr double kMostLagMicros = 1000;

double Micros(uint64_t nanos) { return static_cast<double>(nanos) / 1e3; }
double Millis(env::Duration d) { return std::chrono::duration<double, std::milli>(d).count(); }
double Share(double part, double whole) { return whole > 0 ? part / whole : 0; }

__attribute__((format(printf, 2, 3))) void Append(std::string& to, const char* format, ...) {
  char buffer[512];
  va_list arguments;
  va_start(arguments, format);
  std::vsnprintf(buffer, sizeof buffer, format, arguments);
  va_end(arguments);
  to += buffer;
}

std::string Quoted(const std::string& text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out.push_back('\\');
    out.push_back(static_cast<unsigned char>(c) < 0x20 ? ' ' : c);
  }
  return out + "\"";
}

template <class Visit>
void ForEachError(const Outcome& o, Visit visit) {
  for (size_t code = 1; code < o.by_code.size(); ++code) {
    if (o.by_code[code] == 0) continue;
    visit(std::string(StatusCodeName(static_cast<StatusCode>(code))), o.by_code[code]);
  }
  if (o.unanswered > 0) visit("unanswered", o.unanswered);
}

std::string ErrorsJson(const Outcome& o) {
  std::string out = "{";
  ForEachError(o, [&](const std::string& name, uint64_t count) {
    if (out.size() > 1) out += ",";
    out += Quoted(name) + ":" + std::to_string(count);
  });
  return out + "}";
}

// A short open loop lists all its latencies, so that several such runs can be taken together.
constexpr uint64_t kMostListed = 500;

std::string EachLatencyJson(const Histogram& latency) {
  std::string out = "[";
  for (uint64_t i = 0; i < latency.count(); ++i) {
    const double share = (static_cast<double>(i) + 0.5) / static_cast<double>(latency.count());
    Append(out, "%s%.1f", i == 0 ? "" : ",", Micros(latency.Quantile(share)));
  }
  return out + "]";
}

}  // namespace

std::string Refusal(const Outcome& o, const Options& options) {
  if (!o.failed.ok()) return o.failed.ToString();
  if (options.workload == Workload::kIdleWatch) return "";
  if (o.latency.count() == 0) {
    return "no call succeeded" + (o.first_error.empty() ? "" : ": " + o.first_error);
  }
  if (o.error_share() <= options.max_error_share) return "";
  std::string why;
  Append(why, "%.3f%% of the calls failed, %.3f%% may: ", o.error_share() * 100,
         options.max_error_share * 100);
  return why + o.first_error;
}

std::string Doubt(const Outcome& o) {
  std::string doubt;
  const double cpu = Share(o.client.cpu_seconds, o.seconds);
  const double wait = Share(o.client.wait_seconds, o.seconds);
  if (cpu > kMostCpuShare) {
    Append(doubt, "the generator was the bottleneck: it used %.0f%% of a CPU; ", cpu * 100);
  }
  if (wait > kMostWaitShare) {
    Append(doubt, "the generator waited %.0f%% of the time for a CPU; ", wait * 100);
  }
  if (Micros(o.lag.Quantile(0.99)) > kMostLagMicros) {
    Append(doubt, "the generator was late itself, %.0f us at its p99; ",
           Micros(o.lag.Quantile(0.99)));
  }
  if (!doubt.empty()) doubt.resize(doubt.size() - 2);
  return doubt;
}

std::string ReportJson(const Outcome& o, const Options& options) {
  const std::string refused = Refusal(o, options);
  std::string out = "{";
  if (!refused.empty()) {
    out += "\"refused\":" + Quoted(refused) + ",\"errors\":" + ErrorsJson(o) + "}";
    return out;
  }
  const auto answered = static_cast<double>(o.answered);
  Append(out, "\"ops\":%.0f,\"seconds\":%.3f,\"ops_per_second\":%.1f,", answered, o.seconds,
         Share(answered, o.seconds));
  Append(out,
         "\"latency_us\":{\"mean\":%.1f,\"p50\":%.1f,\"p90\":%.1f,\"p99\":%.1f,\"p99.9\":%.1f,"
         "\"max\":%.1f},",
         o.latency.mean() / 1e3, Micros(o.latency.Quantile(0.5)), Micros(o.latency.Quantile(0.9)),
         Micros(o.latency.Quantile(0.99)), Micros(o.latency.Quantile(0.999)),
         Micros(o.latency.max()));
  if (options.rate > 0 && o.latency.count() <= kMostListed) {
    out += "\"each_latency_us\":" + EachLatencyJson(o.latency) + ",";
  }
  out += "\"errors\":" + ErrorsJson(o) + ",\"first_error\":" + Quoted(o.first_error) + ",";
  Append(out, "\"longest_gap_ms\":%.1f,\"reconnects\":%llu,", Millis(o.longest_gap),
         static_cast<unsigned long long>(o.reconnects));
  Append(out, "\"bytes_per_answer\":%.1f,", Share(static_cast<double>(o.answer_bytes), answered));
  for (const auto& [name, value] : o.figures) Append(out, "\"%s\":%.3f,", name.c_str(), value);
  Append(out,
         "\"generator\":{\"cpu_us_per_op\":%.2f,\"cpu_share\":%.3f,\"wait_share\":%.3f,"
         "\"lag_p99_us\":%.1f,\"doubt\":",
         Share(o.client.cpu_seconds * 1e6, answered), Share(o.client.cpu_seconds, o.seconds),
         Share(o.client.wait_seconds, o.seconds), Micros(o.lag.Quantile(0.99)));
  return out + Quoted(Doubt(o)) + "}}";
}

std::string ReportText(const Outcome& o, const Options& options) {
  std::string out;
  const std::string refused = Refusal(o, options);
  if (refused.empty()) {
    const auto answered = static_cast<double>(o.answered);
    Append(out, "%.0f %s in %.2f s: %.1f/s\n", answered,
           options.workload == Workload::kWatch ? "events" : "calls", o.seconds,
           Share(answered, o.seconds));
    Append(out, "latency us: mean %.1f  p50 %.1f  p90 %.1f  p99 %.1f  p99.9 %.1f  max %.1f\n",
           o.latency.mean() / 1e3, Micros(o.latency.Quantile(0.5)), Micros(o.latency.Quantile(0.9)),
           Micros(o.latency.Quantile(0.99)), Micros(o.latency.Quantile(0.999)),
           Micros(o.latency.max()));
    for (const auto& [name, value] : o.figures) Append(out, "%s: %.3f\n", name.c_str(), value);
  } else {
    out += "no report: " + refused + "\n";
  }
  Append(out, "errors: %llu", static_cast<unsigned long long>(o.errors()));
  ForEachError(o, [&](const std::string& name, uint64_t count) {
    Append(out, "  %s %llu", name.c_str(), static_cast<unsigned long long>(count));
  });
  out += "\n";
  if (!refused.empty()) return out;
  if (!o.first_error.empty()) out += "first error: " + o.first_error + "\n";
  Append(out, "longest time without a success: %.1f ms, reconnects: %llu\n", Millis(o.longest_gap),
         static_cast<unsigned long long>(o.reconnects));
  Append(out, "this process: %.2f us of CPU a call, %.0f%% of a CPU\n",
         Share(o.client.cpu_seconds * 1e6, static_cast<double>(o.answered)),
         Share(o.client.cpu_seconds, o.seconds) * 100);
  const std::string doubt = Doubt(o);
  if (!doubt.empty()) out += "WARNING: " + doubt + "\n";
  return out;
}

}  // namespace cairn::load
