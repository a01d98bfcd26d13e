// The keys of an encrypted store. A *master key* is in the operator's file, and wraps the *data
// keys* in the ledger. The key of each extent is derived from a data key.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/env/file.h"
#include "src/objects/extent.h"

namespace cairn::objects {

struct MasterKey {
  uint64_t id = 0;  // a hash, which may be shown
  std::string secret;
};
using MasterKeys = std::vector<MasterKey>;

// There is at least one. No error quotes the text.
Result<MasterKeys> ParseMasterKeys(std::string_view text);
// `path` is the value of --master-key-file. An empty one is an error too.
Result<MasterKeys> ReadMasterKeys(env::FileSystem& files, const std::string& path);

// The id of the extent's data key. 0: the extent is plain.
uint64_t DataKeyOf(const pb::WrappedKeys& keys, uint64_t extent);
// Adds a random data key, and wraps them all with the last of `masters`. `present` may be empty.
Result<pb::WrappedKeys> AddDataKey(pb::WrappedKeys present, const Result<MasterKeys>& masters,
                                   env::Executor& random);

class DataKeys {
 public:
  // PermissionDenied says what is wrong with `masters`.
  static Result<DataKeys> Unwrap(const pb::WrappedKeys& keys, const Result<MasterKeys>& masters);

  // As AddDataKey, but it needs no earlier master key. Unavailable: it lacks a key of `present`.
  Result<pb::WrappedKeys> Rewrap(pb::WrappedKeys present, const MasterKey& master,
                                 env::Executor& random) const;

  bool Has(uint64_t id) const { return secrets_.contains(id); }
  uint64_t newest() const { return newest_; }
  // For ApplyKeyStream. It must have the data key `id`.
  std::string Derive(uint64_t id, ExtentId extent) const;
  // Encrypts or decrypts bytes that are in no extent. In place of one, `place` has the id of a data
  // key and a random number.
  void Apply(const Slice& place, std::string* bytes) const;

 private:
  std::map<uint64_t, std::string> secrets_;
  uint64_t newest_ = 0;
};

}  // namespace cairn::objects
