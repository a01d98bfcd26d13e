#include "src/objects/catalog/lists.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/proto.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/preconditions.h"
#include "src/objects/catalog/records.h"

namespace cairn::objects {
namespace {

using Verdict = Listing::Verdict;

// A page of objects or uploads, with their rolled-up prefixes.
class ListPage {
 public:
  // The prefix of the records whose keys begin with this.
  using Encode = std::string (*)(uint64_t bucket, std::string_view prefix);

  ListPage(Encode encode, uint64_t bucket, const catalogpb::List& list, catalogpb::ReadReply* reply)
      : encode_(encode), bucket_(bucket), list_(list), reply_(reply) {}

  // `last` is the record that list.after names.
  ListPlan Plan(std::string last) const {
    const std::string& after = list_.after();
    const std::string_view group = after.starts_with(list_.prefix()) ? GroupOf(after) : "";
    if (!group.empty() && !MUTATION("objects-list-repeats-prefix")) {
      last = catalog_keys::Behind(encode_(bucket_, group));
    } else {
      last.push_back('\0');
    }
    std::string prefix = encode_(bucket_, list_.prefix());
    if (last < prefix) last = prefix;
    return {std::move(prefix), std::move(last), limit() + size_t{1}, list_.delimiter()};
  }

  // Counts the key or its prefix. Returns false if the page has no room for it.
  bool Admit(std::string_view key, std::string* skip_to) {
    if (taken_++ == limit()) {
      reply_->set_truncated(true);
      return false;
    }
    const std::string_view group = GroupOf(key);
    if (taken_ == limit()) reply_->set_next(std::string(group.empty() ? key : group));
    if (!group.empty()) {
      reply_->add_prefixes(std::string(group));
      *skip_to = catalog_keys::Behind(encode_(bucket_, group));
    }
    return true;
  }

 private:
  uint32_t limit() const { return std::min(list_.limit(), kMaxListed); }
  std::string_view GroupOf(std::string_view key) const {
    return RolledUp(key, list_.prefix().size(), list_.delimiter());
  }

  const Encode encode_;
  const uint64_t bucket_;
  const catalogpb::List& list_;
  catalogpb::ReadReply* const reply_;
  uint32_t taken_ = 0;
};

Verdict MoreIf(bool parsed) { return parsed ? Verdict::kMore : Verdict::kDamaged; }

// Parses only the first field of an ObjectRecord.
bool ParseObject(std::string_view record, catalogpb::Object* object) {
  ProtoReader reader(record);
  return reader.Next() &&
         reader.key() == ProtoKey(catalogpb::ObjectRecord::kObjectFieldNumber, ProtoType::kBytes) &&
         ParseRecord(reader.bytes(), object);
}

}  // namespace

BegunList ListAccessKeys(mvcc::Store& store, catalogpb::ReadReply* reply) {
  const std::string prefix = catalog_keys::AccessKey("");
  return Listing::Begin(store, {prefix, prefix, kMaxListed},
                        [reply](const mvcc::KeyValue& record, std::string*) {
                          catalogpb::AccessKey* key = reply->add_access_keys();
                          const bool parsed = ParseRecord(record.value, key);
                          key->clear_secret();
                          return MoreIf(parsed);
                        });
}

BegunList ListBuckets(mvcc::Store& store, catalogpb::Caller caller, catalogpb::AccessKey key,
                      const auth::Directory* directory, catalogpb::ReadReply* reply) {
  const std::string prefix = catalog_keys::Bucket("");
  auto take = [reply, directory, caller = std::move(caller), key = std::move(key)](
                  const mvcc::KeyValue& record, std::string*) {
    catalogpb::Bucket bucket;
    if (!ParseRecord(record.value, &bucket)) return Verdict::kDamaged;
    if (IsListedFor(caller, key, directory, bucket)) {
      *reply->add_buckets() = std::move(bucket);
    }
    return Verdict::kMore;
  };
  return Listing::Begin(store, {prefix, prefix, kMaxListed}, std::move(take));
}

BegunList ListObjects(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                      catalogpb::ReadReply* reply) {
  if (list.limit() == 0) return std::unique_ptr<Listing>();
  ListPage page(catalog_keys::Object, bucket, list, reply);
  const size_t skip = catalog_keys::Object(bucket, "").size();
  auto take = [page, reply, skip](const mvcc::KeyValue& record, std::string* skip_to) mutable {
    const std::string_view key = record.key.substr(skip);
    if (!page.Admit(key, skip_to)) return Verdict::kEnough;
    if (!skip_to->empty()) return Verdict::kMore;
    catalogpb::Listed* listed = reply->add_objects();
    listed->set_key(key.data(), key.size());
    return MoreIf(ParseObject(record.value, listed->mutable_object()));
  };
  return Listing::Begin(store, page.Plan(catalog_keys::Object(bucket, list.after())),
                        std::move(take));
}

// One listing visits both ranges, so that they are of one revision.
BegunList ListVersions(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                       uint64_t after_id, catalogpb::ReadReply* reply) {
  if (list.limit() == 0) return std::unique_ptr<Listing>();
  ListPage page(catalog_keys::Object, bucket, list, reply);
  ListPage older_page(catalog_keys::Versions, bucket, list, reply);
  const std::string last = catalog_keys::Object(bucket, list.after());
  ListPlan objects = page.Plan(last);
  if (after_id != 0 && objects.from == last + '\0') objects.from = last;
  const ListPlan older = older_page.Plan(catalog_keys::Version(bucket, list.after(), after_id));
  const size_t skip = catalog_keys::Object(bucket, "").size();

  auto take = [=](const mvcc::KeyValue& kv, std::string* skip_to) mutable {
    const bool is_object = kv.key.starts_with(objects.prefix);
    if (!is_object && kv.key < older.from) {
      *skip_to = older.from;
      return Verdict::kMore;
    }
    if (!is_object && !kv.key.starts_with(older.prefix)) return Verdict::kEnough;
    catalogpb::ObjectRecord record;
    if (!ParseRecord(kv.value, &record)) return Verdict::kDamaged;
    if (kv.key == last && record.object().id() >= after_id) return Verdict::kMore;
    const std::string_view key = is_object ? kv.key.substr(skip) : std::string_view(record.key());
    if (!(is_object ? page : older_page).Admit(key, skip_to)) {
      if (!is_object) return Verdict::kEnough;
      *skip_to = older.from;
    }
    if (!skip_to->empty()) return Verdict::kMore;
    catalogpb::Listed* listed = reply->add_objects();
    listed->set_key(key.data(), key.size());
    listed->mutable_object()->Swap(record.mutable_object());
    return Verdict::kMore;
  };
  return Listing::Begin(store, {catalog_keys::Contents(bucket), objects.from, 2 * objects.count},
                        std::move(take));
}

void JoinVersions(uint32_t limit, catalogpb::ReadReply* reply) {
  auto& objects = *reply->mutable_objects();
  auto& prefixes = *reply->mutable_prefixes();
  std::sort(objects.pointer_begin(), objects.pointer_end(), [](const auto* a, const auto* b) {
    return a->key() != b->key() ? a->key() < b->key() : a->object().id() > b->object().id();
  });
  std::sort(prefixes.begin(), prefixes.end());
  prefixes.erase(std::unique(prefixes.begin(), prefixes.end()), prefixes.end());
  const auto prefix_is_last = [&] {
    return objects.empty() || (!prefixes.empty() && *prefixes.rbegin() > objects.rbegin()->key());
  };
  while (static_cast<uint32_t>(objects.size() + prefixes.size()) > limit) {
    prefix_is_last() ? prefixes.RemoveLast() : objects.RemoveLast();
    reply->set_truncated(true);
  }
  if (objects.empty() && prefixes.empty()) return;
  reply->set_next(prefix_is_last() ? *prefixes.rbegin() : objects.rbegin()->key());
  reply->set_next_id(prefix_is_last() ? 0 : objects.rbegin()->object().id());
}

BegunList ListUploads(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                      catalogpb::ReadReply* reply) {
  if (list.limit() == 0) return std::unique_ptr<Listing>();
  ListPage page(catalog_keys::Uploads, bucket, list, reply);
  auto take = [page, reply](const mvcc::KeyValue& record, std::string* skip_to) mutable {
    catalogpb::Upload upload;
    if (!ParseRecord(record.value, &upload)) return Verdict::kDamaged;
    if (!page.Admit(upload.key(), skip_to)) return Verdict::kEnough;
    reply->set_next_id(skip_to->empty() ? upload.id() : 0);
    upload.clear_headers();
    upload.clear_tags();
    if (skip_to->empty()) *reply->add_uploads() = std::move(upload);
    return Verdict::kMore;
  };
  const uint64_t last = list.after_upload() != 0 ? list.after_upload() : UINT64_MAX;
  return Listing::Begin(store, page.Plan(catalog_keys::Upload(bucket, list.after(), last)),
                        std::move(take));
}

BegunList ListParts(mvcc::Store& store, uint64_t bucket, const catalogpb::ListParts& list,
                    catalogpb::ReadReply* reply) {
  const uint32_t limit = std::min(list.limit(), kMaxParts);
  if (limit == 0) return std::unique_ptr<Listing>();
  auto take = [reply, limit](const mvcc::KeyValue& record, std::string*) {
    if (static_cast<uint32_t>(reply->parts_size()) < limit) {
      return MoreIf(ParseRecord(record.value, reply->add_parts()));
    }
    reply->set_truncated(true);
    return Verdict::kEnough;
  };
  return Listing::Begin(
      store,
      {catalog_keys::Parts(bucket, list.upload()),
       catalog_keys::Part(bucket, list.upload(), list.after()) + '\0', limit + size_t{1}},
      std::move(take));
}

}  // namespace cairn::objects
