#include "src/services/common/new_member.h"

#include <algorithm>
#include <array>

namespace cairn::frontend {
namespace {

constexpr std::array<std::string_view, 6> kMemberFlags = {"name",
                                                          "data-dir",
                                                          "wal-dir",
                                                          "initial-cluster",
                                                          "initial-cluster-token",
                                                          "initial-advertise-peer-urls"};

}  // namespace

const std::string_view kMemberFlagsHelp =
    "  --data-dir DIR     the new member's data directory, which must be empty; default:\n"
    "                     NAME.etcd\n"
    "  --wal-dir DIR      the directory of its log, if the member uses this flag\n"
    "  --name NAME        the member's name; default: default\n"
    "  --initial-cluster NAME=URL,...\n"
    "                     all members of the new cluster; default: this one alone\n"
    "  --initial-advertise-peer-urls URLS\n"
    "                     this member's peer URLs; default: http://localhost:2380\n"
    "  --initial-cluster-token TOKEN\n"
    "                     default: etcd-cluster\n";

bool IsMemberFlag(std::string_view name) { return std::ranges::count(kMemberFlags, name) > 0; }

}  // namespace cairn::frontend
