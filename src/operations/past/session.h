// Session: how a command finds, lists and reads names, in as many queries as that takes.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "src/operations/past/name.h"

namespace cairn::past {

class Session {
 public:
  using Ask = std::function<Result<PastReply>(const PastQuery&)>;
  using Take = absl::FunctionRef<Status(uint64_t offset, std::string_view bytes)>;
  using Tell = std::function<void(const std::string& line)>;

  // `tell` gets the warnings.
  Session(Ask ask, UnixUser user, Tell tell)
      : ask_(std::move(ask)), user_(std::move(user)), tell_(std::move(tell)) {}

  Result<ItemVersion> Find(const Name& name, int64_t at_ms) const;
  Result<std::vector<ItemVersion>> Versions(const Name& name, int64_t at_ms) const;
  Result<std::vector<Item>> List(const Name& name, const Origin& origin) const;
  // The offsets rise, and skip holes. Aborted: the bytes are no longer those of `item`.
  Status Read(const Name& name, const Origin& origin, const Item& item, Take take) const;

  const Tell& tell() const { return tell_; }

 private:
  Result<PastReply> Send(const Name& name, PastQuery query) const;

  const Ask ask_;
  const UnixUser user_;
  const Tell tell_;
};

}  // namespace cairn::past
