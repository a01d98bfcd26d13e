#include "sim/s3/producer.h"

#include <fmt/format.h>

#include "src/base/text.h"

namespace cairn::sim::bucket {
namespace {

std::string LogPath() { return fmt::format("/{}/log", kBucket); }

}  // namespace

void Producer::Next() {
  if (stopping_) {
    return Insist({"GET", LogPath()}, "", [this](const s3::ClientAnswer& answer) {
      Check(answer.status == 200 ? answer.body : "");
      idle_ = true;
    });
  }
  // A request that was given up may still arrive, after later ones.
  if (records_.size() > 3 && random().Chance(0.1)) {
    const size_t index = records_.size() - random().Between(1, 3);
    return Send(index, records_[index].line);
  }
  Send(records_.size(), fmt::format("{} {} {}\n", setting_.name, records_.size(),
                                    std::string(random().Below(5000), 'x')));
}

void Producer::Send(size_t index, const std::string& line) {
  const s3::ClientRequest request{"PUT",
                                  LogPath(),
                                  {},
                                  {{"x-cairn-append", "true"},
                                   {"x-cairn-producer", setting_.name},
                                   {"x-cairn-sequence", std::to_string(index + 1)}}};
  Insist(request, line, [this, index, line](const s3::ClientAnswer& answer) {
    if (answer.status != 200) return setting_.violations.Report("records", answer.body);
    const uint64_t offset = std::stoull(std::string(answer.Header("x-cairn-offset").value()));
    ++setting_.counts[index < records_.size() ? "repeated records" : "records"];
    if (index == records_.size()) records_.push_back({line, offset});
    if (records_[index].offset == offset) return Pause();
    setting_.violations.Report("records", "a repeated record has got another offset");
  });
}

void Producer::Check(const std::string& log) {
  size_t found = 0;
  for (const std::string_view line : Split(log, '\n')) {
    if (!line.starts_with(setting_.name + " ")) continue;
    const auto offset = static_cast<uint64_t>(line.data() - log.data());
    if (found == records_.size() || records_[found].offset != offset ||
        records_[found].line != std::string(line) + "\n") {
      return setting_.violations.Report("records", fmt::format("wrong bytes at offset {}", offset));
    }
    ++found;
  }
  if (found < records_.size()) {
    setting_.violations.Report("records", fmt::format("record {} is lost", found));
  }
}

}  // namespace cairn::sim::bucket
