// The two sides of a program: sorted records become its lines, and its lines go on.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/lines.h"

namespace cairn::jobs {

// Sends lines through one run of a program. A step that is not a program acts like `cat`.
class ProgramPipe final : public LineSink {
 public:
  ProgramPipe(TaskContext& context, Role role, LineSink& out);

  void Write(std::string_view lines) override;
  // Waits for the rest of the output, and for the program's end.
  void Finish();

 private:
  // Returns how much of `input` the program has taken.
  size_t Pump(std::string_view input);

  TaskContext& context_;
  LineSink& out_;
  LineBuffer output_;
  std::unique_ptr<Program> program_;
  bool ended_ = false;
};

// Writes each record as KEY SEPARATOR VALUE, or only its key.
class RecordPrinter final : public RecordSink {
 public:
  RecordPrinter(TaskContext& context, std::string_view separator, bool key_only, LineSink& out)
      : context_(context), separator_(separator), key_only_(key_only), out_(out) {}

  void Add(const SortRecord& record) override;
  void EndPartition() override { Flush(); }

  uint64_t records() const { return records_; }
  uint64_t groups() const { return groups_; }

 private:
  void Flush();

  TaskContext& context_;
  std::string_view separator_;
  bool key_only_;
  LineSink& out_;
  Buffer lines_;
  Buffer last_key_;
  uint64_t records_ = 0;
  uint64_t groups_ = 0;
};

}  // namespace cairn::jobs
