// The limits of jobs on a cluster. The state machine refuses what is beyond them, so they are part of
// the format.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::jobs {

// ---- A job

inline constexpr uint32_t kMaxJobFiles = 100'000;  // inputs and shipped ones
inline constexpr uint32_t kMaxJobMaps = 100'000;
inline constexpr uint32_t kMaxJobReduces = 10'000;
inline constexpr int kMaxShippedFiles = 4096;
inline constexpr size_t kMaxDescriptionBytes = 512 << 10;  // properties, and names of shipped files
inline constexpr size_t kMaxLabelBytes = 256;  // tokens, addresses, and names of jobs and workers
inline constexpr size_t kMaxPartNameBytes = 64;
inline constexpr int kMaxJobWarnings = 10;  // further ones are dropped
// Of the jobs that have not ended.
inline constexpr uint32_t kMaxLiveJobs = 256;
inline constexpr uint32_t kMaxLiveTasks = 250'000;

// ---- Other commands

inline constexpr int kMaxStepSources = 256;
inline constexpr int kMaxStepSplits = 1024;
inline constexpr int kMaxLostAtOnce = 256;

// ---- A report. EncodeReport cuts its texts to fit.

inline constexpr int kMaxReportParts = 2;
inline constexpr int kMaxReportSlices =
    2048;  // of its parts and its log together; also of a bundle
inline constexpr size_t kMaxLogBytes = 64 << 10;
inline constexpr size_t kMaxMessageBytes = 8 << 10;  // of a failure or a warning
inline constexpr size_t kMaxCounterNameBytes = 256;  // its group may be as long again
// Of each stage of a job, with the built-in ones. One more fails the job.
inline constexpr int kMaxStageCounters = 128;
// So many ended attempts of a task keep their logs.
inline constexpr int kMaxHistory = 16;

// ---- A beat

inline constexpr uint32_t kMaxWorkerSlots = 1024;
inline constexpr size_t kMaxStatusBytes = 256;  // the planner cuts it

}  // namespace cairn::jobs
