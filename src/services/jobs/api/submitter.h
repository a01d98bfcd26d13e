// Submitter: turns a submission into a job. It finds the inputs, cuts them into splits, and proposes the
// steps that freeze them. It answers its call, which owns it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/services/jobs/api/api.h"
#include "src/services/jobs/api/object_tree.h"
#include "src/services/jobs/core/splits.h"
#include "src/services/s3/gateway/object_reader.h"

namespace cairn::jobs {

class Submitter {
 public:
  Submitter(s3::Call& call, const ApiOptions& options) : call_(call), options_(options) {}

  // `body` is a jobspb::Submission. The gateway's session holds the slices of `bundle`.
  void Start(std::string_view body, catalogpb::Body bundle);

 private:
  // All that begins again if an input changes meanwhile.
  struct Draft {
    explicit Draft(s3::Call& call) : tree(call) {}

    ObjectTree tree;
    size_t searched = 0;  // inputs, and then shipped items
    std::vector<InputFile> inputs;
    std::vector<jobspb::Prepare::Source> sources;  // the inputs first
    jobspb::Description description;
    std::optional<LineSplitter> lines;
    size_t read = 0;  // inputs that `lines` has begun
    catalogpb::ReadReply found;
    std::optional<s3::ObjectReader> reader;
    std::vector<Split> splits;
  };

  Status Check();
  void Begin();
  void BeginAgain(jobspb::Trouble why);
  void Search();
  Status SearchInput(const std::string& input);
  Status SearchShipped(uint32_t item);
  Status FindBelow(const std::string& folder, std::vector<std::string>* paths);
  Status AddBundle();
  void SplitNextByLines();
  void ReadLines();
  void Prepare(Result<std::vector<Split>> splits);
  void Step(const jobspb::Reply& progress);
  void Refuse(const Status& why);

  s3::Call& call_;
  const ApiOptions options_;
  jobspb::Submission submission_;
  catalogpb::Body bundle_;
  Spec spec_;
  int tries_ = 0;
  std::unique_ptr<Draft> draft_;
};

}  // namespace cairn::jobs
