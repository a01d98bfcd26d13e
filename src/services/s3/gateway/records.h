// The catalog's values, and how requests and answers write them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/net/http/exchange.h"
#include "src/services/s3/protocol/checksums.h"
#include "src/services/s3/protocol/request.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3 {

// It begins with a letter, because npm's minio takes digits in XML for a number, and drops zeros.
std::string UploadIdText(uint64_t id);
// For any other text it is an id that no upload has.
uint64_t UploadIdOfText(std::string_view text);

std::string VersionText(uint64_t version);  // 0 is "null"
std::string VersionText(const catalogpb::Object& object);
std::optional<uint64_t> VersionOfText(std::string_view text);
// `versioned`: also the version null is named.
void AddVersionFields(const catalogpb::Object& object, bool versioned, http::AnswerFields& fields);
void AddExpiryField(const catalogpb::Expiry& expiry, http::AnswerFields& fields);

std::string QuotedEtag(std::string_view etag);
std::string_view BareEtag(std::string_view text);

using StoredHeaders = google::protobuf::RepeatedPtrField<catalogpb::Header>;
MaybeError StoreHeaders(const Request& request, StoredHeaders* headers);

MaybeError ReadImportHeaders(const Request& request, catalogpb::Write* write);

void SetChecksum(Algorithm algorithm, const Digest& value, catalogpb::Checksum* checksum);
std::optional<Algorithm> AlgorithmOf(const catalogpb::Checksum& checksum);
std::string_view ChecksumType(const catalogpb::Checksum& checksum);
// A composite one ends in the number of parts. That is taken from the ETag, which a copy keeps too.
std::string ChecksumText(const catalogpb::Checksum& checksum, std::string_view etag);

// These write nothing for a record without a checksum.
void AddChecksumFields(const catalogpb::Object& object, http::AnswerFields& fields);
void AddChecksumValue(const catalogpb::Checksum& checksum, std::string_view etag, XmlWriter& xml);
void AddChecksumValueAndType(const catalogpb::Object& object, XmlWriter& xml);
void AddChecksumKind(const catalogpb::Checksum& checksum, XmlWriter& xml);  // algorithm and type

// `element` is "Owner" or "Initiator". An account's name is its id too.
void AddAccount(std::string_view element, std::string_view account, XmlWriter& xml);

}  // namespace cairn::s3
