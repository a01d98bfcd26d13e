#include "src/services/etcd/backup/records.h"

#include "proto/etcd/auth.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/ordered_key.h"
#include "src/base/proto.h"

namespace cairn::etcd::backup {
namespace {

// A revision: main, this character, sub.
constexpr char kSeparator = '_';
constexpr size_t kRevisionBytes = 17;
constexpr char kTombstone = 't';

void AppendRevision(mvcc::Revision revision, bool deletion, std::string* to) {
  char bytes[kRevisionBytes + 1];
  WriteOrderedKey(bytes, static_cast<uint64_t>(revision.main), kSeparator,
                  static_cast<uint64_t>(revision.sub), kTombstone);
  to->append(bytes, kRevisionBytes + (deletion ? 1 : 0));
}

}  // namespace

std::string EncodeNumber(uint64_t number) { return OrderedKey(number); }

std::optional<uint64_t> DecodeNumber(std::string_view value) {
  if (value.size() != 8) return std::nullopt;
  return NumberInKey(value, 0);
}

std::string EncodeFlag(bool flag) { return {flag ? '\1' : '\0'}; }

std::optional<bool> DecodeFlag(std::string_view value) {
  if (value.size() != 1) return std::nullopt;
  return value[0] == '\1';
}

std::string EncodeRevision(mvcc::Revision revision, bool deletion) {
  std::string value;
  AppendRevision(revision, deletion, &value);
  return value;
}

std::optional<mvcc::Revision> DecodeRevision(std::string_view value) {
  const bool marked = value.size() == kRevisionBytes + 1 && value.back() == kTombstone;
  if ((value.size() != kRevisionBytes && !marked) || value[8] != kSeparator) return std::nullopt;
  const mvcc::Revision revision{static_cast<int64_t>(NumberInKey(value, 0)),
                                static_cast<int64_t>(NumberInKey(value, 9))};
  if (revision.main < 0 || revision.sub < 0) return std::nullopt;
  return revision;
}

void EncodeChange(const mvcc::Change& change, Record* record) {
  record->key.clear();
  AppendRevision(change.revision, change.deleted, &record->key);

  record->value.clear();
  ProtoWriter writer(&record->value);
  writer.Bytes(1, change.kv.key);
  if (change.deleted) return;
  writer.Int64(2, change.kv.create_revision);
  writer.Int64(3, change.kv.mod_revision);
  writer.Int64(4, change.kv.version);
  writer.Bytes(5, change.kv.value);
  writer.Int64(6, change.kv.lease);
}

size_t EncodedValueBytes(const mvcc::Change& change) {
  const mvcc::KeyValue& kv = change.kv;
  size_t bytes = ProtoWriter::BytesFieldSize(kv.key.size());
  if (change.deleted) return bytes;
  for (const int64_t number : {kv.create_revision, kv.mod_revision, kv.version, kv.lease}) {
    bytes += ProtoWriter::VarintFieldSize(static_cast<uint64_t>(number));
  }
  return bytes + ProtoWriter::BytesFieldSize(kv.value.size());
}

std::optional<mvcc::Change> DecodeChange(std::string_view key, std::string_view value) {
  const std::optional<mvcc::Revision> revision = DecodeRevision(key);
  if (!revision.has_value()) return std::nullopt;
  mvcc::Change change{{}, key.size() > kRevisionBytes, *revision};
  ProtoReader reader(value);
  while (reader.Next()) {
    switch (reader.key()) {
      case ProtoKey(1, ProtoType::kBytes):
        change.kv.key = reader.bytes();
        break;
      case ProtoKey(2, ProtoType::kVarint):
        change.kv.create_revision = reader.int64();
        break;
      case ProtoKey(4, ProtoType::kVarint):
        change.kv.version = reader.int64();
        break;
      case ProtoKey(5, ProtoType::kBytes):
        change.kv.value = reader.bytes();
        break;
      case ProtoKey(6, ProtoType::kVarint):
        change.kv.lease = reader.int64();
        break;
      default:
        break;
    }
  }
  change.kv.mod_revision = revision->main;
  const bool sound = change.deleted || (change.kv.create_revision > 0 && change.kv.version > 0);
  if (!reader.ok() || change.kv.key.empty() || !sound) return std::nullopt;
  return change;
}

Record Encode(const Lease& lease) {
  Record record{EncodeNumber(static_cast<uint64_t>(lease.id)), {}};
  ProtoWriter writer(&record.value);
  writer.Int64(1, lease.id);
  writer.Int64(2, lease.ttl);
  writer.Int64(3, lease.remaining);
  return record;
}

std::optional<Lease> DecodeLease(std::string_view key, std::string_view value) {
  Lease lease;
  ProtoReader reader(value);
  while (reader.Next()) {
    switch (reader.key()) {
      case ProtoKey(1, ProtoType::kVarint):
        lease.id = reader.int64();
        break;
      case ProtoKey(2, ProtoType::kVarint):
        lease.ttl = reader.int64();
        break;
      case ProtoKey(3, ProtoType::kVarint):
        lease.remaining = reader.int64();
        break;
      default:
        break;
    }
  }
  if (!reader.ok() || DecodeNumber(key) != static_cast<uint64_t>(lease.id)) return std::nullopt;
  return lease;
}

Record Encode(const alarm::Alarm& alarm) {
  Record record;
  ProtoWriter writer(&record.key);
  writer.Varint(1, alarm.member.value);
  writer.Int64(2, static_cast<int32_t>(alarm.type));
  return record;
}

std::optional<alarm::Alarm> DecodeAlarm(std::string_view key) {
  etcdserverpb::AlarmMember message;
  if (!message.ParseFromArray(key.data(), static_cast<int>(key.size()))) return std::nullopt;
  return alarm::Alarm{static_cast<alarm::Type>(message.alarm()), NodeId(message.memberid())};
}

Record Encode(const User& user) {
  authpb::User message;
  message.set_name(user.name);
  message.set_password(user.password_hash);
  for (const std::string& role : user.roles) message.add_roles(role);
  message.mutable_options()->set_no_password(user.no_password);
  return {user.name, message.SerializeAsString()};
}

std::optional<User> DecodeUser(std::string_view key, std::string_view value) {
  authpb::User message;
  if (!message.ParseFromArray(value.data(), static_cast<int>(value.size())) ||
      message.name() != key) {
    return std::nullopt;
  }
  return User{message.name(),
              message.password(),
              message.options().no_password(),
              {message.roles().begin(), message.roles().end()}};
}

Record Encode(const Role& role) {
  authpb::Role message;
  message.set_name(role.name);
  for (const auth::Permission& permission : role.permissions) {
    authpb::Permission* const to = message.add_keypermission();
    to->set_permtype(static_cast<authpb::Permission::Type>(permission.access));
    to->set_key(permission.key);
    to->set_range_end(permission.range_end);
  }
  return {role.name, message.SerializeAsString()};
}

std::optional<Role> DecodeRole(std::string_view key, std::string_view value) {
  authpb::Role message;
  if (!message.ParseFromArray(value.data(), static_cast<int>(value.size())) ||
      message.name() != key) {
    return std::nullopt;
  }
  Role role{message.name(), {}};
  for (const authpb::Permission& from : message.keypermission()) {
    role.permissions.push_back(
        {static_cast<auth::Access>(from.permtype()), from.key(), from.range_end()});
  }
  return role;
}

}  // namespace cairn::etcd::backup
