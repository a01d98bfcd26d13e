// Journal: where SQLite keeps the old pages of a volume for a rollback. It ends with the process,
// as the writes that it would undo do. So it is never hot.
#pragma once

#include "src/services/volumes/sqlite/open_file.h"
#include "src/services/volumes/sqlite/scratch.h"

namespace cairn::volumes {

class Journal final : public OpenFile {
 public:
  // `name` is the one that SQLite opens it with.
  Journal(const Host& host, const char* name) : host_(host), name_(name), blocks_(host.system) {}

  int Read(char* to, size_t count, uint64_t at) override;
  int Write(const char* from, size_t count, uint64_t at) override;
  int Truncate(uint64_t size) override;
  uint64_t size() const override { return size_; }

 private:
  const Host& host_;
  const char* const name_;
  Scratch blocks_;
  uint64_t size_ = 0;
};

}  // namespace cairn::volumes
