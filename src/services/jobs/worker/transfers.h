// Bytes between the store and the files of an attempt. Both kinds of transfer begin at once, and
// end with their object. While the store is away they try again, for WorkerOptions::patience.
// `done` runs once, never inside the constructor, and may destroy the object.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/cairn/jobs.pb.h"
#include "src/base/lifetime.h"
#include "src/library/node/timer.h"
#include "src/objects/client/range_reader.h"
#include "src/services/jobs/core/splits.h"
#include "src/services/jobs/worker/context.h"

namespace cairn::jobs {

using OnTransferred = absl::AnyInvocable<void(Status)>;

inline uint64_t SizeOfContent(const jobspb::Content& content) {
  return content.data().size() + content.range().length();
}

// Decides whether a transfer tries again.
class TransferRetry {
 public:
  explicit TransferRetry(WorkerContext& context) : context_(context), timer_(context.executor) {}

  // Returns whether `again` will run.
  bool MaybeRetry(const Status& why, env::Task again);
  void NoteProgress() { give_up_at_ = env::Time::Never(); }

 private:
  WorkerContext& context_;
  node::Timer timer_;
  env::Time give_up_at_ = env::Time::Never();
};

class ContentDownload {
 public:
  // Makes the file `path` and its folders. It gets what `split` asks for, or else all of `content`,
  // which must outlive this object.
  ContentDownload(const AttemptTools& tools, const jobspb::Content& content,
                  std::optional<SplitDownload> split, std::string path, OnTransferred done);

  uint64_t written() const { return written_; }

 private:
  void BeginRange();
  void Pull();
  void Store(std::vector<SharedBytes> pieces);

  const AttemptTools tools_;
  const jobspb::Content& content_;
  std::optional<SplitDownload> split_;
  const std::string path_;
  OnTransferred done_;
  uint64_t written_ = 0;
  bool created_ = false;
  catalogpb::ReadReply range_;
  std::optional<objects::RangeReader> reader_;
  TransferRetry retry_;
  Lifetime lifetime_;
};

// Keep it until the command that names its body has an outcome.
class FileUpload {
 public:
  FileUpload(const AttemptTools& tools, std::string path, uint64_t bytes, OnTransferred done);

  // These two are set on success.
  const catalogpb::Body& body() const { return body_; }
  const std::string& etag() const { return etag_; }

 private:
  struct Reading;

  void Begin();
  void ReadNext();
  void Send();
  void Finish();

  const AttemptTools tools_;
  const std::string path_;
  const uint64_t bytes_;
  OnTransferred done_;
  uint64_t sent_ = 0;
  std::shared_ptr<Reading> reading_;
  std::unique_ptr<objects::Upload> upload_;  // null if the bytes stay in the record
  catalogpb::Body body_;
  std::string etag_;
  TransferRetry retry_;
  Lifetime lifetime_;
};

}  // namespace cairn::jobs
