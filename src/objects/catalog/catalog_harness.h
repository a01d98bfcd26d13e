// For tests: the state machine of `files` on a real store. It has one disk, a session with one
// extent, the access key "alice" of the account "a", and its bucket "b".
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/objects/catalog/chores.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/machine.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/ledger/ledger.h"
#include "src/store/mvcc/store_harness.h"

namespace cairn::objects {

class CatalogHarness {
 public:
  explicit CatalogHarness(mvcc::StoreOptions options = {}, mvcc::StoreHarness::WrapFiles wrap = {})
      : stores(1, options, std::move(wrap)) {
    Open();
    pb::LedgerCommand command;
    command.mutable_start()->set_store_id(1);
    command.mutable_start()->set_secret("secret");
    ToLedger(command);
    pb::NodeRecord& node = *command.mutable_register_node();
    node.set_name("node");
    node.set_zone("zone");
    node.set_address("node:1");
    pb::DiskRecord& disk = *node.add_disks();
    disk.set_id(1);
    disk.set_path("/disk");
    disk.set_free_bytes(1 << 30);
    ToLedger(command);
    command.mutable_open_session()->set_ttl_seconds(10);
    session = ToLedger(command).session();
    command.mutable_create_extent()->set_session(session);
    command.mutable_create_extent()->set_handle(1);
    extent = ToLedger(command).extent();
    EXPECT_EQ(Try(AddKey("alice", "a")), catalogpb::OK);
    EXPECT_EQ(Try(CreateBucket("b")), catalogpb::OK);
  }

  mvcc::Store& store() { return stores.store(); }
  void Restart() {
    stores.FlushAll();
    machine_.reset();
    alarms_.reset();
    lessor_.reset();
    stores.Restart();
    Open();
  }

  // ---- Entries

  Result<std::string> Apply(std::string_view command) {
    apply::Context context(store(), stores.next(), ClusterId(1), NodeId(1), true, 256, 1 << 20,
                           stats_);
    const command::Kind kind{static_cast<uint8_t>(command[0])};
    machine_->Expect(kind, command.substr(1));
    Result<std::string> reply = machine_->Apply(context, kind, command.substr(1));
    EXPECT_TRUE(context.store_failure.ok()) << context.store_failure;
    context.txn().Commit();
    return reply;
  }
  pb::LedgerReply ToLedger(const pb::LedgerCommand& command) {
    pb::LedgerReply reply;
    EXPECT_TRUE(reply.ParseFromString(Apply(EncodeCommand(command)).value()));
    return reply;
  }
  catalogpb::BatchReply DoAll(const std::vector<catalogpb::Write>& writes) {
    catalogpb::Batch batch;
    batch.set_time(now);
    batch.set_session(session);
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
    for (; HasChores(store(), now); ++entries) EXPECT_TRUE(Apply(EncodeSweep(now)).ok());
    return entries;
  }
  // Empties the trash, and returns the bytes that are still named.
  uint64_t Purge() {
    pb::LedgerCommand command;
    command.mutable_purge()->set_trash_end(UINT64_MAX);
    while (true) {
      const pb::LedgerState state = ReadLedgerState(store());
      if (state.trash_begin() == state.trash_end()) return state.named_bytes();
      ToLedger(command);
    }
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
      pb::Slice& slice = *body.add_slices();
      slice.set_extent(extent);
      slice.set_offset(std::exchange(offset_, offset_ + length + 1));
      slice.set_length(length);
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

  mvcc::StoreHarness stores;
  int64_t now = 1'000'000;
  uint64_t session = 0;
  uint64_t extent = 0;

 private:
  void Open() {
    lessor_ = std::make_unique<lease::Lessor>(store());
    EXPECT_TRUE(lessor_->Load().ok());
    alarms_ = std::make_unique<alarm::Alarms>(store());
    machine_ = NewMachine(store(), *lessor_, *alarms_).value();
  }

  uint32_t offset_ = 0;
  apply::Stats stats_;
  std::unique_ptr<lease::Lessor> lessor_;
  std::unique_ptr<alarm::Alarms> alarms_;
  std::unique_ptr<apply::KindApplier> machine_;
};

}  // namespace cairn::objects
