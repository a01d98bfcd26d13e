// Plan: one job of a run, with all that goes wrong in it on purpose, and the check of its outcome.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "proto/cairn/jobs.pb.h"
#include "sim/checkers/violations.h"
#include "src/services/jobs/core/testing/random_job.h"

namespace cairn::sim::batch {

using Files = std::map<std::string, std::string>;  // by name

// The message of a doomed job's mapper.
inline constexpr std::string_view kDoom = "broken on purpose";

struct Plan {
  enum class Kind {
    kPlain,
    kCompressed,
    kPoisoned,      // some records kill the mapper, and are skipped
    kLarge,         // its transfers take several steps
    kRandomMapper,  // each run of a map has another output
    kDoomed,
    kCombined,  // its files share splits
  };

  // `buffers` are those of the workers.
  static Plan Draw(size_t number, const jobs::Buffers& buffers, Random& random);

  // Keys in the bucket.
  std::string Folder() const { return "j" + std::to_string(number) + "/"; }
  std::string OutputPrefix() const { return Folder() + "out/"; }
  jobs::Properties AllProperties() const;

  Files InputFiles() const;  // as they are stored

  // `output` has the names below OutputPrefix.
  void Check(const jobspb::JobInfo& info, Files output, Violations& violations) const;

  size_t number = 0;
  std::string_view bucket;  // of its account
  bool bulky = false;       // its programs take much of a worker's disk
  Kind kind = Kind::kPlain;
  jobs::RandomJob job;
  std::string shipped;  // the contents of the shipped file, if any
  bool flaky = false;   // some attempts fail
  bool slow = false;    // programs take time, and some of them very much
  bool changes_input = false;
  bool killed = false;
  bool whole_files = false;  // the minimum size of splits is huge
  jobs::Spec::Compression packing = jobs::Spec::Compression::kNone;  // of whole files
  bool has_table = false;               // a further input is not text, so the job must fail
  std::string warning;                  // of each program, as if a stage of its pipe had failed
  std::map<std::string, int> failures;  // that flaky programs have had, by task
};

}  // namespace cairn::sim::batch
