#include "src/objects/client/long_write.h"

#include <algorithm>

#include "src/objects/catalog/commands.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

// An append extends its object's own list, so it cannot use a draft.
bool LongWrite::IsNeeded(const catalogpb::Write& write) {
  const catalogpb::Body* body = BodyOf(write);
  return body != nullptr && SlicesOf(*body) > kSlicesAtOnce && !write.put().has_append_at();
}

LongWrite::LongWrite(catalogpb::Write write, std::unique_ptr<Held> draft)
    : write_(std::move(write)), draft_(std::move(draft)) {
  catalogpb::Body& body = write_.has_put()        ? *write_.mutable_put()->mutable_body()
                          : write_.has_put_part() ? *write_.mutable_put_part()->mutable_body()
                                                  : *write_.mutable_complete()->mutable_body();
  source_.mutable_slices()->Swap(body.mutable_slices());
  source_.mutable_shared()->Swap(body.mutable_shared());
  body.mutable_draft()->set_session(draft_->handle().session.value);
  body.mutable_draft()->set_number(draft_->handle().number);
  *source_.mutable_draft() = body.draft();
}

catalogpb::Write LongWrite::NextStage() const {
  catalogpb::Write write;
  catalogpb::Body& stage = *write.mutable_stage();
  *stage.mutable_draft() = source_.draft();
  uint64_t slices = 0;
  for (int i = slice_; i < source_.slices_size() && slices < kSlicesAtOnce; ++i, ++slices) {
    *stage.add_slices() = source_.slices(i);
  }
  for (int i = range_; i < source_.shared_size() && slices < kSlicesAtOnce; ++i) {
    *stage.add_shared() = source_.shared(i);
    slices += source_.shared(i).list().count();
  }
  return write;
}

void LongWrite::Advance(uint64_t bytes) {
  while (bytes > 0 && slice_ < source_.slices_size()) bytes -= source_.slices(slice_++).length();
  while (bytes > 0 && range_ < source_.shared_size()) {
    catalogpb::Range& range = *source_.mutable_shared(range_);
    const uint64_t taken = std::min(bytes, range.length());
    range.set_offset(range.offset() + taken);
    range.set_length(range.length() - taken);
    bytes -= taken;
    if (range.length() == 0) ++range_;
  }
}

}  // namespace cairn::objects
