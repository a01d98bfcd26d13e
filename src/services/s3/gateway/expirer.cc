#include "src/services/s3/gateway/expirer.h"

#include <string>
#include <utility>

#include "src/objects/catalog/lifecycle.h"

namespace cairn::s3 {
namespace {

env::Future<Result<catalogpb::ReadReply>> ReadAsOperator(objects::Client& client,
                                                         catalogpb::Read& read) {
  read.mutable_caller()->set_is_operator(true);
  env::Future<Result<catalogpb::ReadReply>> reply;
  client.Read(read, reply.Setter());
  return reply;
}

// An outcome other than OK is no error: the bucket is gone, another gateway is ahead, or the store
// is frozen.
env::Routine<Status> ExpireBucket(objects::Client& client, const std::string& bucket,
                                  env::Duration day, background::Job& job) {
  catalogpb::Read read;
  read.set_bucket(bucket);
  read.mutable_find_expired()->set_day(day / env::milliseconds(1));
  for (bool more = true; more; job.Advance()) {
    Result<catalogpb::ReadReply> found = co_await ReadAsOperator(client, read);
    if (!found.ok() || found->outcome() != catalogpb::OK) co_return found.status();
    more = !found->expired().next().empty();
    catalogpb::Write write;
    write.mutable_caller()->set_is_operator(true);
    write.set_bucket(bucket);
    *write.mutable_expire() = std::move(*found->mutable_expired());
    const env::Future<Result<catalogpb::WriteReply>> written;
    client.Write(std::move(write), written.Setter());
    const Result<catalogpb::WriteReply> reply = co_await written;
    if (!reply.ok() || reply->outcome() != catalogpb::OK) co_return reply.status();
  }
  co_return OkStatus();
}

}  // namespace

env::Routine<Status> ExpireObjects(env::Executor& executor, objects::Client& client,
                                   env::Duration day, background::Job& job) {
  catalogpb::Read read;
  read.set_list_buckets(true);
  const Result<catalogpb::ReadReply> all = co_await ReadAsOperator(client, read);
  if (!all.ok()) co_return all.status();
  for (const catalogpb::Bucket& bucket : all->buckets()) {
    // This clock only decides when to ask. The store judges by the time that a majority has reached.
    if (!objects::IsPassDue(bucket, executor.UnixNanos() / 1'000'000)) continue;
    const Status expired = co_await ExpireBucket(client, bucket.name(), day, job);
    job.Note(expired);
  }
  co_return OkStatus();
}

}  // namespace cairn::s3
