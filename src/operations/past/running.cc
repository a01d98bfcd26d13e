#include "src/operations/past/running.h"

#include "src/operations/backups/transfer/saved.h"

namespace cairn::past {
namespace {

class RunningSource final : public Source {
 public:
  RunningSource(const RunningStores& stores, uint64_t group)
      : Source([&stores] { return stores.Keys(); }), stores_(stores), group_(group) {}

 private:
  Result<RecordPage> ReadRecords(const RecordRange& range) override {
    Result<CopyReply> reply = stores_.Ask({CopyQuery::Verb::kRecords, group_, range});
    if (!reply.ok()) return reply.status();
    if (revision() == 0) Pin(reply->sample.revision);
    return std::move(reply->page);
  }

  Result<std::string> ReadStored(const objects::Slice& slice) override {
    return backup::ReadSliceOnDisks(stores_.cluster(), slice);
  }

  const RunningStores& stores_;
  const uint64_t group_;
};

}  // namespace

std::shared_ptr<Source> RunningStores::Open(uint64_t group) const {
  return std::make_shared<RunningSource>(*this, group);
}

Result<CopyReply> RunningStores::Ask(const CopyQuery& query) const {
  Result<CopyReply> reply = cluster_.Ask(kAskCopyCall, query);
  if (reply.ok() && !reply->status.ok()) return reply->status;
  return reply;
}

Result<backup::SavedKeys> RunningStores::Keys() const {
  const Result<CopyReply> reply = Ask({CopyQuery::Verb::kDataKeys});
  if (!reply.ok()) return reply.status();
  return backup::SavedKeys::Unwrap(reply->data_keys, files_, master_key_file_);
}

}  // namespace cairn::past
