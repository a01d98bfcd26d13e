// Versions: which versions each member has published, and which one the cluster has agreed on. They
// are records in the store, next to the keys. Only log entries change them, so every member has the
// same ones at the same entry. docs/operating/versions.md explains how a version is agreed on;
// src/cluster/apply/version_applier.h does it.
//
// Use on the executor's thread only.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/version/version.h"
#include "src/store/mvcc/store.h"

namespace cairn::version {

class Versions {
 public:
  // `speaks`: the versions that this program supports. `store` must outlive this object. No
  // transaction may be open.
  Versions(const mvcc::Store& store, Range speaks);

  Range speaks() const { return speaks_; }
  // The version that all members support now and in future. Cheap.
  Version agreed() const { return agreed_; }
  // False in a new cluster, and in one with old data, until its leader has raised the version.
  bool served() const { return agreed_ >= speaks_.oldest_served(); }
  // Whether formats that came with version `v` may be written to the log or sent to peers.
  bool Allows(Version v) const;
  // The same for a client that asks for something of that version. The error is FailedPrecondition.
  Status Check(Version v) const;

  // The versions that the member has published.
  std::optional<Range> Of(NodeId member) const;
  // Whether the record is only the leader's, for a member that has not run since stores have catalogs.
  bool IsPresumed(NodeId member) const;
  // Whether the member has said itself which versions it speaks.
  bool HasPublished(NodeId member) const { return Of(member) && !IsPresumed(member); }
  // The highest version that all of `members` have published. kFirst if one of them has published
  // nothing.
  Version HighestOfAll(std::span<const NodeId> members) const;

  // Call these in an entry's transaction. `to` must be greater than agreed().
  static void Publish(mvcc::WriteTxn& txn, NodeId member, Range speaks);
  void Agree(mvcc::WriteTxn& txn, Version to);
  // For a group other than the first, whose store has no such records: the first one has agreed.
  void Follow(Version agreed) {
    if (agreed > agreed_) agreed_ = agreed;
  }

 private:
  const mvcc::Store& store_;
  const Range speaks_;
  Version agreed_;  // a copy of the record, so that a write need not read it
};

// The record that a leader publishes for an absent member, so that the cluster can agree on `to`.
Range Presume(const std::optional<Range>& published, Version to);

// The bodies of the commands, see docs/reference/formats/records.md#commands. Decoding returns
// nothing for malformed bytes.
struct Published {
  NodeId member;
  Range speaks;
  friend bool operator==(const Published&, const Published&) = default;
};
std::string EncodePublished(const Published& published);
std::optional<Published> DecodePublished(std::string_view body);
std::string EncodeAgreed(Version version);
std::optional<Version> DecodeAgreed(std::string_view body);

// The rehearsal's command. Its body is this byte, and then that of a put.
inline constexpr char kRehearsedPut = 3;
std::string RehearsedPut(std::string_view key, std::string_view value);

// The error for a program that is too old for its cluster.
Status DoesNotSpeak(Version agreed, Range speaks);

}  // namespace cairn::version
