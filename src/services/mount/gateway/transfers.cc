#include "src/services/mount/gateway/transfers.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "src/objects/client/client.h"
#include "src/objects/client/keyring.h"
#include "src/objects/client/session.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/slices.h"

namespace cairn::mount {
namespace {

constexpr int kClaimTries = 3;
constexpr env::Duration kBetweenClaims = env::milliseconds(50);
constexpr int kKeyTries = 200;
constexpr env::Duration kBetweenKeyTries = env::milliseconds(50);

void AddZeros(size_t length, std::vector<SharedBytes>* to) {
  static constexpr std::array<char, 32 << 10> kZeros{};
  for (size_t part = 0; length > 0; length -= part) {
    part = std::min(length, kZeros.size());
    to->push_back(SharedBytes::Static({kZeros.data(), part}));
  }
}

}  // namespace

SegmentWrite::SegmentWrite(const objects::Writer& writer, std::span<const SharedBytes> pieces,
                           Tenant tenant, Done done)
    : writer_(writer), tenant_(tenant), done_(std::move(done)), retry_(writer.env.executor) {
  uint64_t bytes = 0;
  for (const SharedBytes& piece : pieces) bytes += piece.size();
  upload_ = writer.extents.BeginUpload(bytes);
  for (const SharedBytes& piece : pieces) upload_->Write(piece.view(), nullptr);
  upload_->Finish([this](Result<std::vector<objects::Slice>> slices) {
    if (!slices.ok()) return std::exchange(done_, nullptr)(slices.status());
    slices_ = *std::move(slices);
    Claim(kClaimTries - 1);
  });
}

// If it is applied twice, the cleaner gives back the segments that nothing names.
void SegmentWrite::Claim(int tries_left) {
  objects::pb::LedgerCommand command;
  objects::pb::LedgerCommand::Claim& claim = *command.mutable_claim();
  claim.set_session(writer_.session.id().value);
  claim.set_tenant(tenant_.group.value);
  claim.set_above(tenant_.floor);
  for (const objects::Slice& slice : slices_) objects::SetSlice(slice, claim.add_slices());
  writer_.client.Propose(objects::EncodeCommand(command),
                         lifetime_.Guard([this, tries_left](const Result<std::string>& reply) {
                           OnClaimed(reply, tries_left);
                         }));
}

void SegmentWrite::OnClaimed(const Result<std::string>& reply, int tries_left) {
  const Result<objects::pb::LedgerReply> claimed = objects::DecodeLedgerReply(reply);
  if (!claimed.ok()) {
    if (tries_left > 0 && claimed.status().code() != StatusCode::kAborted) {
      return retry_.After(kBetweenClaims, [this, tries_left] { Claim(tries_left - 1); });
    }
    return std::exchange(
        done_, nullptr)(Status(StatusCode::kUnavailable,
                               "the store `files` does not answer: " + claimed.status().message()));
  }
  std::vector<NewSegment> segments;
  segments.reserve(slices_.size());
  for (const objects::Slice& slice : slices_) {
    segments.push_back({claimed->segment() + segments.size(), slice});
  }
  std::exchange(done_, nullptr)(std::move(segments));
}

SourceRead::SourceRead(const objects::Writer& writer, std::vector<Source> sources, Done done)
    : session_(writer.session),
      sources_(std::move(sources)),
      done_(std::move(done)),
      soon_(writer.env.executor) {
  std::vector<objects::Slice> slices;
  for (const Source& source : sources_) {
    if (const auto* slice = std::get_if<objects::Slice>(&source)) slices.push_back(*slice);
  }
  if (slices.empty()) {
    soon_.Soon([this] { Finish(); });
    return;
  }
  download_ = writer.extents.BeginDownload(std::move(slices));
  Pull();
}

void SourceRead::Pull() {
  download_->Next([this](Result<std::vector<SharedBytes>> pieces) {
    if (!pieces.ok()) return std::exchange(done_, nullptr)(pieces.status());
    if (pieces->empty()) return Finish();
    std::ranges::move(*pieces, std::back_inserter(downloaded_));
    Pull();
  });
}

Status SourceRead::Decrypt() {
  for (Source& source : sources_) {
    auto* encrypted = std::get_if<EncryptedBytes>(&source);
    if (encrypted == nullptr) continue;
    objects::Keyring* keyring = session_.keyring();
    if (keyring == nullptr)
      return {StatusCode::kUnavailable, "the store `files` has given no keys"};
    if (Status s = keyring->Need(encrypted->place.extent.number); !s.ok()) return s;
    keyring->keys().Apply(encrypted->place, &encrypted->bytes);
    source = SharedBytes::Copy(encrypted->bytes);
  }
  return OkStatus();
}

void SourceRead::Finish() {
  if (const Status plain = Decrypt(); !plain.ok()) {
    if (plain.code() == StatusCode::kUnavailable && ++key_tries_ < kKeyTries)
      return soon_.After(kBetweenKeyTries, [this] { Finish(); });
    return std::exchange(done_, nullptr)(plain);
  }
  std::vector<SharedBytes> all;
  all.reserve(downloaded_.size() + sources_.size());
  auto next = downloaded_.begin();
  for (const Source& source : sources_) {
    if (const auto* zeros = std::get_if<Zeros>(&source)) AddZeros(zeros->length, &all);
    if (const auto* inlined = std::get_if<SharedBytes>(&source)) all.push_back(*inlined);
    const auto* slice = std::get_if<objects::Slice>(&source);
    for (size_t left = slice != nullptr ? slice->length : 0; left > 0; left -= all.back().size()) {
      CHECK(next != downloaded_.end(), "a download gives all of its slices");
      if (next->size() <= left) {
        all.push_back(std::move(*next++));
      } else {
        all.push_back(next->Slice(0, left));
        *next = next->Slice(left, next->size() - left);
      }
    }
  }
  std::exchange(done_, nullptr)(std::move(all));
}

}  // namespace cairn::mount
