#include "src/operations/imports/s3/pass.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <span>

#include "src/operations/imports/s3/version_copy.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3_import {
namespace {

constexpr std::chrono::seconds kBetweenImportLines{5};
constexpr uint64_t kMostOutagesInARow = 8;

using LostVersions = std::set<const ListedVersion*>;

struct KeyWork {
  std::string key;                             // empty: none is left
  std::vector<ListedVersion> wanted, present;  // the oldest first
  bool differs = false;
};

bool IsCopyOf(const ListedVersion& copy, const ListedVersion& version) {
  return copy.id == version.IdAtTarget() && copy.time == version.time &&
         copy.etag == version.etag && copy.size == version.size && copy.marker == version.marker;
}

// One version null replaces the other, so readers see no gap.
const ListedVersion* ReplacementOf(const ListedVersion& copy,
                                   std::span<const ListedVersion> missing) {
  if (!copy.id.empty()) return nullptr;
  const auto found = std::ranges::find(missing, std::string(), &ListedVersion::id);
  return found != missing.end() ? &*found : nullptr;
}

Status SourceBytesChanged() {
  return {StatusCode::kDataLoss,
          "the source now has other bytes for the same version, and may be damaged; "
          "the copy is kept"};
}

// A hold that somebody has lifted reads OFF. Dates have one width, so they compare as text.
bool WeakensLock(const VersionDetails& wanted, const VersionDetails& present) {
  return present.locked && (wanted.until < present.until ||
                            (present.mode == "COMPLIANCE" && wanted.mode != present.mode) ||
                            (present.legal_hold == "ON" && wanted.legal_hold.empty()));
}

// Those of copies that failed or were killed.
Status AbortUploads(const Side& target) {
  for (;;) {
    const auto open = XmlOf(
        target.client.Call(target.For("GET", "", {{"uploads", ""}, {"encoding-type", "url"}})),
        "ListMultipartUploadsResult");
    if (!open.ok() || open->Child("Upload") == nullptr) return open.status();
    for (const s3::XmlElement& upload : open->children) {
      const auto key = s3::PercentDecoded(upload.TextOf("Key").value_or(""), s3::UrlPart::kPath);
      if (upload.name != "Upload" || !key) continue;
      const std::string id(upload.TextOf("UploadId").value_or(""));
      const Status s = target.client.Call(target.For("DELETE", *key, {{"uploadId", id}})).status();
      if (!s.ok() && s.code() != StatusCode::kNotFound) return s;
    }
  }
}

class ImportPass {
 public:
  ImportPass(const Side& source, const Side& target, const PassOptions& options)
      : source_(source), target_(target), options_(options) {}

  Result<PassCounts> Run() {
    std::vector<std::future<void>> workers(options_.threads);
    for (auto& worker : workers) worker = std::async(std::launch::async, [this] { Work(); });
    for (const auto& worker : workers) {
      while (worker.wait_for(kBetweenImportLines) != std::future_status::ready) {
        const std::lock_guard lock(counting_);
        options_.on_progress(counts_);
      }
    }
    if (!stopped_.ok()) return stopped_;
    return counts_;
  }

 private:
  void Work() {
    for (;;) {
      KeyWork work;
      const Status listed = Next(&work);
      if (listed.ok() && work.key.empty()) return;
      const Status done = listed.ok() ? Mirror(work) : listed;
      const std::lock_guard lock(counting_);
      outages_ = done.code() == StatusCode::kUnavailable ? outages_ + 1 : 0;
      const bool full = done.code() == StatusCode::kResourceExhausted;
      if (!listed.ok() || full || outages_ >= kMostOutagesInARow) stopped_ = done;
      if (!stopped_.ok()) return;
      counts_.present += work.present.size();
      counts_.versions += work.wanted.size();
      for (const ListedVersion& version : work.wanted) {
        counts_.bytes += version.size;
        if (version.has_class) ++counts_.with_classes;
      }
      if (!done.ok() && done.code() != StatusCode::kNotFound &&
          done.code() != StatusCode::kAlreadyExists) {
        ++counts_.failed;
        options_.on_failure(work.key, done);
      } else if (work.differs || !done.ok()) {
        ++counts_.differing;
        counts_.example = work.key;
      }
    }
  }

  // A list that has failed may have lost its place, so nobody goes on with it.
  Status Next(KeyWork* work) {
    const std::lock_guard lock(listing_);
    if (listed_.ok()) listed_ = JoinLists(work);
    return listed_;
  }

  Status JoinLists(KeyWork* work) {
    const Result<std::string> here = present_.Peek();
    const Result<std::string> there = options_.empties ? std::string() : wanted_.Peek();
    if (!here.ok() || !there.ok()) return here.ok() ? there.status() : here.status();
    work->key = there->empty() || (!here->empty() && *here < *there) ? *here : *there;
    if (work->key.empty()) return OkStatus();
    // A source may list some keys too late, for example those that end in a slash.
    auto present = work->key > highest_ ? present_.Take(work->key)
                                        : KeyLister(target_, work->key).Take(work->key);
    if (!present.ok()) return present.status();
    work->present = *std::move(present);
    highest_ = std::max(highest_, work->key);
    if (work->key != *there) return OkStatus();
    auto wanted = wanted_.Take(work->key);
    if (!wanted.ok()) return wanted.status();
    work->wanted = *std::move(wanted);
    return work->wanted[0].marker || std::exchange(has_rights_, true)
               ? OkStatus()
               : CheckRights(work->wanted[0]);
  }

  // Without these rights, a HEAD just leaves out tags and locks.
  Status CheckRights(const ListedVersion& version) const {
    for (const std::string name : {"tagging", "retention", "legal-hold"}) {
      const Status s = source_.client.Call(source_.For("GET", version, {{name, ""}})).status();
      if (s.reason() == Reason::kS3AccessDenied)
        return {s.code(), "the source's access key may not read the " + name + " of objects"};
      if (!source_.versioned) break;
    }
    return OkStatus();
  }

  // Versions can only be added at the end. So all after the first missing one are copied again.
  Status Mirror(KeyWork& work) {
    if (work.wanted.empty() && !options_.empties) {
      const Status there = source_.Head(work.present.back()).status();
      if (there.ok() || there.code() == StatusCode::kAlreadyExists) return OkStatus();
      if (there.code() == StatusCode::kUnavailable) return there;
    }
    std::vector<ListedVersion> stale;
    auto next = work.wanted.begin();
    for (const ListedVersion& copy : work.present) {
      if (next != work.wanted.end() && IsCopyOf(copy, *next)) {
        const Result<bool> stays = Compare(*next, copy, &work.differs);
        if (!stays.ok()) return stays.status();
        if (*stays) {
          ++next;
          continue;
        }
      }
      stale.push_back(copy);
    }
    const std::span<const ListedVersion> missing(next, work.wanted.end());
    if (stale.empty() && missing.empty()) return OkStatus();
    work.differs = true;
    return Exchange(stale, missing);
  }

  Status Exchange(const std::vector<ListedVersion>& stale, std::span<const ListedVersion> missing) {
    const Result<LostVersions> lost = options_.empties ? LostVersions() : FindLost(stale, missing);
    if (!lost.ok()) return lost.status();
    const Result<bool> allowed = MaybeAllow(*lost);
    if (!allowed.ok() || !*allowed) return allowed.status();
    for (const ListedVersion& copy : stale) {
      if (ReplacementOf(copy, missing) == nullptr) {
        if (Status s = target_.client.Call(target_.For("DELETE", copy)).status(); !s.ok()) return s;
      }
      if (!lost->contains(&copy)) continue;
      const std::lock_guard lock(counting_);
      ++counts_.removed;
      options_.on_removal(copy);
    }
    for (const ListedVersion& version : missing) {
      if (Status s = Copy(version); !s.ok()) return s;
    }
    return OkStatus();
  }

  // Those of `stale` that will not come back. If others only make way for a moment, the source must
  // first prove that it can deliver all that is missing.
  Result<LostVersions> FindLost(const std::vector<ListedVersion>& stale,
                                std::span<const ListedVersion> missing) const {
    std::map<std::string, const ListedVersion*> by_id;
    for (const ListedVersion& version : missing) by_id[version.IdAtTarget()] = &version;
    LostVersions lost;
    std::set<const ListedVersion*> checked;
    bool makes_way = false;
    for (const ListedVersion& copy : stale) {
      const ListedVersion* const successor = by_id[copy.id];
      if (successor != nullptr && IsCopyOf(copy, *successor)) {
        if (Status s = CheckCopyingAgain(*successor, copy); !s.ok()) return s;
        checked.insert(successor);
        makes_way = makes_way || !copy.id.empty();
      } else if (successor == nullptr || !copy.id.empty() || successor->time < copy.time ||
                 options_.doubts_overwrites) {
        lost.insert(&copy);
      }
    }
    if (!makes_way) return lost;
    for (const ListedVersion& version : missing) {
      if (checked.contains(&version)) continue;
      if (Status s = source_.Md5(version).status(); !s.ok()) return s;
    }
    return lost;
  }

  // The copy may be the last good one, so the source must still have its lock and its bytes.
  Status CheckCopyingAgain(const ListedVersion& version, const ListedVersion& copy) const {
    if (version.marker) return OkStatus();
    const auto wanted = source_.Describe(version), present = target_.Describe(copy);
    if (!wanted.ok() || !present.ok()) return wanted.ok() ? present.status() : wanted.status();
    if (Status s = CheckLock(*wanted, *present); !s.ok()) return s;
    const Result<s3::Digest> there = source_.Md5(version);
    if (!there.ok() || Hex(there->view()) == version.etag) return there.status();
    const Result<s3::Digest> here = target_.Md5(copy);
    return !here.ok() || *here == *there ? here.status() : SourceBytesChanged();
  }

  Status CheckLock(const VersionDetails& wanted, const VersionDetails& present) const {
    if (options_.may_weaken_locks || !WeakensLock(wanted, present)) return OkStatus();
    return {StatusCode::kFailedPrecondition,
            "the source now has a weaker lock for the same version, and may be damaged; the copy "
            "keeps its lock. If it was changed on purpose, give --yes"};
  }

  // Takes them from the allowance, or counts them as withheld.
  Result<bool> MaybeAllow(const LostVersions& lost) {
    uint64_t locked = 0;
    for (const ListedVersion* copy : lost) {
      const Result<VersionDetails> details =
          copy->marker ? VersionDetails() : target_.Describe(*copy);
      if (!details.ok()) return details.status();
      if (details->locked) ++locked;
    }
    const std::lock_guard lock(counting_);
    if (lost.size() <= allowance_.versions && locked <= allowance_.locked) {
      allowance_.versions -= lost.size();
      allowance_.locked -= locked;
      return true;
    }
    counts_.withheld.versions += lost.size();
    counts_.withheld.locked += locked;
    counts_.withheld_example = (*lost.begin())->key;
    return false;
  }

  Status Copy(const ListedVersion& version) {
    Result<VersionDetails> details = version.marker ? VersionDetails() : source_.Describe(version);
    if (!details.ok()) return details.status();
    if (options_.may_decrypt) details->encrypted = false;
    const Status copied = CopyVersion(source_, target_, version, *details, [this](uint64_t bytes) {
      const std::lock_guard lock(counting_);
      counts_.copied_bytes += bytes;
    });
    const std::lock_guard lock(counting_);
    if (copied.ok()) ++counts_.copied;
    return copied;
  }

  // Mends tags and locks. False: it must be copied again.
  Result<bool> Compare(const ListedVersion& version, const ListedVersion& copy, bool* differs) {
    if (options_.depth == PassOptions::Depth::kLists || version.marker) return true;
    const auto wanted = source_.Describe(version), present = target_.Describe(copy);
    if (!wanted.ok() || !present.ok()) return wanted.ok() ? present.status() : wanted.status();
    if (wanted->headers != present->headers) return false;
    if (options_.depth == PassOptions::Depth::kBytes) {
      const auto there = source_.Md5(version), here = target_.Md5(copy);
      if (!there.ok() || !here.ok()) return there.ok() ? here.status() : there.status();
      if (*there != *here) {
        // The copy was checked when it was made, so only the ETag can speak for the source.
        if (Hex(there->view()) == version.etag) return false;
        return SourceBytesChanged();
      }
    }
    if (Status s = CheckLock(*wanted, *present); !s.ok()) return s;
    for (const auto& [name, document] : Corrections(*wanted, *present)) {
      *differs = true;
      const auto put = target_.client.Call(target_.For("PUT", copy, {{name, ""}}), document);
      if (!put.ok()) return put.status();
    }
    return true;
  }

  static s3::NamedValues Corrections(const VersionDetails& wanted, const VersionDetails& present) {
    s3::NamedValues documents;
    if (wanted.tags != present.tags) {
      s3::XmlWriter xml("Tagging");
      xml.Open("TagSet");
      for (const auto& [name, value] : wanted.tags)
        xml.Open("Tag").Text("Key", name).Text("Value", value).Close();
      documents.emplace_back("tagging", xml.Finish());
    }
    if (wanted.mode != present.mode || wanted.until != present.until) {
      s3::XmlWriter xml("Retention");
      xml.Text("Mode", wanted.mode).Text("RetainUntilDate", wanted.until);
      documents.emplace_back("retention", xml.Finish());
    }
    if (wanted.legal_hold != present.legal_hold &&
        !(wanted.legal_hold.empty() && present.legal_hold == "OFF")) {
      s3::XmlWriter xml("LegalHold");
      xml.Text("Status", wanted.legal_hold == "ON" ? "ON" : "OFF");
      documents.emplace_back("legal-hold", xml.Finish());
    }
    return documents;
  }

  const Side &source_, &target_;
  const PassOptions& options_;

  std::mutex listing_;
  KeyLister wanted_{source_}, present_{target_};
  std::string highest_;  // of the keys so far
  bool has_rights_ = false;
  Status listed_;

  std::mutex counting_;
  PassCounts counts_;
  Removals allowance_ = options_.may_remove;
  uint64_t outages_ = 0;
  Status stopped_;
};

}  // namespace

Result<PassCounts> RunImportPass(const Side& source, const Side& target,
                                 const PassOptions& options) {
  if (Status s = AbortUploads(target); !s.ok()) return s;
  return ImportPass(source, target, options).Run();
}

}  // namespace cairn::s3_import
