#include "src/objects/catalog/bodies.h"

#include <utility>

#include "src/objects/catalog/commands.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {
namespace {

Handle HandleOf(const catalogpb::Draft& draft) {
  return {SessionId(draft.session()), draft.number()};
}

}  // namespace

bool IsEncrypted(const Ledger& ledger, std::string_view data, const pb::SliceList& list) {
  return ledger.is_encrypted() && data.empty() && (list.count() == 0 || list.encrypted());
}

uint64_t Bodies::SizeOf(const catalogpb::Body& body) {
  uint64_t size = body.data().size();
  for (const pb::Slice& slice : body.slices()) size += slice.length();
  for (const catalogpb::Range& range : body.shared()) size += range.length();
  if (body.has_draft()) {
    const Result<pb::SliceList> draft = ledger_.FindDraft(HandleOf(body.draft()));
    if (draft.ok()) size += draft->bytes();
  }
  return size;
}

catalogpb::Outcome Bodies::Fill(const catalogpb::Body& body, pb::SliceList* list) {
  // The writer has not yet noticed that the first key has ended its session.
  if (!body.data().empty() && ledger_.is_encrypted()) return catalogpb::SESSION_ENDED;
  if (body.has_draft()) {
    Result<pb::SliceList> draft = ledger_.FindDraft(HandleOf(body.draft()));
    if (!draft.ok() || draft->count() == 0) return catalogpb::SESSION_ENDED;
    ledger_.TakeDraft(HandleOf(body.draft()));
    *list = *std::move(draft);
    return catalogpb::OK;
  }
  const uint64_t bytes = list->bytes() + SizeOf(body) - body.data().size();
  catalogpb::Outcome outcome = Extend(body, SlicesOf(body), list);
  if (body.shared().empty()) return outcome;
  // A range has more slices than the head of its list says.
  if (outcome == catalogpb::OK && list->bytes() != bytes) outcome = catalogpb::MALFORMED;
  if (outcome != catalogpb::OK && list->count() > 0) ledger_.Drop(*list);
  return outcome;
}

catalogpb::Outcome Bodies::Stage(const catalogpb::Body& body, catalogpb::WriteReply* reply) {
  const Handle handle = HandleOf(body.draft());
  Result<pb::SliceList> draft = ledger_.FindDraft(handle);
  if (!draft.ok()) return catalogpb::SESSION_ENDED;
  const uint64_t before = draft->bytes();
  const catalogpb::Outcome outcome = Extend(body, kSlicesAtOnce, &*draft);
  reply->set_staged(draft->bytes() - before);
  if (reply->staged() > 0) ledger_.SaveDraft(handle, *draft);
  return outcome;
}

catalogpb::Outcome Bodies::Extend(const catalogpb::Body& body, size_t max_slices,
                                  pb::SliceList* list) {
  const size_t max_count = list->count() + max_slices;
  if (!body.slices().empty()) {
    slices_.clear();
    for (const pb::Slice& slice : body.slices()) slices_.push_back(SliceOf(slice));
    if (const Status refusal = ledger_.MayName(session_, slices_); !refusal.ok()) {
      return refusal.code() == StatusCode::kInvalidArgument ? catalogpb::MALFORMED
                                                            : catalogpb::SESSION_ENDED;
    }
    ledger_.Add(slices_, list);
  }
  for (const catalogpb::Range& range : body.shared()) {
    if (list->count() >= max_count) break;
    if (range.list().id() == list->id()) return catalogpb::MALFORMED;
    const Result<uint64_t> copied = ledger_.Copy(range.list(), {range.offset(), range.length()},
                                                 max_count - list->count(), list);
    if (!copied.ok()) return catalogpb::CHANGED;
    if (*copied < range.length()) break;
  }
  return catalogpb::OK;
}

}  // namespace cairn::objects
