// Plans webhooks, buckets with their settings, and access keys.
#include <algorithm>
#include <set>
#include <utility>

#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/default_key.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/policy.h"
#include "src/operations/declare/key_index.h"
#include "src/operations/declare/plan.h"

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
  ObjectsPlanner(const ObjectFacts& facts, Plan* plan) : facts_(facts), plan_(*plan) {}

  Status PlanWebhooks(const std::vector<Webhook>& webhooks) {
    for (const Webhook& wanted : webhooks) {
      if (facts_.same_webhooks.contains(wanted.name)) continue;
      const std::string verb = facts_.webhook_names.contains(wanted.name) ? "update" : "create";
      catalogpb::Write write;
      *write.mutable_events()->mutable_set_webhook() = wanted.webhook;
      plan_.BeginChain();
      plan_.Add(wanted, verb + " the webhook " + wanted.name, write);
      webhooks_.insert(wanted.name);
    }
    return CheckRoomFor(webhooks, facts_.webhook_names, objects::kMaxWebhooks, "webhooks");
  }

  Status PlanBucket(const Bucket& wanted) {
    plan_.BeginChain();
    const size_t earlier_steps = plan_.steps.size();
    const auto found = facts_.buckets.find(wanted.name);
    BucketFacts stored = found != facts_.buckets.end() ? found->second : BucketFacts();
    const catalogpb::Bucket& present = stored.bucket;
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
    if (Status s = wanted.policy ? PlanPolicy(wanted, *wanted.policy, stored) : OkStatus(); !s.ok())
      return s;
    for (const catalogpb::Setting& setting : wanted.settings) {
      if (AreEqual(stored.settings[setting.kind()], setting)) continue;
      catalogpb::Write write;
      *write.mutable_set_setting() = setting;
      Change(wanted,
             setting.cors().empty() ? "set the lifecycle rules of" : "set the CORS rules of",
             write);
    }
    if (Status s = PlanEvents(wanted, stored.events); !s.ok()) return s;
    if (present.restore().running() && plan_.steps.size() > earlier_steps)
      return Conflict(wanted,
                      "the bucket is being restored; finish that, or run `cairn bucket unlock`");
    return OkStatus();
  }

  Status PlanKeys(const Declaration& all) {
    std::vector<catalogpb::AccessKey> keys = facts_.keys;
    plan_.BeginStage();
    PlanDefaultKey(all, &keys);
    plan_.BeginStage();
    KeyIndex index;
    for (size_t i = 0; i < keys.size(); ++i) index.Add(keys[i], i);
    size_t count = keys.size();
    for (const Key& wanted : all.keys) {
      const catalogpb::AccessKey* present = nullptr;
      for (const size_t place : index.Like(wanted.key)) {
        const catalogpb::AccessKey& key = keys[place];
        if (Collide(key, wanted.key))
          return Conflict(wanted, "the key " + Quoted(key.name()) + " has this id or name already");
        if (key.name() == wanted.name) present = &key;
      }
      if (present == nullptr) ++count;
      if (Status s = CheckLimit(wanted, count, objects::kMaxAccessKeys, "keys"); !s.ok()) return s;
      plan_.BeginChain();
      if (Status s = PlanKey(wanted, present); !s.ok()) return s;
    }
    return OkStatus();
  }

 private:
  // If the plan removes the key, it is taken out of `listed`.
  void PlanDefaultKey(const Declaration& all, std::vector<catalogpb::AccessKey>* listed) {
    const Key known = TheDefaultKey();
    std::vector<catalogpb::AccessKey>& keys = *listed;
    const bool allowed = all.default_key == DefaultKey::kAllowed && all.keys.empty();
    // It must not come back after the operator has removed it.
    if (allowed && keys.empty() && !facts_.has_objects) WriteKey(known, /*exists=*/false);
    // Earlier starts may have had it as their root key, and release 0.5.0 always did.
    const bool lacks_root_key = all.default_key != DefaultKey::kUnmentioned;
    const auto found = std::ranges::find_if(keys, [&](const catalogpb::AccessKey& key) {
      return key.id() == known.key.id() &&
             (key.name() == known.name || (lacks_root_key && key.name() == kRootKeyName));
    });
    if (found == keys.end() || !facts_.default_key_works) return;
    const bool stays = allowed && std::ranges::all_of(keys, [&](const catalogpb::AccessKey& key) {
                         return &key == &*found || key.id().starts_with(objects::kConsoleKeyPrefix);
                       });
    if (stays && objects::IsDefaultKey(*found)) return;
    catalogpb::Write write;
    write.set_remove_access_key(found->id());
    if (stays) {
      // Only under its own name does it end with the next key.
      plan_.Add(known, "remove the key " + found->name() + ", to rename it", write);
      catalogpb::AccessKey& renamed = *write.mutable_add_access_key() = LimitsOf(*found);
      renamed.set_name(known.name);
      renamed.set_secret(known.key.secret());
      plan_.Add(known, "create the key " + known.name, write);
      return;
    }
    plan_.Add(known, "remove the default key minioadmin, because there is another login", write);
    keys.erase(found);
  }

  void Change(const Bucket& bucket, const std::string& verb, catalogpb::Write write) {
    write.set_bucket(bucket.name);
    plan_.Add(bucket, verb + " the bucket " + bucket.name, write);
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
                    const BucketFacts& stored) {
    if (stored.policy == policy.text()) return OkStatus();
    const catalogpb::Bucket& present = stored.bucket;
    const bool is_own = !IsAnonymousPolicy(stored.policy, wanted.name),
               closes = policy.statements().empty(), opens = objects::IsPublic(policy);
    const bool blocked =
        opens && wanted.block_public_access.value_or(present.access_block().block_policy());
    if (wanted.keeps_own_policy && (is_own || blocked)) {
      plan_.warnings.push_back(wanted.where + ": " + wanted.name +
                               " keeps the policy or public access block that a client has set");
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

  Status PlanEvents(const Bucket& wanted, const catalogpb::EventRules& present) {
    if (!wanted.events) return OkStatus();
    const catalogpb::EventRules& rules = wanted.events->value;
    for (const catalogpb::EventRules::Rule& rule : rules.rules()) {
      if (!webhooks_.contains(rule.webhook()))
        return Invalid(wanted.events->where + ": there is no webhook " + Quoted(rule.webhook()) +
                       "; declare it under `webhooks`");
    }
    if (AreEqual(present, rules)) return OkStatus();
    catalogpb::Write write;
    *write.mutable_events()->mutable_set_rules() = rules;
    Change(wanted, rules.rules().empty() ? "remove the event rules of" : "set the event rules of",
           write);
    return OkStatus();
  }

  Status PlanKey(const Key& wanted, const catalogpb::AccessKey* present) {
    const bool exists = present != nullptr;
    if (exists && !present->chosen() && present->id() != wanted.key.id())
      return Conflict(wanted, "a key of this name exists, with a random id; choose another name");
    const bool same = exists && facts_.working_keys.contains(wanted.name) &&
                      AreEqual(LimitsOf(*present), LimitsOf(wanted.key));
    if (!same) WriteKey(wanted, exists);
    return OkStatus();
  }

  void WriteKey(const Key& wanted, bool exists) {
    catalogpb::Write write;
    // A member of 0.5.0 refuses the wrapper. It would take the key, and ignore its policies.
    catalogpb::Write& inner = wanted.key.own_policies().empty() ? write : *write.mutable_extended();
    *inner.mutable_add_access_key() = wanted.key;
    inner.set_replaces_key(exists);
    plan_.Add(wanted, (exists ? "update the key " : "create the key ") + wanted.name, write);
  }

  const ObjectFacts& facts_;
  Plan& plan_;
  std::set<std::string> webhooks_ = facts_.webhook_names;  // also those that the plan creates
};

}  // namespace

Status PlanObjects(const Declaration& all, const ObjectFacts& facts, Plan* plan) {
  if (Status s = CheckRoomFor(all.buckets, facts.bucket_names, objects::kMaxBuckets, "buckets");
      !s.ok())
    return s;
  ObjectsPlanner planner(facts, plan);
  plan->BeginStage();
  if (Status s = planner.PlanWebhooks(all.webhooks); !s.ok()) return s;
  plan->BeginStage();  // rules for events need their webhooks
  for (const Bucket& bucket : all.buckets) {
    if (Status s = planner.PlanBucket(bucket); !s.ok()) return s;
  }
  // Keys come later, so a client whose key works also finds its buckets.
  return all.mentions_keys() ? planner.PlanKeys(all) : OkStatus();
}

}  // namespace cairn::declare
