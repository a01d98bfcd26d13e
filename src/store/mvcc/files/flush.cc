#include "src/store/mvcc/files/flush.h"

#include <algorithm>
#include <span>

#include "src/base/mutation.h"
#include "src/base/prefetch.h"

namespace cairn::mvcc {
namespace {

// The window is in revision order but is read in key order, so nearly every version is a cache
// miss. Each one is therefore prefetched this many versions ahead. Measured: this halves the time
// that the writing thread spends in our own code.
constexpr size_t kAhead = 12;

// Prefetches a state and the beginning of its key.
void PrefetchKey(const KeyState* state) {
  PrefetchLine(state);
  PrefetchLine(reinterpret_cast<const char*>(state) + 64);
}

// Up to this many places are sorted directly by their keys.
constexpr size_t kFewPlaces = 16;
// After this many levels of digests, places are sorted directly too. Somebody could choose keys
// such that each level settles only one of them.
constexpr int kMostLevels = 64;

// Sorts places by key, and places of one key in the order of `Keys::Before`. It first sorts by a
// digest: the eight bytes after the prefix that all keys share. Keys with equal digests are then
// sorted in the same way, with a digest after the longer prefix that these share. So even among
// keys that begin alike, few are compared in full.
template <class Place, class Keys>
void SortByKey(std::span<Place> places, const Keys& keys, int levels = kMostLevels) {
  const auto by_key = [&](const Place& a, const Place& b) { return keys.Before(a, b); };
  if (places.size() <= kFewPlaces || levels == 0) {
    return std::sort(places.begin(), places.end(), by_key);
  }
  const size_t n = places.size();
  KeyDigest digest;
  for (size_t i = 0; i < n; ++i) {
    if (i + kAhead < n) keys.Prefetch(places[i + kAhead]);
    digest.Include(keys.Key(places[i]));
  }
  for (size_t i = 0; i < n; ++i) {
    if (i + kAhead < n) keys.Prefetch(places[i + kAhead]);
    places[i].digest = digest.Digest(keys.Key(places[i]));
  }
  std::sort(places.begin(), places.end(),
            [](const Place& a, const Place& b) { return a.digest < b.digest; });
  for (size_t begin = 0, end = 0; begin < n; begin = end) {
    while (end < n && places[end].digest == places[begin].digest) ++end;
    const std::span<Place> alike = places.subspan(begin, end - begin);
    if (alike.size() == n) return std::sort(places.begin(), places.end(), by_key);
    if (alike.size() > 1) SortByKey(alike, keys, levels - 1);
  }
}

struct Place {
  uint64_t digest;  // of the key
  const KeyState* state;
  uint32_t position;  // in revision order
};
using Places = std::vector<Place>;

// By key, and newest first within a key.
struct KeysOfPlaces {
  static std::string_view Key(const Place& place) { return place.state->key(); }
  static void Prefetch(const Place& place) { PrefetchKey(place.state); }
  static bool Before(const Place& a, const Place& b) {
    return a.state != b.state ? a.state->key() < b.state->key() : a.position > b.position;
  }
};

// Sorts the window's versions by key.
Places SortVersions(const std::vector<const Version*>& versions) {
  Places sorted(versions.size());
  for (size_t i = 0; i < versions.size(); ++i) {
    sorted[i] = {0, versions[i]->state, static_cast<uint32_t>(i)};
  }
  SortByKey(std::span(sorted), KeysOfPlaces());
  return sorted;
}

void AddRevisions(std::span<const Version* const> versions, SortedFiles::Batch* batch) {
  RevisionChunk chunk;
  std::string key;
  const auto close = [&] {
    if (chunk.empty()) return;
    EncodeRevision(chunk.last(), &key);
    batch->Put(Family::kRevisions, key, chunk.bytes());
    chunk.Clear();
  };
  for (size_t i = 0; i < versions.size(); ++i) {
    if (i + kAhead < versions.size()) PrefetchKey(versions[i + kAhead]->state);
    chunk.Add(versions[i]->revision(), versions[i]->key());
    if (chunk.full()) close();
  }
  close();
}

// A key that was created in this window has no entry in the family `latest`, so there is nothing to
// delete.
bool MadeTheKey(const Version& oldest_in_window) { return oldest_in_window.meta().version == 1; }

// Leaves out versions below `bound` if the key has a newer version at or below it.
void AddVersions(const std::vector<const Version*>& versions, int64_t bound,
                 SortedFiles::Batch* batch, JournalWriter& journal) {
  const Places sorted = SortVersions(versions);
  const auto at = [&](size_t i) { return versions[sorted[i].position]; };
  const size_t n = sorted.size();
  std::string key, value;
  const Version* newest = nullptr;  // of the current key
  bool hidden = false;              // by a newer version of the current key
  for (size_t i = 0; i < n; ++i) {
    if (i + 2 * kAhead < n) PrefetchLine(&versions[sorted[i + 2 * kAhead].position]);
    if (i + kAhead < n) {
      const char* ahead = reinterpret_cast<const char*>(at(i + kAhead));
      for (size_t line = 0; line < 4; ++line) PrefetchLine(ahead + line * 64);
      PrefetchKey(sorted[i + kAhead].state);
    }
    const Version& v = *at(i);
    if (newest == nullptr) newest = &v;
    if (!hidden || v.main >= bound) {
      EncodeVersionKey(v.key(), v.revision(), &key);
      EncodeVersion(v.meta(), v.value(), &value);
      batch->Put(Family::kVersions, key, value);
      if (journal.on()) journal.Add(Family::kVersions, key, !v.live());
    }
    hidden = v.main <= bound;
    if (i + 1 < n && at(i + 1)->state == v.state) continue;
    if (newest->live()) {
      EncodeLatest({newest->revision(), newest->meta()}, &value);
      batch->Put(Family::kLatest, newest->key(), value);
    } else if (!MadeTheKey(v)) {
      batch->Delete(Family::kLatest, newest->key());
    }
    newest = nullptr;
    hidden = false;
  }
}

struct RecordPlace {
  uint64_t digest;
  RecordJournal::Position position;
};

// By name, and oldest first within a name.
struct KeysOfRecords {
  const RecordJournal& records;
  std::string_view Key(const RecordPlace& place) const { return records.At(place.position).key; }
  void Prefetch(const RecordPlace& place) const { records.PrefetchAt(place.position); }
  bool Before(const RecordPlace& a, const RecordPlace& b) const {
    const int order = Key(a).compare(Key(b));
    return order != 0 ? order < 0 : a.position < b.position;
  }
};

std::vector<RecordPlace> SortRecords(const RecordJournal& records) {
  std::vector<RecordPlace> sorted;
  sorted.reserve(records.size());
  records.Visit([&](RecordJournal::Position position, const RecordJournal::Record&) {
    sorted.push_back({0, position});
  });
  SortByKey(std::span(sorted), KeysOfRecords{records});
  return sorted;
}

// Also a record that has come and gone in this window, because another replica may have saved it.
void NoteRecords(const SealedWindow& sealed, const std::vector<RecordPlace>& sorted,
                 JournalWriter& journal) {
  std::string key;
  for (const RecordPlace& place : sorted) {
    const std::string_view name = sealed.window->records().At(place.position).key;
    if (!key.empty() && std::string_view(key).substr(1) == name) continue;
    journal.Add(Family::kSystem, key.assign(1, kOwnedRecordPrefix).append(name));
  }
  for (const auto& [name, record] : sealed.system)
    journal.Add(Family::kSystem, key.assign(1, kSystemRecordPrefix).append(name));
}

// The last of several records for one name counts. If a name was added and erased again since the
// last flush, the files never had it and need no deletion.
void AddRecords(const RecordJournal& records, const std::vector<RecordPlace>& sorted,
                SortedFiles::Batch* batch) {
  const auto at = [&](size_t i) {
    if (i + kAhead < sorted.size()) records.PrefetchAt(sorted[i + kAhead].position);
    return records.At(sorted[i].position);
  };
  std::string key;
  for (size_t i = 0; i < sorted.size(); ++i) {
    const RecordJournal::Record first = at(i);
    RecordJournal::Record last = first;
    while (i + 1 < sorted.size()) {
      const RecordJournal::Record next = at(i + 1);
      if (next.key != first.key) break;
      last = next;
      ++i;
    }
    key.assign(1, kOwnedRecordPrefix).append(last.key);
    if (last.kind != RecordJournal::Kind::kErase) {
      batch->Put(Family::kSystem, key, last.value);
    } else if (first.kind != RecordJournal::Kind::kAdd) {
      batch->Delete(Family::kSystem, key);
    }
  }
}

}  // namespace

size_t BytesOf(const std::deque<SealedWindow>& sealed) {
  size_t bytes = 0;
  for (const SealedWindow& one : sealed) bytes += one.window->bytes();
  return bytes;
}

Status WriteSealed(const SealedWindow& sealed, int64_t bound, SortedFiles& files) {
  std::unique_ptr<SortedFiles::Batch> batch = files.NewBatch();
  JournalWriter journal(files, *batch);
  if (Status s = journal.Begin(sealed.marks); !s.ok()) return s;
  const std::span versions(sealed.window->versions());
  AddRevisions(versions.subspan(sealed.window->FirstAtOrAfter(bound)), batch.get());
  AddVersions(sealed.window->versions(), bound, batch.get(), journal);
  const std::vector<RecordPlace> records = SortRecords(sealed.window->records());
  if (journal.on()) NoteRecords(sealed, records, journal);
  journal.End(sealed.point);
  if (MUTATION("flush-in-two-steps")) {
    if (Status s = batch->Commit(); !s.ok()) return s;
    batch = files.NewBatch();
  }
  batch->Put(Family::kSystem, kDurablePointKey, EncodeDurablePoint(sealed.point));
  if (sealed.latest != LatestState::kUnknown) {
    batch->Put(Family::kSystem, kLatestMarkKey, EncodeLatestMark(sealed.latest, sealed.point));
  }
  AddRecords(sealed.window->records(), records, batch.get());
  std::string key;
  for (const auto& [name, record] : sealed.system) {
    key.assign(1, kSystemRecordPrefix).append(name);
    if (record.has_value()) {
      batch->Put(Family::kSystem, key, *record);
    } else {
      batch->Delete(Family::kSystem, key);
    }
  }
  return batch->Commit();
}

}  // namespace cairn::mvcc
