// What a command tells its user, and what it asks.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/base/status.h"
#include "src/services/frontend/command.h"

namespace cairn::client {

// The text for stdout. InvalidArgument: the command line is wrong.
using Printed = Result<std::string>;

// These print their argument, and return what Verb::run returns.
int Failed(const Status& why);
Result<int> Finish(const Printed& printed);

inline constexpr frontend::Flag kJsonFlag = {"json", "", "print JSON"};
inline constexpr frontend::Flag kYesFlag = {"yes", "", "do not ask; it asks only on a terminal"};

// For a verb that deletes. At a prompt and without --yes, this prints `show` and asks. Scripts are
// not asked, and go on.
Status Confirm(const frontend::Invocation& call, const std::string& question,
               const std::function<Printed()>& show = nullptr);
// The same, but scripts need --yes. This is for all new verbs.
Status ConfirmAlways(const frontend::Invocation& call, const std::string& question);

// The things that `ls` and `status` show, as a table or as JSON.
class Listing {
 public:
  struct Cell {
    Cell(const std::string& value) : text(value), json(Quoted(value)) {}  // NOLINT: for braces
    Cell(std::string shown, std::string value) : text(std::move(shown)), json(std::move(value)) {}
    std::string text, json;
  };

  // In JSON, the column DATA-PORT is the field data_port.
  explicit Listing(std::vector<std::string> columns) : rows_{std::move(columns)} {}
  void Add(const std::vector<Cell>& cells);

  std::string Table() const;
  const std::vector<std::string>& objects() const { return objects_; }

 private:
  std::vector<std::vector<std::string>> rows_;
  std::vector<std::string> objects_;
};

// Numbers that people read with commas, or in units. A quota of 0 is none, or null.
Listing::Cell CountCell(uint64_t count);
Listing::Cell SizeCell(uint64_t bytes);
Listing::Cell QuotaCell(uint64_t bytes);
// The line {"NAME":[OBJECTS]}.
std::string JsonList(std::string_view name, const std::vector<std::string>& objects);

}  // namespace cairn::client
