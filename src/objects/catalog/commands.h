// The catalog's commands, for those who propose them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/store/command/command.h"

namespace cairn::objects {

// The body is a catalogpb::Batch, and the reply a catalogpb::BatchReply.
inline constexpr command::Kind kCatalogBatch{112};
// The body is a catalogpb::Sweep, and the reply is empty.
inline constexpr command::Kind kCatalogSweep{113};

std::string EncodeBatch(const catalogpb::Batch& batch);
bool IsBatch(std::string_view command);
// These three take an encoded batch.
void SetBatchTime(int64_t time, int64_t reached, std::string* command);
void SetStrictRights(std::string* command);
bool HasExpiry(std::string_view command);
std::string EncodeSweep(int64_t time);

// The serial of an access key whose secret the operator has chosen.
uint64_t SerialOfSecret(std::string_view secret);

// Null if this kind of write has none.
const catalogpb::Body* BodyOf(const catalogpb::Write& write);
// Whether a full store refuses it. Access keys may always be added, because deleting needs one.
bool AddsData(const catalogpb::Write& write);
// Whether its policy or lifecycle rules came with format 6. A gateway sends those in Write.extended.
bool HasExtendedRules(const catalogpb::Write& write);
// The most slices that writing the body adds.
uint64_t SlicesOf(const catalogpb::Body& body);
// Roughly the number of objects and slices that the write changes. At most kMaxBatchWeight.
size_t WeightOf(const catalogpb::Write& write);
// Whether it is within the limits. This depends on no record.
bool IsWellFormed(const catalogpb::Write& write);

}  // namespace cairn::objects
