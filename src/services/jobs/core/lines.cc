#include "src/services/jobs/core/lines.h"

#include <algorithm>
#include <cstring>

namespace cairn::jobs {

Status LineTooLong(std::string_view source) {
  return {StatusCode::kInvalidArgument,
          std::string(source) + " has a line of more than " +
              std::to_string(kMaxRecordBytes >> 20) +
              " MiB. If the input's records end with something else, set "
              "textinputformat.record.delimiter. To skip its long lines, set "
              "mapreduce.input.linerecordreader.line.maxlength"};
}

uint64_t CountLines(std::string_view padded) {
  using Lanes = int8_t __attribute__((vector_size(16)));
  uint64_t lines = 0;
  while (padded.size() >= sizeof(Lanes)) {
    const size_t steps = std::min<size_t>(padded.size() / sizeof(Lanes), INT8_MAX);
    Lanes counts = {};
    for (size_t i = 0; i < steps; ++i) {
      counts -= LoadAs<Lanes>(padded.data() + i * sizeof(Lanes)) == '\n';  // true is -1
    }
    for (size_t i = 0; i < sizeof(Lanes); ++i) lines += static_cast<uint8_t>(counts[i]);
    padded.remove_prefix(steps * sizeof(Lanes));
  }
  return lines + std::count(padded.begin(), padded.end(), '\n');
}

size_t LineBuffer::ReplaceEndings(char* text, size_t bytes) {
  std::string_view rest(text, bytes);
  char* to = text;
  while (!rest.empty()) {
    if (after_cr_ && rest[0] == '\n') rest.remove_prefix(1);
    const size_t plain = std::min(rest.find('\r'), rest.size());
    if (to != rest.data()) std::memmove(to, rest.data(), plain);
    to += plain;
    after_cr_ = plain < rest.size();
    if (after_cr_) *to++ = '\n';
    rest.remove_prefix(plain + (after_cr_ ? 1 : 0));
  }
  return to - text;
}

void LineBuffer::Commit(size_t bytes) {
  const size_t before = buffer_.size();
  buffer_.Commit(ReplaceEndings(buffer_.data() + before, bytes));
  const std::string_view added = buffer_.view().substr(before);
  const size_t first = added.find('\n');
  if (before + std::min(first, added.size()) > kMaxRecordBytes)
    context_.Check(LineTooLong(source_));
  if (first == std::string_view::npos || !context_.ok()) return;
  const size_t whole = before + added.rfind('\n') + 1;
  out_.Write(buffer_.view().substr(0, whole));
  buffer_.DropFront(whole);
}

void LineBuffer::Finish() {
  if (buffer_.empty() || !context_.ok()) return;
  buffer_.Append('\n');
  out_.Write(buffer_.view());
  buffer_.Clear();
}

RecordCutter::Ending RecordCutter::FindEnding(size_t from) const {
  const std::string_view text = buffer_.view();
  if (!delimiter_.empty()) {
    const size_t at = text.find(delimiter_, from);
    if (at != std::string_view::npos) return {at, delimiter_.size()};
    return {text.size() - std::min(text.size() - from, delimiter_.size() - 1), 0};
  }
  for (; from < text.size(); from += 64) {
    const uint64_t mask = MatchEither(text.substr(from), '\n', '\r');
    if (mask == 0) continue;
    const size_t at = from + std::countr_zero(mask);
    if (text[at] == '\n') return {at, 1};
    if (at + 1 == text.size()) return {at, 0};  // an LF may follow
    return {at, text[at + 1] == '\n' ? 2u : 1u};
  }
  return {text.size(), 0};
}

void RecordCutter::Emit(size_t begin, size_t end, Take take) const {
  const bool too_long = offset_ + end - start_ >= max_bytes_;
  take({start_, buffer_.view().substr(begin, too_long ? 0 : end - begin), too_long});
}

void RecordCutter::Feed(std::string_view bytes, Take take) {
  buffer_.Append(bytes);
  size_t done = 0;
  Ending ending = FindEnding(searched_);
  for (; ending.bytes > 0; ending = FindEnding(done)) {
    Emit(done, ending.at, take);
    done = ending.at + ending.bytes;
    start_ = offset_ + done;
  }
  if (offset_ + ending.at - start_ >= max_bytes_) done = ending.at;
  searched_ = ending.at - done;
  offset_ += done;
  buffer_.DropFront(done);
}

void RecordCutter::Finish(Take take) {
  if (start_ == offset_ + buffer_.size()) return;
  const bool ends_with_cr = delimiter_.empty() && buffer_.view().ends_with('\r');
  Emit(0, buffer_.size() - (ends_with_cr ? 1 : 0), take);
}

}  // namespace cairn::jobs
