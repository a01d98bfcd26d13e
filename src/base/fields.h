// Reads and writes a struct by one list of its fields, so that the two cannot differ. The list is a
// function in the struct's namespace:
//
//   void Fields(auto& io, Is<Lock> auto& v) { io(v.owner, codec::Fixed(v.time), v.keys); }
//
// Numbers and enums are varints, and a bool is the byte 0 or 1. A string, a list or a map follows its
// length, an optional value follows a bool, and a variant follows its index. A Status is its code, as
// a byte, and its message.
//
// A reader checks that numbers fit their types, but not that an enum has a known value. It reserves
// no memory for a length that the input only claims. A string_view points into the input.
#pragma once

#include <concepts>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/base/wire.h"

namespace cairn {

// `T` is `Type`, with or without const.
template <class T, class Type>
concept Is = std::same_as<std::remove_const_t<T>, Type>;

namespace codec {

enum class Form : uint8_t { kFixed, kRest };
template <Form, class T>
struct InForm {
  T& value;
};

// The numbers in this field have the width of their types, little-endian. Lengths stay varints.
template <class T>
InForm<Form::kFixed, std::remove_reference_t<T>> Fixed(T&& field) {
  return {field};
}
// A string, list or map without its length. It reaches to the end of the bytes.
template <class T>
InForm<Form::kRest, std::remove_reference_t<T>> Rest(T&& field) {
  return {field};
}

template <class T>
concept Text = std::is_convertible_v<T, std::string_view>;

template <bool kFixed>
class Writer {
 public:
  explicit Writer(WireWriter& to) : to_(to) {}

  void operator()(const auto&... fields) { (Put(fields), ...); }
  // The last fields of a record, which came with a later format. They are left out unless `used`.
  void Tail(bool used, const auto&... fields) {
    if (used) (Put(fields), ...);
  }
  // A reader fails unless this holds.
  void Check(bool /*holds*/) {}
  // A reader ignores what follows, such as the fields of a later release.
  void SkipRest() {}

 private:
  template <class T>
  void Put(const T& value) {
    if constexpr (std::is_enum_v<T>) {
      Put(static_cast<std::underlying_type_t<T>>(value));
    } else if constexpr (std::is_integral_v<T> && kFixed) {
      if constexpr (sizeof(T) == 1) to_.U8(static_cast<uint8_t>(value));
      if constexpr (sizeof(T) == 4) to_.U32(static_cast<uint32_t>(value));
      if constexpr (sizeof(T) == 8) to_.U64(static_cast<uint64_t>(value));
      static_assert(sizeof(T) != 2);
    } else if constexpr (std::is_unsigned_v<T> || std::is_same_v<T, int64_t>) {
      to_.Varint(static_cast<uint64_t>(value));
    } else if constexpr (std::is_base_of_v<StrongInt<T>, T>) {
      Put(value.value);
    } else if constexpr (Text<T>) {
      to_.String(value);
    } else if constexpr (requires { value.begin(); }) {
      to_.Varint(value.size());
      Put(Rest(value));
    } else {
      Fields(*this, value);
    }
  }
  void Put(bool value) { to_.U8(value ? 1 : 0); }
  void Put(const Status& value) { (*this)(Fixed(value.code()), value.message()); }
  template <class T>
  void Put(const InForm<Form::kFixed, T>& field) {
    Writer<true>{to_}(field.value);
  }
  template <class T>
  void Put(const InForm<Form::kRest, T>& field) {
    if constexpr (Text<T>) {
      to_.Bytes(field.value);
    } else {
      for (const auto& item : field.value) Put(item);
    }
  }
  template <class A, class B>
  void Put(const std::pair<A, B>& value) {
    (*this)(value.first, value.second);
  }
  template <class T>
  void Put(const std::optional<T>& value) {
    Put(value.has_value());
    if (value) Put(*value);
  }
  template <class... T>
  void Put(const std::variant<T...>& value) {
    to_.Varint(value.index());
    std::visit([this](const auto& held) { this->Put(held); }, value);
  }

  WireWriter& to_;
};

template <bool kFixed>
class Reader {
 public:
  explicit Reader(WireReader& from) : from_(from) {}

  void operator()(auto&&... fields) { (Get(fields), ...); }
  void Tail(bool /*used*/, auto&&... fields) {
    if (!from_.done()) (Get(fields), ...);
  }
  void Check(bool holds) {
    if (!holds) from_.Bytes(UINT64_MAX);  // which fails
  }
  void SkipRest() { from_.Bytes(from_.rest().size()); }

 private:
  uint64_t UpTo(uint64_t most, uint64_t number) {
    Check(number <= most);
    return number <= most ? number : 0;
  }

  template <class T>
  void Get(T& value) {
    if constexpr (std::is_enum_v<T>) {
      std::underlying_type_t<T> number = 0;
      Get(number);
      value = static_cast<T>(number);
    } else if constexpr (std::is_integral_v<T> && kFixed) {
      if constexpr (sizeof(T) == 1) value = static_cast<T>(from_.U8());
      if constexpr (sizeof(T) == 4) value = static_cast<T>(from_.U32());
      if constexpr (sizeof(T) == 8) value = static_cast<T>(from_.U64());
      static_assert(sizeof(T) != 2);
    } else if constexpr (std::is_unsigned_v<T> || std::is_same_v<T, int64_t>) {
      value =
          static_cast<T>(UpTo(std::numeric_limits<std::make_unsigned_t<T>>::max(), from_.Varint()));
    } else if constexpr (std::is_base_of_v<StrongInt<T>, T>) {
      Get(value.value);
    } else if constexpr (Text<T>) {
      value = from_.String();
    } else if constexpr (requires { value.begin(); }) {
      value.clear();
      const uint64_t count = from_.Varint();
      for (uint64_t n = UpTo(from_.rest().size(), count); n > 0 && from_.ok(); --n) GetItem(value);
    } else {
      Fields(*this, value);
    }
  }
  void Get(bool& value) { value = UpTo(1, from_.U8()) == 1; }
  void Get(Status& value) {
    StatusCode code{};
    std::string message;
    (*this)(Fixed(code), message);
    Check(code <= StatusCode::kUnauthenticated);
    if (from_.ok()) value = Status(code, std::move(message));
  }
  template <class T>
  void Get(InForm<Form::kFixed, T>& field) {
    Reader<true>{from_}(field.value);
  }
  template <class T>
  void Get(InForm<Form::kRest, T>& field) {
    if constexpr (Text<T>) {
      field.value = from_.Bytes(from_.rest().size());
    } else {
      field.value.clear();
      while (!from_.rest().empty()) GetItem(field.value);
    }
  }
  template <class A, class B>
  void Get(std::pair<A, B>& value) {
    (*this)(value.first, value.second);
  }
  template <class T>
  void Get(std::optional<T>& value) {
    value.reset();
    if (UpTo(1, from_.U8()) == 1) Get(value.emplace());
  }
  template <class... T>
  void Get(std::variant<T...>& value) {
    const uint64_t index = UpTo(sizeof...(T) - 1, from_.Varint());
    uint64_t at = 0;
    ((at++ == index ? Get(value.template emplace<T>()) : void()), ...);
  }
  template <class List>
  void GetItem(List& list) {
    if constexpr (requires { typename List::mapped_type; }) {
      std::pair<typename List::key_type, typename List::mapped_type> item;
      Get(item);
      list.emplace_hint(list.end(), std::move(item));
    } else if constexpr (std::is_same_v<typename List::value_type, bool>) {
      list.push_back(UpTo(1, from_.U8()) == 1);
    } else {
      Get(list.emplace_back());
    }
  }

  WireReader& from_;
};

void Append(std::string* to, const auto&... fields) {
  WireWriter writer(to);
  Writer<false>{writer}(fields...);
}
std::string Encode(const auto&... fields) {
  std::string bytes;
  codec::Append(&bytes, fields...);
  return bytes;
}

// These two read no further than the fields reach. Errors stay in `from`.
bool Read(WireReader& from, auto&&... fields) {
  Reader<false>{from}(fields...);
  return from.ok();
}
template <class T>
T Take(WireReader& from) {
  T value{};
  codec::Read(from, value);
  return value;
}

// These two refuse bytes that are not exactly the fields.
[[nodiscard]] bool Decode(std::string_view bytes, auto&&... fields) {
  WireReader from(bytes);
  return codec::Read(from, fields...) && from.done();
}
template <class T>
std::optional<T> Parse(std::string_view bytes) {
  std::optional<T> value(std::in_place);
  if (!codec::Decode(bytes, *value)) value.reset();
  return value;
}

}  // namespace codec
}  // namespace cairn
