// For tests: the state machine of `files` on a real store. It has one disk, a session with one
// extent, the access key "alice" of the account "a", and its bucket "b".
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/deferred_work.h"
#include "src/objects/catalog/machine.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/ledger/ledger_harness.h"
#include "src/objects/ledger/slices.h"

namespace cairn::objects {

class CatalogHarness : public LedgerHarness {
 public:
  explicit CatalogHarness(mvcc::StoreOptions options = {}, mvcc::StoreHarness::WrapFiles wrap = {},
                          MakeMachine make = NewMachine)
      : LedgerHarness(1, std::move(make), options, std::move(wrap)) {
    EXPECT_EQ(Try(AddKey("alice", "a")), catalogpb::OK);
    EXPECT_EQ(Try(CreateBucket("b")), catalogpb::OK);
  }

  // ---- Entries

  catalogpb::BatchReply DoAll(const std::vector<catalogpb::Write>& writes) {
    catalogpb::Batch batch;
    batch.set_time(now);
    batch.set_reached(reached);
    batch.set_session(session.value);
    for (const catalogpb::Write& write : writes) *batch.add_writes() = write;
    catalogpb::BatchReply reply;
    EXPECT_TRUE(reply.ParseFromString(Apply(EncodeBatch(batch)).value()));
    return reply;
  }
  catalogpb::WriteReply Do(const catalogpb::Write& write) { return DoAll({write}).replies(0); }
  catalogpb::Outcome Try(const catalogpb::Write& write) { return Do(write).outcome(); }
  // Returns the number of entries.
  int Sweep() {
    int entries = 0;
    for (; HasDeferredWork(store(), now); ++entries) EXPECT_TRUE(Apply(EncodeSweep(now)).ok());
    return entries;
  }
  // Empties the trash, and returns the bytes that are still named.
  uint64_t Purge() {
    pb::LedgerCommand command;
    command.mutable_purge()->set_cluster(kCluster.value);
    command.mutable_purge()->set_trash_end(UINT64_MAX);
    while (state().trash_begin() < state().trash_end()) Must(command);
    return state().named_bytes();
  }

  // ---- Requests of "alice" for the bucket "b"

  template <class Request>
  static Request For(const std::string& key) {
    Request request;
    request.mutable_caller()->set_access_key("alice");
    request.set_bucket("b");
    request.set_key(key);
    return request;
  }
  static catalogpb::Write AddKey(const std::string& id, const std::string& account) {
    catalogpb::Write write;
    write.mutable_caller()->set_is_operator(true);
    catalogpb::AccessKey& key = *write.mutable_add_access_key();
    key.set_id(id);
    key.set_name("name of " + id);
    key.set_secret("secret of " + id);
    key.set_account(account);
    return write;
  }
  static catalogpb::Write CreateBucket(const std::string& name) {
    auto write = For<catalogpb::Write>("");
    write.set_bucket(name);
    write.set_create_bucket(true);
    return write;
  }
  // The data is also its ETag.
  static catalogpb::Write Put(const std::string& key, const std::string& data = "") {
    auto write = For<catalogpb::Write>(key);
    write.mutable_put()->mutable_body()->set_data(data);
    write.mutable_put()->set_etag(data);
    return write;
  }
  static catalogpb::Write Delete(const std::string& key) {
    auto write = For<catalogpb::Write>("");
    write.mutable_delete_objects()->add_targets()->set_key(key);
    return write;
  }
  static catalogpb::Write CreateUpload(const std::string& key) {
    auto write = For<catalogpb::Write>(key);
    write.mutable_create_upload();
    return write;
  }
  static catalogpb::Read Get(const std::string& key) {
    auto read = For<catalogpb::Read>(key);
    read.mutable_get();
    return read;
  }
  // `count` slices of `length` bytes, at offsets that no other slice has. They do not touch.
  catalogpb::Body Slices(int count, uint32_t length) {
    catalogpb::Body body;
    for (int i = 0; i < count; ++i) {
      SetSlice({extent_, std::exchange(offset_, offset_ + length + 1), length}, body.add_slices());
    }
    return body;
  }
  static catalogpb::Write PutBody(const std::string& key, catalogpb::Body body) {
    catalogpb::Write write = Put(key);
    *write.mutable_put()->mutable_body() = std::move(body);
    return write;
  }
  static catalogpb::Write PutPart(const std::string& key, uint64_t upload, uint32_t number,
                                  catalogpb::Body body) {
    auto write = For<catalogpb::Write>(key);
    write.mutable_put_part()->set_upload(upload);
    write.mutable_put_part()->set_number(number);
    *write.mutable_put_part()->mutable_body() = std::move(body);
    return write;
  }
  catalogpb::ReadReply Parts(const std::string& key, uint64_t upload) {
    auto read = For<catalogpb::Read>(key);
    read.mutable_list_parts()->set_upload(upload);
    read.mutable_list_parts()->set_limit(10'000);
    return Ask(read);
  }
  // Of all its present parts but the one with the number `without`.
  catalogpb::Write Complete(const std::string& key, uint64_t upload, uint32_t without = 0) {
    const catalogpb::ReadReply parts = Parts(key, upload);
    auto write = For<catalogpb::Write>(key);
    catalogpb::Complete& complete = *write.mutable_complete();
    complete.set_upload(upload);
    complete.set_version(parts.upload().version());
    complete.set_digest("digest");
    for (const catalogpb::Part& part : parts.parts()) {
      if (part.number() == without) continue;
      complete.add_sizes(part.list().bytes());
      if (part.list().bytes() == 0) continue;
      catalogpb::Range& range = *complete.mutable_body()->add_shared();
      *range.mutable_list() = part.list();
      range.set_length(part.list().bytes());
    }
    return write;
  }

  // ---- Reads

  catalogpb::ReadReply Ask(const catalogpb::Read& read) {
    return ReadAtOnce(store(), read).value();
  }
  catalogpb::Bucket Bucket() {
    auto read = For<catalogpb::Read>("");
    read.set_get_bucket(true);
    return Ask(read).buckets(0);
  }
  // For each byte of the slices, its offset in the extent.
  using Bytes = std::vector<uint32_t>;
  static void AddBytes(const google::protobuf::RepeatedPtrField<pb::Slice>& slices, Bytes* to) {
    for (const pb::Slice& slice : slices) {
      for (uint32_t i = 0; i < slice.length(); ++i) to->push_back(slice.offset() + i);
    }
  }
  // The same for all pages of a Get.
  Bytes BytesOf(const catalogpb::Read& get) {
    const catalogpb::ReadReply first = Ask(get);
    Bytes bytes;
    AddBytes(first.slices(), &bytes);
    while (bytes.size() < first.range().length()) {
      catalogpb::Read read;
      catalogpb::Range& range = *read.mutable_get_slices() = first.range();
      range.set_offset(range.offset() + bytes.size());
      range.set_length(range.length() - bytes.size());
      const catalogpb::ReadReply page = Ask(read);
      CHECK(!page.slices().empty(), "each page has a slice");
      AddBytes(page.slices(), &bytes);
    }
    return bytes;
  }

  int64_t now = 1'000'000;
  int64_t reached = 0;
  const SessionId session = OpenSession();

 private:
  const ExtentId extent_ = Create(session).id;
  uint32_t offset_ = 0;
};

}  // namespace cairn::objects
