// Producer: appends numbered records to an object that others append to as well. In the end, each must
// be there once, whole, and where its answer said.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/s3/errand.h"

namespace cairn::sim::bucket {

class Producer final : public Errand {
 public:
  using Errand::Errand;
  void Next() override;

 private:
  struct Record {
    std::string line;
    uint64_t offset = 0;
  };

  void Send(size_t index, const std::string& line);
  void Check(const std::string& log);

  std::vector<Record> records_;  // those that were answered
};

}  // namespace cairn::sim::bucket
