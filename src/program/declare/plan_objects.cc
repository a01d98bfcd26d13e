// Plans webhooks, buckets with their settings, and access keys.
#include <algorithm>
#include <set>
#include <utility>

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/default_key.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/policy.h"
#include "src/program/declare/plan.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/gateway/outcomes.h"
#include "src/services/s3/wiring/webhook_command.h"

namespace cairn::declare {
namespace {

bool AreEqual(const google::protobuf::MessageLite& a, const google::protobuf::MessageLite& b) {
  return a.SerializeAsString() == b.SerializeAsString();
}

// Without what the store sets, or does not tell.
catalogpb::AccessKey LimitsOf(catalogpb::AccessKey key) {
  key.clear_secret();
  key.clear_created();
  key.clear_user_id();
  return key;
}

bool IsAnonymousPolicy(const std::string& text, const std::string& bucket) {
  return std::ranges::any_of(
      Split("none download upload public", ' '),
      [&](std::string_view access) { return AnonymousPolicy(access, bucket)->text() == text; });
}

Key TheDefaultKey() {
  Key made;
  made.name = objects::kDefaultKeyName;
  made.where = "the default key";
  made.key.set_name(made.name);
  made.key.set_id(objects::kDefaultKeyIdAndSecret);
  made.key.set_secret(objects::kDefaultKeyIdAndSecret);
  made.key.set_account("default");
  made.key.set_chosen(true);
  return made;
}

template <class Thing>
Status CheckRoomFor(const std::vector<Thing>& wanted, std::set<std::string> names, size_t limit,
                    const std::string& things) {
  for (const Thing& each : wanted) {
    names.insert(each.name);
    if (Status s = CheckLimit(each, names.size(), limit, things); !s.ok()) return s;
  }
  return OkStatus();
}

class ObjectsPlanner {
 public:
  ObjectsPlanner(frontend::RootClient& cluster, Plan* plan) : cluster_(cluster), plan_(*plan) {}

  Status CheckRoomForBuckets(const std::vector<Bucket>& buckets) {
    catalogpb::Read read;
    read.set_list_buckets(true);
    const auto listed = Read(read);
    if (!listed.ok()) return listed.status();
    std::set<std::string> names;
    for (const catalogpb::Bucket& bucket : listed->buckets()) names.insert(bucket.name());
    return CheckRoomFor(buckets, std::move(names), objects::kMaxBuckets, "buckets");
  }

  // This read needs the same version as the steps. A member of release 0.4 finds it malformed.
  Status CheckFormatVersion() {
    catalogpb::Read read;
    read.set_bucket("any");
    read.set_get_bucket(true);
    Status answer = cluster_.Tell(objects::calls::kRead, read).status();
    if (answer.code() != StatusCode::kInvalidArgument &&
        answer.code() != StatusCode::kFailedPrecondition)
      return answer;
    return {StatusCode::kUnavailable,
            "buckets, keys and webhooks need format version 6; upgrade every member first"};
  }

  Status PlanWebhooks(const std::vector<Webhook>& webhooks) {
    catalogpb::Read read;
    read.mutable_events()->set_webhooks(true);
    const auto listed = Read(read);
    if (!listed.ok()) return listed.status();
    std::set<std::string> names;
    for (const catalogpb::EventQueue& queue : listed->event_answer().webhooks())
      names.insert(queue.webhook().name());
    if (Status s = CheckRoomFor(webhooks, std::move(names), objects::kMaxWebhooks, "webhooks");
        !s.ok())
      return s;
    for (const Webhook& wanted : webhooks) {
      const Result<s3::WebhookState> state = s3::CompareWebhook(cluster_, wanted.webhook);
      if (!state.ok()) return state.status();
      if (*state == s3::WebhookState::kSame) continue;
      const std::string verb = *state == s3::WebhookState::kMissing ? "create" : "update";
      plan_.push_back(
          {wanted.where, verb + " the webhook " + wanted.name,
           [&cluster = cluster_, &wanted] { return s3::SetWebhook(cluster, wanted.webhook); }});
    }
    return OkStatus();
  }

  Status PlanBucket(const Bucket& wanted) {
    const size_t earlier_steps = plan_.size();
    catalogpb::Read read;
    read.set_bucket(wanted.name);
    read.set_get_bucket(true);
    const auto found = Read(read);
    if (!found.ok()) return found.status();
    const catalogpb::Bucket present =
        found->buckets().empty() ? catalogpb::Bucket() : found->buckets(0);
    if (present.id() == 0) {
      catalogpb::Write write;
      write.set_create_bucket(true);
      write.set_account(wanted.account.value_or("default"));
      Change(wanted, "create", write);
    } else if (wanted.account.value_or(present.account()) != present.account()) {
      return Conflict(wanted, "the bucket belongs to the account " + Quoted(present.account()));
    } else if (present.has_lock() && (wanted.object_lock == false || wanted.versioning == false)) {
      return Conflict(wanted, "the bucket has object lock, so that and versioning stay on");
    }
    PlanSwitches(wanted, present);
    if (Status s = wanted.policy ? PlanPolicy(wanted, *wanted.policy, present) : OkStatus();
        !s.ok())
      return s;
    for (const catalogpb::Setting& setting : wanted.settings) {
      read.set_get_setting(setting.kind());
      const auto stored = Read(read);
      if (!stored.ok()) return stored.status();
      if (AreEqual(stored->setting(), setting)) continue;
      catalogpb::Write write;
      *write.mutable_set_setting() = setting;
      Change(wanted,
             setting.cors().empty() ? "set the lifecycle rules of" : "set the CORS rules of",
             write);
    }
    if (present.restore().running() && plan_.size() > earlier_steps)
      return Conflict(wanted,
                      "the bucket is being restored; finish that, or run `cairn bucket unlock`");
    return OkStatus();
  }

  Status PlanKeys(const Declaration& all) {
    catalogpb::Read read;
    read.set_list_access_keys(true);
    auto listed = Read(read);
    if (!listed.ok()) return listed.status();
    if (Status s = PlanDefaultKey(all, &*listed); !s.ok()) return s;
    auto count = static_cast<size_t>(listed->access_keys_size());
    for (const Key& wanted : all.keys) {
      const catalogpb::AccessKey* present = nullptr;
      for (const catalogpb::AccessKey& key : listed->access_keys()) {
        if (Collide(key, wanted.key))
          return Conflict(wanted, "the key " + Quoted(key.name()) + " has this id or name already");
        if (key.name() == wanted.name) present = &key;
      }
      if (present == nullptr) ++count;
      if (Status s = CheckLimit(wanted, count, objects::kMaxAccessKeys, "keys"); !s.ok()) return s;
      if (Status s = PlanKey(wanted, present); !s.ok()) return s;
    }
    return OkStatus();
  }

 private:
  Result<catalogpb::ReadReply> Read(const catalogpb::Read& read) {
    return cluster_.Ask(objects::calls::kRead, read);
  }

  Result<bool> HasObjects() {
    catalogpb::Read read;
    read.set_list_buckets(true);
    const auto listed = Read(read);
    if (!listed.ok()) return listed.status();
    return std::ranges::any_of(listed->buckets(), [](const catalogpb::Bucket& bucket) {
      return bucket.objects() > 0 || bucket.versions() > 0;
    });
  }

  // Whether a key with this id and this secret exists.
  Result<bool> Works(const catalogpb::AccessKey& key) {
    catalogpb::Read read;
    read.set_get_access_key(true);
    read.mutable_caller()->set_access_key(key.id());
    read.mutable_caller()->set_key_serial(objects::SerialOfSecret(key.secret()));
    const auto proof = Read(read);
    if (!proof.ok()) return proof.status();
    return proof->outcome() == catalogpb::OK;
  }

  // If the plan removes the key, it is taken out of `listed`.
  Status PlanDefaultKey(const Declaration& all, catalogpb::ReadReply* listed) {
    const Key known = TheDefaultKey();
    auto& keys = *listed->mutable_access_keys();
    const bool allowed = all.default_key == DefaultKey::kAllowed && all.keys.empty();
    if (allowed && keys.empty()) {
      // It must not come back after the operator has removed it.
      const Result<bool> used = HasObjects();
      return !used.ok() || *used ? used.status() : PlanKey(known, nullptr);
    }
    // Earlier starts may have had it as their root key, and release 0.5.0 always did.
    const bool lacks_root_key = all.default_key != DefaultKey::kUnmentioned;
    const auto found = std::ranges::find_if(keys, [&](const catalogpb::AccessKey& key) {
      return key.id() == known.key.id() &&
             (key.name() == known.name || (lacks_root_key && key.name() == kRootKeyName));
    });
    if (found == keys.end()) return OkStatus();
    const bool stays = allowed && std::ranges::all_of(keys, [&](const catalogpb::AccessKey& key) {
                         return &key == &*found || key.id().starts_with(objects::kConsoleKeyPrefix);
                       });
    if (stays && objects::IsDefaultKey(*found)) return OkStatus();
    const Result<bool> guessable = Works(known.key);
    if (!guessable.ok() || !*guessable) return guessable.status();
    catalogpb::Write write;
    write.set_remove_access_key(found->id());
    if (stays) {
      // Only under its own name does it end with the next key.
      Add(known, "remove the key " + found->name() + ", to rename it", write);
      catalogpb::AccessKey& renamed = *write.mutable_fifth_key() = LimitsOf(*found);
      write.clear_remove_access_key();
      renamed.set_name(known.name);
      renamed.set_secret(known.key.secret());
      Add(known, "create the key " + known.name, write);
      return OkStatus();
    }
    Add(known, "remove the default key minioadmin, because there is another login", write);
    keys.erase(found);
    return OkStatus();
  }

  void Add(const Named& thing, std::string text, const catalogpb::Write& write) {
    plan_.push_back({thing.where, std::move(text), [&cluster = cluster_, write] {
                       const auto reply = cluster.Tell(objects::calls::kWrite, write);
                       if (!reply.ok() || reply->outcome() == catalogpb::OK) return reply.status();
                       if (reply->outcome() == catalogpb::NO_SUCH_USER)
                         return Status(StatusCode::kUnavailable,
                                       "the store `files` does not know its user yet");
                       return Invalid(s3::ErrorOfOutcome(reply->outcome()).message);
                     }});
  }

  void Change(const Bucket& bucket, const std::string& verb, catalogpb::Write write) {
    write.set_bucket(bucket.name);
    Add(bucket, verb + " the bucket " + bucket.name, write);
  }

  void PlanSwitches(const Bucket& wanted, const catalogpb::Bucket& present) {
    catalogpb::Write write;
    if (wanted.quota && *wanted.quota != present.quota()) {
      write.set_set_quota(*wanted.quota);
      Change(wanted, "set the quota " + QuotaText(write.set_quota()) + " for", write);
    }
    if (const bool on = present.versioning() == catalogpb::ENABLED; wanted.versioning == !on) {
      write.set_set_versioning(on ? catalogpb::SUSPENDED : catalogpb::ENABLED);
      Change(wanted, on ? "suspend versioning in" : "enable versioning in", write);
    }
    if (wanted.object_lock == true && !present.has_lock()) {
      write.mutable_set_lock_rule();
      Change(wanted, "enable object lock in", write);
    }
    if (!wanted.block_public_access) return;
    const bool blocks = *wanted.block_public_access;
    catalogpb::AccessBlock& block = *write.mutable_set_access_block();
    block.set_block_acls(blocks);
    block.set_ignore_acls(blocks);
    block.set_block_policy(blocks);
    block.set_restrict_policy(blocks);
    if (!AreEqual(block, present.access_block()))
      Change(wanted, blocks ? "block public access to" : "lift the public access block of", write);
  }

  Status PlanPolicy(const Bucket& wanted, const catalogpb::Policy& policy,
                    const catalogpb::Bucket& present) {
    catalogpb::Read read;
    read.set_bucket(wanted.name);
    read.set_get_policy(true);
    const auto stored = Read(read);
    if (!stored.ok() || stored->policy() == policy.text()) return stored.status();
    const bool is_own = !IsAnonymousPolicy(stored->policy(), wanted.name),
               closes = policy.statements().empty(), opens = objects::IsPublic(policy);
    const bool blocked =
        opens && wanted.block_public_access.value_or(present.access_block().block_policy());
    if (wanted.keeps_own_policy && (is_own || blocked)) {
      frontend::Complain(wanted.where + ": " + wanted.name +
                             " keeps the policy or public access block that a client has set",
                         0);
      return OkStatus();
    }
    if (blocked)
      return Conflict(wanted,
                      "the bucket blocks public policies; declare `block-public-access: false`");
    // Removing it could also remove a Deny.
    if (closes && is_own)
      return present.is_public() ? Conflict(wanted,
                                            "the bucket is public by a policy of its own; declare "
                                            "another `policy`, or delete it")
                                 : OkStatus();
    catalogpb::Write write;
    *write.mutable_set_policy() = policy;
    Change(wanted,
           closes  ? "end anonymous access to"
           : opens ? "set a public policy for"
                   : "set the policy of",
           write);
    return OkStatus();
  }

  Status PlanKey(const Key& wanted, const catalogpb::AccessKey* present) {
    const bool exists = present != nullptr;
    if (exists && !present->chosen() && present->id() != wanted.key.id())
      return Conflict(wanted, "a key of this name exists, with a random id; choose another name");
    const Result<bool> works = Works(wanted.key);
    if (!works.ok()) return works.status();
    if (exists && *works && AreEqual(LimitsOf(*present), LimitsOf(wanted.key))) return OkStatus();
    catalogpb::Write write;
    *write.mutable_fifth_key() = wanted.key;
    write.set_replaces_key(exists);
    Add(wanted, (exists ? "update the key " : "create the key ") + wanted.name, write);
    return OkStatus();
  }

  frontend::RootClient& cluster_;
  Plan& plan_;
};

}  // namespace

Status PlanObjects(const Declaration& all, frontend::RootClient& cluster, Plan* plan) {
  const bool has_keys = !all.keys.empty() || all.default_key != DefaultKey::kUnmentioned;
  if (all.webhooks.empty() && all.buckets.empty() && !has_keys) return OkStatus();
  ObjectsPlanner planner(cluster, plan);
  if (Status s = planner.CheckRoomForBuckets(all.buckets); !s.ok()) return s;
  if (Status s = planner.CheckFormatVersion(); !s.ok()) return s;
  if (Status s = planner.PlanWebhooks(all.webhooks); !s.ok()) return s;
  for (const Bucket& bucket : all.buckets) {
    if (Status s = planner.PlanBucket(bucket); !s.ok()) return s;
  }
  // Keys come last, so a client whose key works also finds its buckets.
  return has_keys ? planner.PlanKeys(all) : OkStatus();
}

}  // namespace cairn::declare
