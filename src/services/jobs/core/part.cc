#include "src/services/jobs/core/part.h"

#include <utility>

#include "src/services/jobs/core/lines.h"

namespace cairn::jobs {
namespace {

std::string PartNumber(uint32_t task) {
  const std::string digits = std::to_string(task);
  return "part-" + std::string(5 - std::min<size_t>(digits.size(), 5), '0') + digits;
}

}  // namespace

std::string PartName(const Spec& spec, uint32_t task) {
  return PartNumber(task) + std::string(SuffixOf(spec.compression));
}

std::string SkippedName(uint32_t map) { return "_skipped/" + PartNumber(map); }

PartWriter::PartWriter(TaskContext& context, std::string path)
    : context_(context), file_(context, std::move(path)) {
  if (context.spec().compression != Spec::Compression::kNone) {
    packer_.emplace(context.spec().compression);
  }
}

void PartWriter::Write(std::string_view lines) {
  if (lines.empty() || context_.spec().null_output || !context_.ok()) return;
  has_lines_ = true;
  if (packer_) {
    context_.Check(packer_->Write(lines, [this](std::string_view bytes) { file_.Write(bytes); }));
  } else {
    file_.Write(lines);
  }
}

void PartWriter::Finish() {
  const Spec& spec = context_.spec();
  if (spec.null_output || (spec.lazy_output && !has_lines_) || !context_.ok()) return;
  file_.Write({});
  if (packer_) {
    context_.Check(packer_->Finish([this](std::string_view bytes) { file_.Write(bytes); }));
  }
  context_.result().has_output = true;
  context_.result().output_bytes = file_.size();
}

void PartFormatter::Write(std::string_view lines) {
  if (format_.output_key_only) {
    records_ += CountLines(lines);
    lines_.Append(lines);
  } else {
    const std::string_view separator = context_.spec().output_separator;
    ForEachPair(lines, format_, [&](std::string_view key, std::string_view value) {
      lines_.Append(key);
      lines_.Append(separator);
      lines_.Append(value);
      lines_.Append('\n');
      ++records_;
    });
  }
  if (lines_.size() >= context_.buffers().buffer_bytes) Flush();
}

void PartFormatter::Flush() {
  out_.Write(lines_.view());
  lines_.Clear();
}

}  // namespace cairn::jobs
