// Writes a part of the job's output.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/codec.h"
#include "src/services/jobs/core/context.h"

namespace cairn::jobs {

// Takes the lines as they are to appear.
class PartWriter final : public LineSink {
 public:
  PartWriter(TaskContext& context, std::string path);

  void Write(std::string_view lines) override;
  // Notes the part in the task's result.
  void Finish();

 private:
  TaskContext& context_;
  OutputFile file_;
  std::optional<Packer> packer_;
  bool has_lines_ = false;
};

// Splits the lines of the last program into keys and values, and joins them as the output has them.
class PartFormatter final : public LineSink {
 public:
  PartFormatter(TaskContext& context, const PipeFormat& format, LineSink& out)
      : context_(context), format_(format), out_(out) {}

  void Write(std::string_view lines) override;
  void Flush();

  uint64_t records() const { return records_; }

 private:
  TaskContext& context_;
  const PipeFormat& format_;
  LineSink& out_;
  Buffer lines_;
  uint64_t records_ = 0;
};

}  // namespace cairn::jobs
