#include "src/services/frontend/call_audit.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/proto.h"
#include "src/base/text.h"
#include "src/net/http/session.h"
#include "src/net/http/sites.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/services/frontend/status_calls.h"
#include "src/services/frontend/strangers.h"

namespace cairn::frontend {
namespace {

namespace protobuf = google::protobuf;

// A call keeps no more of its key, or of its token.
constexpr size_t kMostNotedBytes = 4096;
constexpr int kMostListed = 64;

// Any user may list the alarms, and no spelling of that request may count as a change.
bool ChangesAlarms(std::string_view message) {
  int32_t action = 0;
  for (ProtoReader r(message); r.Next();) {
    if (r.key() == ProtoKey(1, ProtoType::kVarint)) action = r.int32();
  }
  return action != 0;
}

struct AuditRule {
  std::string_view call;
  Changes changes = OnlyReads;
};

// For etcd's calls. A call that is neither here, nor declared, nor for data counts as a change.
constexpr auto kAuditRules = std::to_array<AuditRule>({
    {"Auth/AuthStatus"},
    {"Auth/Authenticate"},
    {"Auth/RoleGet"},
    {"Auth/RoleList"},
    {"Auth/UserGet"},
    {"Auth/UserList"},
    {"Cluster/MemberList"},
    {"Maintenance/Alarm", ChangesAlarms},
    {"Maintenance/Downgrade", HasAnyOf<1>},
    {"Maintenance/Hash"},
    {"Maintenance/HashKV"},
    {"Maintenance/Status"},
});

// Of all texts and lists in a request, only these are shown. So a new field cannot leak a secret.
constexpr auto kShownFields =
    std::to_array<std::string_view>({"account",  "backup", "bucket",    "grants",
                                     "id",       "job",    "key",       "keys",
                                     "members",  "name",   "node",      "path",
                                     "peerURLs", "prefix", "range_end", "remove_access_key",
                                     "revoke",   "role",   "user",      "version"});

std::string JsonOfRequest(const protobuf::Message& message);

// `index` is -1 unless the field is repeated.
std::string JsonOfField(const protobuf::Message& message, const protobuf::FieldDescriptor* field,
                        int index) {
  const protobuf::Reflection& in = *message.GetReflection();
  if (field->message_type() != nullptr) {
    return JsonOfRequest(index < 0 ? in.GetMessage(message, field)
                                   : in.GetRepeatedMessage(message, field, index));
  }
  if (field->cpp_type() == protobuf::FieldDescriptor::CPPTYPE_STRING) {
    const std::string text =
        index < 0 ? in.GetString(message, field) : in.GetRepeatedString(message, field, index);
    return Quoted(text.substr(0, kMostNotedBytes));
  }
  if (field->type() == protobuf::FieldDescriptor::TYPE_UINT64 && field->name().ends_with("ID"))
    return Quoted(log::Hex(in.GetUInt64(message, field)));  // a member, as etcdctl shows it
  std::string text;
  protobuf::TextFormat::PrintFieldValueToString(message, field, index, &text);
  return field->enum_type() != nullptr ? Quoted(text) : text;
}

std::string JsonOfRequest(const protobuf::Message& message) {
  const protobuf::Reflection& in = *message.GetReflection();
  std::vector<std::string> pairs;
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const protobuf::FieldDescriptor* const field = message.GetDescriptor()->field(i);
    const bool text = field->cpp_type() == protobuf::FieldDescriptor::CPPTYPE_STRING;
    if ((text || field->is_repeated()) && std::ranges::count(kShownFields, field->name()) == 0)
      continue;
    const std::string name = Quoted(field->name()) + ':';
    if (field->is_repeated()) {
      std::vector<std::string> items(std::min(in.FieldSize(message, field), kMostListed));
      for (int at = 0; std::string & item : items) item = JsonOfField(message, field, at++);
      if (!items.empty()) pairs.push_back(name + '[' + Join(items, ",") + ']');
    } else if (in.HasField(message, field) ||
               (field->enum_type() != nullptr && !field->has_presence())) {
      pairs.push_back(name + JsonOfField(message, field, -1));
    }
  }
  return '{' + Join(pairs, ",") + '}';
}

const protobuf::Message* RequestTypeOfRpc(std::string_view path) {
  std::string name(path.substr(1));
  std::ranges::replace(name, '/', '.');
  const protobuf::MethodDescriptor* const method =
      protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  if (method == nullptr) return nullptr;
  return protobuf::MessageFactory::generated_factory()->GetPrototype(method->input_type());
}

std::string DescribeRequest(std::string_view path, const protobuf::Message* type,
                            std::string_view bytes) {
  if (path == kSetClosedCall.path)
    return bytes.empty() ? R"({"closed":false})" : R"({"closed":true})";
  if (type == nullptr) type = RequestTypeOfRpc(path);
  if (type == nullptr || bytes.empty()) return {};
  const std::unique_ptr<protobuf::Message> message(type->New());
  const bool parsed = message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  return parsed ? JsonOfRequest(*message) : "";
}

// The keys of a transaction's comparisons and requests, whichever of its lists is taken.
void AddKeysOfTxn(std::string_view txn, int depth, size_t most,
                  std::vector<std::string_view>* keys) {
  for (ProtoReader r(txn); depth < kMostListed && keys->size() < most && r.Next();) {
    if (r.key() != ProtoKey(r.key() >> 3, ProtoType::kBytes)) continue;
    std::string_view key;
    if (r.key() >> 3 == 1) {
      key = BytesIn(r.bytes(), 3);
    } else if (ProtoReader op(r.bytes()); op.Next()) {
      if (op.key() >> 3 == 4) AddKeysOfTxn(op.bytes(), depth + 1, most, keys);
      if (op.key() >> 3 < 4) key = BytesIn(op.bytes(), 1);
    }
    if (!key.empty() && std::ranges::count(*keys, key) == 0) keys->push_back(key);
  }
}

// Returns the first key of a call for data. If access is logged, `more` gets the others, unless it
// is null.
std::string_view KeyOfCall(std::string_view call, std::string_view message, std::string* more) {
  const bool all = more != nullptr && audit::Wants(audit::Kind::kAccess);
  if (call == "Election/Proclaim" || call == "Election/Resign") message = BytesIn(message, 1);
  if (call != "KV/Txn") {
    const std::string_view end = all && call.ends_with("Range") ? BytesIn(message, 2) : "";
    if (!end.empty()) *more = JsonObject().Text("range_end", end.substr(0, kMostNotedBytes)).End();
    return BytesIn(message, 1);
  }
  std::vector<std::string_view> keys;
  AddKeysOfTxn(message, 0, all ? 4 * kMostListed : 1, &keys);
  if (!all || keys.size() < 2) return keys.empty() ? "" : keys.front();
  std::vector<std::string_view> noted = keys;
  for (std::string_view& key : noted) key = key.substr(0, kMostNotedBytes);
  *more = JsonObject().Texts("keys", noted).End();
  return keys.front();
}

bool IsRefusedLogin(const Status& error) {
  return error.code() == StatusCode::kUnauthenticated ||
         etcd::IsEtcdError(error, Reason::kUserEmpty) ||
         etcd::IsEtcdError(error, Reason::kAuthFailed) ||
         etcd::IsEtcdError(error, Reason::kOldAuthRevision);
}

// Most notes never become a line. So a note only copies a few texts, and finds the user later.
class AuditNote final : public http::CallNote {
 public:
  AuditNote(const std::shared_ptr<const AuditedStore>& store, const http::CallInfo& info,
            std::string_view key)
      : store_(store) {
    texts_.reserve(256);
    codec::Append(&texts_, info.path, info.peer, info.common_name, store->name,
                  key.substr(0, kMostNotedBytes), etcd::TokenOf(info).substr(0, kMostNotedBytes));
  }
  ~AuditNote() override {
    if (ended_ || stepped_ || !(details.changes || audit::Wants(audit::Kind::kAccess))) return;
    Tell({}, {}, {StatusCode::kCancelled, "the outcome is unknown: the call got no answer here"});
  }
  static AuditNote* Of(http::CallRef call) {
    http::Session* const session = call.session();
    const auto* const notes = session != nullptr ? session->NotesOf(call) : nullptr;
    return notes != nullptr ? static_cast<AuditNote*>((*notes)[kOfAudit].get()) : nullptr;
  }

  void OnEnded(const Status& status) override {
    ended_ = true;
    Tell({}, {}, status);
  }
  void Step(std::string_view step, std::string_view key, const Status& status) {
    // When the user is removed later, the token no longer tells who it was.
    if (status.ok() && !std::exchange(stepped_, true)) Identify(Read());
    if (of_stranger && status.ok()) {
      const Texts texts = Read();
      Strangers::Note(texts.store, texts.peer, texts.certificate);
    }
    Tell(step, key, status);
  }

  audit::Details details{.changes = false};
  AuditedStore::Who who;
  bool of_stranger = false;  // each step counts as a use

 private:
  struct Texts {
    std::string_view path, peer, certificate, store, key, token;
  };
  Texts Read() const {
    Texts t;
    CHECK(codec::Decode(texts_, t.path, t.peer, t.certificate, t.store, t.key, t.token));
    return t;
  }

  void Identify(const Texts& texts) {
    const auto store = store_.lock();
    if (store == nullptr || !who.user.empty()) return;
    std::array<std::string, etcd::kMetadataNames.size()> metadata;
    metadata[etcd::kToken] = texts.token;
    who = store->identify({.path = texts.path,
                           .peer = texts.peer,
                           .common_name = texts.certificate,
                           .metadata = metadata});
  }

  void Tell(std::string_view step, std::string_view key, const Status& status) {
    if (!audit::Wants(audit::Kind::kRefusal)) return;
    const bool unknown = !status.ok() && IsRefusedLogin(etcd::ToEtcdError(status));
    // etcd also says this to a certificate that names no user.
    const bool not_found = !status.ok() && etcd::IsEtcdError(status, Reason::kUserNotFound);
    if (not_found) Identify(Read());
    audit::Kind kind = details.changes ? audit::Kind::kChange : audit::Kind::kAccess;
    // A stranger can make a change fail in many ways, and none may count among the changes.
    if (unknown || status.code() == StatusCode::kPermissionDenied ||
        ((details.changes || not_found) && !status.ok() && !who.may_administer)) {
      kind = audit::Kind::kRefusal;
    }
    if (!audit::Wants(kind)) return;
    const Texts texts = Read();
    if (!unknown) Identify(texts);
    std::string call(texts.path.substr(texts.path.rfind('.') + 1));
    if (!step.empty()) call.append("/").append(step);
    const std::string error = status.ok() ? details.error : status.message();
    // Users may renew their certificates without limit, which must not fill the cluster's own file.
    const bool of_tenant = call.starts_with("Trust/") && !who.may_administer;
    audit::Write(kind, {.service = texts.path.starts_with("/cairnpb.") ? "cairn" : "etcd",
                        .call = call,
                        .user = who.user,
                        .certificate = texts.certificate,
                        .peer = texts.peer,
                        .target = of_tenant ? std::string_view() : texts.store,
                        .key = key.empty() ? texts.key : key,
                        .request = details.request,
                        .error = error});
  }

  const std::weak_ptr<const AuditedStore> store_;
  std::string texts_;
  bool ended_ = false, stepped_ = false;
};

std::unique_ptr<AuditNote> NoteOfOperator(const std::shared_ptr<const AuditedStore>& store,
                                          const http::CallInfo& info, std::string_view call,
                                          std::string_view message) {
  const auto found = store->declared->find(info.path);
  const DeclaredCall declared = found != store->declared->end() ? found->second : DeclaredCall();
  const auto rule = std::ranges::find(kAuditRules, call, &AuditRule::call);
  Changes changes = rule != kAuditRules.end() ? rule->changes : AlwaysChanges;
  if (declared.spec != nullptr) changes = declared.spec->changes;
  auto note = std::make_unique<AuditNote>(store, info, "");
  if (call == "Auth/Authenticate" || info.path == kReportCall.path || info.path == kLogsCall.path)
    note->who.user = BytesIn(message, 1).substr(0, kMostNotedBytes);
  if (!changes(message)) return note;
  note->details.changes = true;
  note->who = store->identify(info);  // the change may end this user
  if (note->who.may_administer || message.size() <= kMostNotedBytes)
    note->details.request = DescribeRequest(info.path, declared.request_type, message);
  return note;
}

void ObserveCall(const std::shared_ptr<const AuditedStore>& store, const http::CallInfo& info,
                 std::string_view message, http::CallRef ref) {
  if (info.known != nullptr) return;  // a part of another call
  const std::string_view call = info.path.substr(info.path.rfind('.') + 1);
  const bool keys = call.starts_with("KV/") || call.starts_with("Lease/") || call == "Watch/Watch";
  if (store->part == (keys ? AuditedStore::Part::kRoot : AuditedStore::Part::kGateway)) return;
  const bool data = keys || info.path.starts_with("/v3") || call == "Volume/Session";
  const bool open = data && store->is_open(info);
  if (open) Strangers::Note(store->name, info.peer, info.common_name);
  const bool lasts = open && call == "Volume/Session";
  if (!(lasts || audit::Wants(audit::Kind::kRefusal)) || ref.session() == nullptr) return;
  if (!data) {
    if (call.starts_with("Health/") || call == "Root/Identify") return;
    return ref.session()->SetNote(ref, NoteOfOperator(store, info, call, message),
                                  AuditNote::kOfAudit);
  }
  // A stream may be refused much later, and a gateway cannot know that its store is open.
  const bool harmless = open && !message.empty() && store->part == AuditedStore::Part::kWhole;
  if (harmless && !audit::Wants(audit::Kind::kAccess)) return;
  std::string more;
  auto note = std::make_unique<AuditNote>(store, info, KeyOfCall(call, message, &more));
  note->details.request = std::move(more);
  note->of_stranger = lasts;
  if (!info.resumed.empty()) note->who = store->identify(info);
  ref.session()->SetNote(ref, std::move(note), AuditNote::kOfAudit);
}

}  // namespace

std::string_view FirstKeyOfCall(std::string_view call, std::string_view message) {
  return KeyOfCall(call, message, nullptr);
}

void AuditCalls(http::Site& site, AuditedStore store) {
  site.SetObserver(
      std::bind_front(ObserveCall, std::make_shared<const AuditedStore>(std::move(store))));
}

void AuditStep(http::CallRef call, std::string_view step, std::string_view key,
               const Status& outcome) {
  if (AuditNote* const note = AuditNote::Of(call)) note->Step(step, key, outcome);
}

void AuditDetails(http::CallRef call, audit::Details details) {
  AuditNote* const note = AuditNote::Of(call);
  if (note == nullptr) return;
  if (details.request.empty()) details.request = std::move(note->details.request);
  note->details = std::move(details);
}

}  // namespace cairn::frontend
