#!/usr/bin/env python3
"""Who may use the operating system.

The core (src/raft) is pure: no clock, thread, random device, file or socket. Only src/env/posix uses the operating
system. Public headers contain no types of other libraries.
"""

import re
import sys

from sources import check_all, includes_of, is_test

# Only the code that starts a process or a node chooses an implementation of src/env.
ENV_IMPLEMENTATIONS = ("src/env/posix/", "src/env/sim/")
IMPLEMENTATION_USERS = ("src/program/cli/", "src/operations/backups/commands/", "src/operations/common/cluster_client.",
                        "src/operations/offline/commands.", "src/operations/offline/new_member.",
                        "src/operations/status/inquiry.", "src/operations/users/", "src/operations/activity/commands.",
                        "src/program/data_node/", "src/library/", "src/services/frontend/client/",
                        "src/services/frontend/login/",
                        "src/convert/", "src/operations/imports/etcd/", "src/operations/stores/",
                        "src/services/jobs/local/", "src/operations/setup/installation.",
                        "src/operations/setup/member_calls.", "src/operations/setup/checks.",
                        "src/operations/setup/inventory.cc", "src/operations/setup/departure.cc",
                        "src/services/jobs/programs/", "src/services/jobs/sandbox/",
                        "src/services/mount/fuse/", "src/services/volumes/sqlite/",
                        "src/operations/stores/local_database.cc", "src/operations/past/copier.",
                        "src/operations/backups/repository/folder_place.cc",
                        "src/operations/backups/repository/s3_client.cc")
# The second one is the kernel's side of a mount. The simulator has a model in its place.
SYSTEM_USERS = ("src/env/posix/", "src/services/mount/fuse/")

PURE = "src/raft/"
# Standard headers that the core must not include, because it could then not be replayed.
IMPURE_HEADERS = {
    "chrono", "thread", "mutex", "shared_mutex", "condition_variable", "future", "atomic", "random",
    "fstream", "iostream", "cstdio", "stdio.h", "ctime", "time.h", "filesystem", "semaphore",
    "latch", "barrier", "stop_token", "cstdlib", "stdlib.h", "csignal", "coroutine",
}
IMPURE_CALLS = re.compile(
    r"(?<![\w.>:])(?:std::)?(?:time|clock|rand|srand|getenv|printf|fprintf|puts|fopen|sleep"
    r"|usleep|nanosleep|clock_gettime|gettimeofday|getrandom|getpid|abort|exit)\s*\("
    r"|(?<![\w.>:])random\s*\(\s*\)"
    r"|std::(?:random_device|mt19937\w*|cout|cerr|clog|unordered_map|unordered_set|thread|mutex|chrono)\b"
)
# Clang 14, which builds the fuzzers, cannot compile the views and subranges of GCC 12's library.
VIEWS = re.compile(r"\bviews::|ranges::(?:subrange|(?:stable_)?partition|remove(?:_if)?|unique|equal_range|rotate"
                   r"|search(?:_n)?|find_end)\b")
# The forms of co_await that GCC 12 gets right (its bugs 99576 and 106188): see src/env/routine.h.
AWAIT = re.compile(r"(?<!operator )\bco_await\b([^;]*);")
BEFORE_AWAIT = re.compile(r"(?:[;{})=]|\belse|\bco_return)\s*$")
RISKY_IN_AWAIT = re.compile(r"[{?]|&&|\|\||\bco_await\b")

SYSTEM_HEADERS = re.compile(
    r"^(?:sys/|linux/|netinet/|arpa/|net/|netdb\.h|unistd\.h|fcntl\.h|poll\.h|dirent\.h|pthread\.h|sched\.h"
    r"|signal\.h|csignal|thread|mutex|shared_mutex|condition_variable|future|fstream|filesystem"
    r"|random|ctime|time\.h|semaphore\.h)"
)
# Exceptions to the rule that only src/env/posix uses the system. Each needs a reason.
SYSTEM_ALLOWED = {
    "src/convert/channel.cc": ({"sys/socket.h"}, "see converter.cc"),
    "src/convert/converter.cc": ({"mutex", "sys/socket.h", "unistd.h"}, "starts cairn-convert, and waits for it"),
    "src/env/guarded.h": ({"mutex"}, "the few values that all lanes change"),
    "src/library/mailbox.h": ({"mutex"}, "the way from the user's threads to a node"),
    "src/library/node.cc": ({"future", "mutex", "thread"}, "the thread of a node"),
    "src/net/http/http1_session.cc": ({"ctime"}, "writes a given time as the Date header; reads no clock"),
    "src/net/http/session.cc": ({"mutex"}, "the servers of a process share the slots; one lock per connection"),
    "src/net/tls/admitted.h": ({"mutex"}, "see credentials.h"),
    "src/net/tls/context.h": ({"mutex"}, "see credentials.h"),
    "src/net/tls/credentials.h": ({"mutex"}, "the loops of a port share their certificates"),
    "src/program/cli/main.cc":
        ({"csignal", "sys/resource.h", "unistd.h"},
         "the process itself: limit of open files, environment, names of signals"),
    "src/program/cli/standalone_command.cc":
        ({"csignal", "sys/stat.h", "unistd.h"}, "the process itself: it becomes the server, with private sockets"),
    "src/config/memory.cc": ({"unistd.h"}, "how much memory the machine has"),
    "src/operations/logs/audit_log.cc":
        ({"condition_variable", "csignal", "fcntl.h", "mutex", "sys/stat.h", "thread", "unistd.h"},
         "no loop waits for its disk"),
    "src/operations/logs/log_file.cc":
        ({"fcntl.h", "filesystem", "sys/stat.h", "unistd.h"}, "any thread may rotate the log"),
    "src/operations/logs/log_line.cc": ({"ctime"}, "takes a time given to it apart, reads no clock"),
    "src/operations/logs/log_names.h": ({"mutex"}, "any thread may log"),
    "src/operations/logs/log_output.cc":
        ({"csignal", "poll.h", "sys/eventfd.h", "unistd.h"},
         "the process's own log, written by a thread so that nobody waits for its reader"),
    "src/operations/logs/log_output.h": ({"mutex", "thread"}, "see log_output.cc"),
    "src/operations/logs/log_sink.cc":
        ({"mutex", "sys/stat.h", "unistd.h"}, "any thread may log; asks what its outputs are"),
    "src/operations/sites/followed_bytes.cc": ({"future"}, "reads a few extents at once, as a backup does"),
    "src/operations/sites/site_job.h": ({"mutex"}, "a standby applies backups on a thread, off the member's loops"),
    "src/operations/backups/repository/pool.h": ({"mutex"}, "a backup blocks on a few threads, off the member's loops"),
    "src/operations/imports/s3/pass.cc": ({"future", "mutex"}, "see pool.h"),
    "src/operations/backups/repository/file_place.cc": ({"mutex"}, "see pool.h"),
    "src/operations/backups/transfer/attached_bytes.cc": ({"mutex"}, "see pool.h"),
    "src/operations/backups/transfer/block_saver.h": ({"future"}, "see pool.h"),
    "src/operations/backups/transfer/cluster.cc": ({"thread"}, "see pool.h"),
    "src/operations/backups/transfer/cluster.h": ({"future", "mutex"}, "see pool.h"),
    "src/operations/backups/transfer/refill.cc": ({"future"}, "see pool.h"),
    "src/operations/backups/wiring/await_loop.h": ({"future"}, "such a thread, or a standby's, waits for a loop"),
    "src/services/frontend/process_stats.cc":
        ({"dirent.h", "fstream", "sys/resource.h", "unistd.h"},
         "what the process uses, for metrics; no decision depends on it"),
    "src/services/s3/link/append_command.cc": ({"poll.h", "unistd.h"}, "reads the command's stdin"),
    "src/services/jobs/sandbox/bubblewrap.cc":
        ({"filesystem", "sys/mman.h", "unistd.h"}, "looks at the real system, and hands bwrap a file in memory"),
    "src/services/jobs/sandbox/launcher.cc":
        ({"fcntl.h", "poll.h", "signal.h", "sys/prctl.h", "sys/socket.h", "sys/wait.h", "unistd.h"},
         "the first process of a sandbox"),
    "src/services/jobs/sandbox/leftovers.cc":
        ({"fcntl.h", "sched.h", "sys/resource.h", "sys/statvfs.h", "sys/syscall.h", "unistd.h"}, "see launcher.cc"),
    "src/services/jobs/sandbox/sandbox.cc": ({"sys/resource.h", "unistd.h"}, "names rlimits"),
    "src/services/jobs/wiring/worker_command.cc": ({"csignal"}, "the process itself: names of signals"),
    "src/operations/setup/installation.cc": ({"csignal"}, "names of signals"),
    "src/program/data_node/data_node_command.cc": ({"csignal"}, "the process itself: names of signals"),
    "src/services/jobs/local/run_job.cc":
        ({"poll.h", "signal.h", "sys/signalfd.h"}, "the signals of the command's own process"),
    "src/services/jobs/local/local_files.cc":
        ({"fcntl.h", "filesystem", "sys/file.h", "sys/stat.h", "unistd.h"}, "the user's own files and their modes"),
    "src/services/jobs/local/local_tree.cc":
        ({"fcntl.h", "filesystem", "poll.h", "signal.h", "sys/signalfd.h", "sys/stat.h", "unistd.h"},
         "the user's own files, stdin and stdout"),
    "src/services/s3/protocol/crc.cc": ({"sys/auxv.h"}, "which instructions an arm64 has; that changes no result"),
    "src/services/jobs/core/sorter.cc": ({"sys/mman.h"}, "advice on pages, which changes no result"),
    "src/services/jobs/local/orphans.cc":
        ({"fcntl.h", "sys/prctl.h", "sys/wait.h", "unistd.h"}, "the children of the command's own process"),
    "src/services/jobs/local/orphans.h": ({"mutex"}, "see tasks.h"),
    "src/services/jobs/local/resources.cc": ({"unistd.h"}, "how much memory the machine has"),
    "src/services/jobs/local/tasks.h": ({"mutex"}, "a command with a thread for each core"),
    "src/services/jobs/programs/child_programs.cc": ({"filesystem"}, "the simulator has functions for programs"),
    "src/services/jobs/programs/diagnosis.cc": ({"filesystem", "sys/statvfs.h", "unistd.h"}, "see child_programs.cc"),
    "src/services/jobs/programs/folder_reset.cc": ({"sys/stat.h", "sys/xattr.h", "unistd.h"}, "see child_programs.cc"),
    "src/services/jobs/programs/piped_child.cc":
        ({"fcntl.h", "poll.h", "signal.h", "unistd.h"}, "see child_programs.cc"),
    "src/services/jobs/programs/shipping.cc":
        ({"dirent.h", "fcntl.h", "filesystem", "sys/stat.h", "unistd.h"}, "see child_programs.cc"),
    "src/services/jobs/programs/stderr_log.h": ({"mutex"}, "is written by a task's thread, and read by others"),
    "src/services/jobs/wiring/cluster_command.cc": ({"csignal"}, "the process itself: names of signals"),
    "src/services/volumes/sqlite/link_place.cc":
        ({"fstream", "sys/stat.h", "sys/sysmacros.h"}, "finds the mount of a link file"),
    "src/services/volumes/sqlite/password_file.cc": ({"sys/stat.h"}, "must not open a file that the program locks"),
    "src/operations/stores/local_database.cc":
        ({"csignal", "cstdio", "fcntl.h", "linux/limits.h", "linux/posix_acl.h", "sys/stat.h", "sys/xattr.h",
          "unistd.h"}, "the user's own database, its owner and its permissions"),
    "src/store/mvcc/tables/table_cache.h": ({"mutex"}, "the loop and several workers use the tables"),
    "src/store/mvcc/tables/folder.h": ({"mutex"}, "see table_cache.h"),
    "src/store/mvcc/tables/merges.h": ({"mutex"}, "see table_cache.h"),
}

CXX_HEADERS = {
    "algorithm", "any", "array", "atomic", "bit", "bitset", "cassert", "cctype", "cerrno", "charconv",
    "chrono", "cinttypes", "climits", "cmath", "compare", "concepts", "cstddef", "cstdint",
    "cstdio", "cstdlib", "cstring", "deque", "exception", "functional", "initializer_list", "ios",
    "iosfwd", "iterator", "limits", "list", "map", "memory", "memory_resource", "new", "numeric",
    "optional", "ostream", "queue", "ranges", "ratio", "set", "source_location", "span", "sstream",
    "stack", "stdexcept", "string", "string_view", "system_error", "tuple", "type_traits",
    "typeindex", "typeinfo", "unordered_map", "unordered_set", "utility", "variant", "vector",
    "version",
}


def without_comments_and_strings(text):
    """The code with the same line numbers, but without words in comments and strings, which are not calls."""
    pattern = re.compile(r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.DOTALL)
    return pattern.sub(lambda m: re.sub(r"[^\n]", " ", m.group()), text)


def problem_in_public_header(path, header):
    # The core's own headers are installed with cairn/core.h.
    ours = header.startswith("cairn/") or path == "include/cairn/core.h" and header.startswith(PURE)
    if not ours and header not in CXX_HEADERS | {"stddef.h", "stdint.h"}:
        return "public headers name only the standard library and cairn/"
    return None


def problem_in_product(path, quote, header):
    implementation = next((folder for folder in ENV_IMPLEMENTATIONS if header.startswith(folder)), None)
    is_command = path.startswith(("src/services/", "src/operations/")) and path.endswith("_command.cc")
    if implementation and not is_command and not path.startswith((implementation, *IMPLEMENTATION_USERS)):
        return "only code that starts a process chooses an implementation of src/env"
    if path.startswith(PURE) and header in IMPURE_HEADERS:
        return "the core has no clock, thread, randomness or I/O of its own"
    if quote == "<" and SYSTEM_HEADERS.match(header) and not path.startswith(SYSTEM_USERS):
        if header not in SYSTEM_ALLOWED.get(path, ((), ""))[0]:
            return "the system is reached through src/env alone"
    return None


def is_plain_await(code, match):
    operand = match.group(1)
    return (BEFORE_AWAIT.search(code[max(0, match.start() - 200):match.start()]) and not RISKY_IN_AWAIT.search(operand)
            and operand.count("(") == operand.count(")"))


def check_file(path, text):
    problems = []
    product = path.startswith("src/") and not is_test(path)
    for line, quote, header in includes_of(text):
        why = None
        if path.startswith("include/cairn/"):
            why = problem_in_public_header(path, header)
        elif product:
            why = problem_in_product(path, quote, header)
        if why:
            problems.append((line, f"includes {header}: {why}"))

    code = without_comments_and_strings(text)
    if product and path.startswith(PURE):
        for match in IMPURE_CALLS.finditer(code):
            line = code.count("\n", 0, match.start()) + 1
            problems.append((line, f"uses {match.group().strip()}...: not in the pure core"))
    if path != "src/base/prefetch.h":
        for match in re.finditer("__builtin_prefetch", code):
            line = code.count("\n", 0, match.start()) + 1
            problems.append((line, "GCC may remove __builtin_prefetch: use PrefetchLine of src/base/prefetch.h"))
    for match in AWAIT.finditer(code if product else ""):
        if not is_plain_await(code, match):
            line = code.count("\n", 0, match.start()) + 1
            problems.append((line, "GCC 12 may miscompile this co_await: see src/env/routine.h"))
    for match in VIEWS.finditer(code):
        line = code.count("\n", 0, match.start()) + 1
        problems.append((line, f"Clang 14 cannot compile {match.group()}: use iterators"))
    return problems


BAD_EXAMPLES = [
    ("src/raft/x.cc", "#include <chrono>\n"),
    ("src/raft/x.cc", "#include <thread>\n"),
    ("src/raft/quorum/x.cc", "int f() { return rand (); }\n"),
    ("src/raft/x.cc", "auto t = time(nullptr);\n"),
    ("src/raft/x.cc", "auto t = std::chrono::steady_clock::now();\n"),
    ("src/raft/x.cc", "std::random_device device;\n"),
    ("src/net/http/x.cc", "  #  include   <sys/socket.h>\n"),
    ("src/store/mvcc/x.cc", "void f(void* p) { __builtin_prefetch(p); }\n"),
    ("src/store/mvcc/x.cc", "auto rest = std::ranges::partition(files, is_read);\n"),
    ("src/store/mvcc/x.cc", "#include <thread>\n"),
    ("src/objects/x.cc", "{ if (co_await Next()) Go(); }\n"),
    ("src/objects/x.cc", "{ co_await Propose({1, name}); }\n"),
    ("src/objects/x.cc", "{ x = ready ? 0 : co_await Next(); }\n"),
    ("src/program/server/x.cc", "#include <unistd.h>\n"),
    ("src/replication/replica/x.cc", '#include "src/env/posix/loop.h"\n'),
    ("src/env/x.cc", '#include "src/env/sim/world.h"\n'),
    ("include/cairn/x.h", "#include <boost/asio.hpp>\n"),
    ("include/cairn/x.h", "#include <sys/types.h>\n"),
    ("include/cairn/x.h", '#include "src/raft/types.h"\n'),
]
GOOD_EXAMPLES = [
    ("src/raft/x.cc", '#include <vector>\n#include "src/base/types.h"\n// time(nullptr) is not called\n'),
    ("src/raft/x.cc", 'auto a = node.time(3); auto b = election_time(); auto c = "rand()";\n'),
    ("src/raft/x_test.cc", "#include <random>\n"),
    ("src/objects/x.cc", "{ if (more) s = co_await Next(a); co_return co_await Last(); }\n"),
    ("src/env/posix/x.cc", '#include <sys/epoll.h>\n#include "src/env/posix/loop.h"\n'),
    ("src/replication/wal/x.cc", '#include "src/env/env.h"\n#include <xxhash.h>\n'),
    ("src/program/cli/main.cc", '#include "src/env/posix/real_env.h"\n'),
    ("sim/x.cc", "#include <random>\n"),
    ("sim/x.cc", "auto first = std::ranges::partition_point(files, is_read);\n"),
    ("include/cairn/x.h", '#include <string>\n#include "cairn/status.h"\n'),
]

if __name__ == "__main__":
    sys.exit(check_all("use of the system", check_file, BAD_EXAMPLES, GOOD_EXAMPLES))
