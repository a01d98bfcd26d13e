// Historian: works in a bucket with versions and a lifecycle rule. A version must stay, with its bytes
// and in its place, until it is removed. The rule must delete only objects with its tag.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/s3/errand.h"

namespace cairn::sim::bucket {

class Historian final : public Errand {
 public:
  using Errand::Errand;
  void Next() override;

 private:
  using Then = std::function<void()>;

  void SetUp(size_t step);
  void AddVersion(bool marker);
  void Remove(const std::string& version);
  void Read(const std::string& version, const Then& then);
  void List(const Then& then);
  void RaceRule(int rounds);
  void CheckSaved();
  void Finish(const std::string& after);
  void Report(const std::string& what) { setting_.violations.Report("versions", what); }

  bool set_up_ = false;
  // Of one key. Later ids sort higher. A marker has no content.
  std::map<std::string, std::optional<std::string>> versions_;
  std::set<std::string> removed_;
  int races_ = 0;
  std::vector<std::string> saved_;  // from the rule, and not checked yet
};

}  // namespace cairn::sim::bucket
