// SettingRules: which flags the cluster can keep for all members, which values they may have, and how
// they combine with this member's own flags (docs/operating/settings.md). It does no I/O.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

class SettingRules {
 public:
  using Values = std::map<std::string, std::string>;  // by flag
  // Whether a member would start with only these flags, and without a warning about them.
  using Check = std::function<Status(const FlagValues&)>;

  struct Resolved {
    FlagValues flags;                   // the member's own, and the settings that it takes
    FlagValues taken;                   // only those settings
    std::vector<std::string> unusable;  // why it leaves others out
    std::vector<std::string> paused;    // the places that it would write to, as NAME=VALUE
  };

  // The table of `own` says which flags are settings. `check` is for groups without a check.
  SettingRules(FlagValues own, const Check& check);

  // In order of name.
  std::vector<const FlagSpec*> All() const;
  // The member's values for all groups of which it was given a flag.
  Values Own() const;
  // See SettingGroup::place.
  bool IsPlace(std::string_view name) const;
  bool GoesWithPlace(std::string_view name) const;
  // However they are spelled, such as 1h and 60m.
  bool Same(std::string_view name, std::string_view a, std::string_view b) const;

  // Returns `now` with the changes. An empty value removes a setting. Settings of a newer release
  // stay unless they are removed. InvalidArgument has one line that says what to do.
  Result<Values> Change(Values now, const Values& changes) const;
  Resolved Resolve(const Values& settings, bool with_places) const;

 private:
  struct Group {
    const SettingGroup* declared;
    Check check;
    std::vector<std::string_view> names = {};
  };

  const Group* GroupOf(std::string_view name) const;
  bool IsOwn(const Group& group) const;
  Status Unknown(const std::string& name) const;
  // The group's part of `settings`, checked.
  Result<FlagValues> Read(const Group& group, const Values& settings) const;

  const FlagValues own_;
  std::vector<Group> groups_;
};

}  // namespace cairn::config
