// CutFiles: simulates a power cut on real files. It is linked into a program and intercepts the
// calls with which the program changes files below one folder. It
// remembers how to undo each change until the change is synced. A cut undoes what a disk might have
// lost and ends the process immediately:
//
// - Each 512-byte sector that was not synced has its old or its new contents, independently of the
//   others. A file that grew has one of the sizes since its last sync, with zeros where no data
//   arrived.
// - Names may have been created, renamed or removed since the last sync of their folder. Either the
//   first part of these changes survives, as with a single journal, or any subset that keeps the
//   order of the changes to each name.
//
// src/env/sim/disk.h defines the same behaviour for simulated disks. Reads are not intercepted: the
// process sees the page cache. A sync only forgets how to undo changes, so a run is fast. Unlike a
// special file system, this needs no privileges, kernel module or mount.
//
// It does not see writes through shared mappings and stdio.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::tests {

// The exit code of a process that a cut has ended.
inline constexpr int kCutExitCode = 77;

// Watches everything below `folder`, which must be an absolute path of an existing folder. Its
// contents count as durable. Creates `folder` + ".held" for files that may have to come back. The
// cut happens at change number `cut_at`, counted from this call (0: never). A write is then half
// done, any other change is not done. May be called once per process.
//
// `lies`: syncs report success without syncing. This checks that the test would notice it.
void StartCutting(const std::string& folder, uint64_t seed, uint64_t cut_at, bool lies = false);

// The number of changes so far.
uint64_t ChangesSeen();

// Cuts the power now. Does not return.
[[noreturn]] void CutPower();

}  // namespace cairn::tests
