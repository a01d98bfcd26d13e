#include "src/services/sharding/reshard/exporter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/reshard/old_versions.h"
#include "src/services/sharding/state/import.h"
#include "src/services/sharding/state/shard_machine.h"
#include "src/store/mvcc/applied_point.h"

namespace cairn::sharding::reshard {
namespace {

// A reader keeps hidden versions on the disk, and perhaps a thread.
constexpr size_t kMostReaders = 6;

Status CopyLags() { return {StatusCode::kUnavailable, "a copy of the shard has not caught up"}; }

}  // namespace

Exporter::Exporter(ShardCopy& copy, const ReshardOptions& options)
    : copy_(copy),
      store_(copy.group().store()),
      executor_(copy.group().env().executor),
      options_(options) {
  const GroupId group = copy.group().id();
  Handle(copy.calls(), group, this, &Exporter::OnVersions);
  Handle(copy.calls(), group, this, &Exporter::OnKeep);
  Handle(copy.calls(), group, this, &Exporter::OnRequests);
  Handle(copy.calls(), group, this, &Exporter::OnSlow);
}

void Exporter::OnVersions(const AskVersions& ask, env::Time deadline, Reply reply) {
  const int64_t closed = std::max(ReaderOf(ask.reader).closed, store_.revision());
  if (closed >= ask.through || MUTATION("shard-copy-skips-close"))
    return Serve(ask, std::move(reply));
  // A close also makes the gate fetch a seal, and then fails. The seal's revision is as good.
  copy_.Close(ask.item, deadline, [this, ask, to = std::move(reply)](const Status& status) mutable {
    if (!status.ok() && store_.revision() < ask.through) return to.Fail(status);
    ReaderOf(ask.reader).closed = ask.through;
    Serve(ask, std::move(to));
  });
}

void Exporter::Serve(const AskVersions& ask, Reply reply) {
  Reader& reader = ReaderOf(ask.reader);
  if (reader.bulk != 0 && reader.next != mvcc::Revision{ask.main, ask.sub}) {
    EndBulk(reader);
    reader.hold.reset();
  }
  if (Status s = reader.hold ? OkStatus() : Begin(ask, reader); !s.ok()) return reply.Fail(s);
  if (reader.bulk == 0) return reply.Finish(ReadChanges(ask, reader));
  if (std::exchange(reader.waiting, std::move(reply))) return;
  bulks_.at(reader.bulk).pieces->Next([this, ask](const Result<etcd::backup::Piece>& piece) {
    OnPiece(ask, piece);
  });
}

Status Exporter::Begin(const AskVersions& ask, Reader& reader) {
  const int64_t compacted = store_.compacted_revision();
  // Before its first item, a shard does not know which part of its history is compacted.
  if (compacted < ask.base || copy_.machine().phase() == ShardMachine::Phase::kImporting)
    return CopyLags();
  // The files may have lost the tombstone of a version that the reader has.
  if (compacted > std::max(ask.base, ask.main) && !MUTATION("shard-import-passes-compaction"))
    return mvcc::RevisionIsCompacted();
  reader.hold = store_.HoldChanges(compacted);
  const bool much = !ask.near && !ask.changes && store_.stats().files_bytes > options_.bulk_bytes;
  if (ask.main < compacted || much) BeginBulk(ask, reader);
  return OkStatus();
}

void Exporter::BeginBulk(const AskVersions& ask, Reader& reader) {
  member::KeyStoreCopy& group = copy_.group();
  const uint64_t id = reader.bulk = ++last_bulk_;
  reader.next = {ask.main, ask.sub};
  const std::string folder = group.ScratchFolder("export-" + std::to_string(id));
  const OldVersions::Wanted wanted{reader.hold->revision(), reader.next, options_.piece_bytes,
                                   ask.changes};
  env::FileSystem* const system = &group.env().files;
  Bulk& bulk = bulks_[id];
  bulk.source = {.files = system,
                 .folder = folder,
                 .open = group.files_kind().open_to_read,
                 .content = [system, folder, wanted](std::unique_ptr<mvcc::SortedFiles> files) {
                   return std::make_unique<OldVersions>(std::move(files), *system, folder, wanted);
                 }};
  bulk.pieces = std::make_shared<etcd::backup::Backup>(executor_, store_, bulk.source, folder,
                                                       [this, id] { bulks_.erase(id); });
}

void Exporter::OnPiece(const AskVersions& ask, const Result<etcd::backup::Piece>& piece) {
  Reader& reader = readers_.at(ask.reader);
  Reply reply = *std::exchange(reader.waiting, std::nullopt);
  if (!piece.ok()) {
    if (piece.status().code() == StatusCode::kDataLoss) copy_.group().CheckStore();
    Forget(ask.reader);
    return reply.Fail(piece.status());
  }
  if (piece->bytes.empty()) {
    EndBulk(reader);
    return reply.Send(Pack(AskVersions::Answer{ask.main, ask.sub, {}}));
  }
  WireReader head(piece->bytes);
  codec::Read(head, reader.next.main, reader.next.sub);
  reply.Send(piece->bytes);
}

Result<std::string> Exporter::ReadChanges(const AskVersions& ask, const Reader& reader) {
  std::string versions;
  Result<mvcc::Revision> next = store_.Changes(
      {ask.main, ask.sub}, ask.through, options_.piece_bytes,
      [&](const mvcc::Change& change) { AppendVersion(change, &versions); }, reader.hold.get());
  if (next.status().code() == StatusCode::kDataLoss) copy_.group().CheckStore();
  if (!next.ok()) return next.status();
  if (next->main > store_.revision()) *next = {std::max(next->main, ask.through + 1), 0};
  return Pack(AskVersions::Answer{next->main, next->sub, std::move(versions)});
}

void Exporter::OnKeep(const AskToKeep& ask, env::Time, Reply reply) {
  if (readers_.contains(ask.reader)) readers_.at(ask.reader).asked = executor_.Now();
  reply.Send({});
}

void Exporter::OnRequests(const AskRequests& ask, env::Time deadline, Reply reply) {
  if (store_.revision() >= ask.through) return SendRequests(ask, std::move(reply));
  copy_.Close(ask.item, deadline, [this, ask, to = std::move(reply)](const Status& status) mutable {
    if (!status.ok() && store_.revision() < ask.through) return to.Fail(status);
    SendRequests(ask, std::move(to));
  });
}

void Exporter::SendRequests(const AskRequests& ask, Reply reply) {
  if (store_.revision() < ask.revision) return reply.Fail(CopyLags());
  const etcd::RequestRecords& records = copy_.machine().requests();
  AskRequests::Answer answer{UINT64_MAX, false, {}};
  for (const Shard& to : ask.to) {
    const auto wanted = [&to](std::string_view key) { return to.bounds.Has(key); };
    answer.after = std::min(answer.after, records.Export(ask.after, wanted, options_.piece_bytes,
                                                         &answer.records.emplace_back()));
  }
  answer.more = answer.after < records.last();
  reply.Send(Pack(answer));
}

void Exporter::OnSlow(const AskToSlow& ask, env::Time, Reply reply) {
  copy_.gate().Limit(ask.bytes_per_second);
  reply.Send({});
}

Exporter::Reader& Exporter::ReaderOf(uint64_t id) {
  if (readers_.size() >= kMostReaders && !readers_.contains(id)) {
    const auto asked = [](const auto& each) { return each.second.asked; };
    Forget(std::ranges::min_element(readers_, {}, asked)->first);
  }
  if (!timer_.waiting()) timer_.After(options_.reader_silence, [this] { ForgetSilent(); });
  Reader& reader = readers_[id];
  reader.asked = executor_.Now();
  return reader;
}

void Exporter::EndBulk(Reader& reader) {
  reader.waiting.reset();
  if (reader.bulk != 0) bulks_.at(std::exchange(reader.bulk, 0)).pieces->End();
}

void Exporter::Forget(uint64_t id) {
  EndBulk(readers_.at(id));
  readers_.erase(id);
}

void Exporter::ForgetSilent() {
  std::vector<uint64_t> silent;
  for (const auto& [id, reader] : readers_) {
    if (executor_.Now() - reader.asked >= options_.reader_silence) silent.push_back(id);
  }
  for (const uint64_t id : silent) Forget(id);
  if (!readers_.empty()) timer_.After(options_.reader_silence, [this] { ForgetSilent(); });
}

}  // namespace cairn::sharding::reshard
