// Status and Result: the channel for what is expected to go wrong. A code is one of gRPC's
// canonical ones; a Reason is there where a caller may need to know more. Messages are for people:
// nobody decides by them.
//
// Definite failure and unknown outcome are different things: a Status whose `outcome_unknown()` is
// true says that the request may yet take effect; every other error says that it did not and will
// not.
#pragma once

#include <cstdint>
#include <new>
#include <ostream>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "src/base/check.h"
#include "src/base/reason.h"

namespace cairn {

enum class StatusCode : uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

std::string_view StatusCodeName(StatusCode code);

class [[nodiscard]] Status {
 public:
  Status() = default;
  Status(StatusCode code, std::string message) : Status(code, Reason::kNone, std::move(message)) {}
  Status(StatusCode code, Reason reason, std::string message)
      : code_(code), reason_(reason), message_(std::move(message)) {}

  // The same error, but the request may still take effect.
  static Status OutcomeUnknown(Status why) {
    why.outcome_unknown_ = true;
    return why;
  }
  static Status OutcomeUnknown(StatusCode code, std::string message) {
    return OutcomeUnknown(Status(code, std::move(message)));
  }

  bool ok() const { return code_ == StatusCode::kOk; }
  StatusCode code() const { return code_; }
  Reason reason() const { return reason_; }
  const std::string& message() const { return message_; }
  bool outcome_unknown() const { return outcome_unknown_; }
  // "NotFound: no such file", for logs.
  std::string ToString() const;

  friend bool operator==(const Status&, const Status&) = default;
  friend std::ostream& operator<<(std::ostream& os, const Status& s) { return os << s.ToString(); }

 private:
  StatusCode code_ = StatusCode::kOk;
  // In one byte: a Status is moved on hot paths, and two bytes move at once.
  Reason reason_ : 7 = Reason::kNone;
  bool outcome_unknown_ : 1 = false;
  std::string message_;
};

inline Status OkStatus() { return {}; }

namespace base {
// Fails a CHECK, because the value of a Result was used although it has this error.
[[noreturn, gnu::noinline, gnu::cold]] inline void NoValue(const Status& error) {
  Fail(__FILE__, __LINE__, "ok()", error.ToString());
}
}  // namespace base

// A value or the Status that says why there is none. Asking the wrong one is a broken invariant.
//
// It has a plain union, because a std::variant would instantiate a hundred functions for each T.
template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::move(value)), ok_(true) {}         // NOLINT: meant to be implicit
  Result(Status status) : error_(std::move(status)), ok_(false) {  // NOLINT: likewise
    CHECK(!error_.ok(), "a Result made from a Status needs an error");
  }
  Result(const Result& other) requires std::is_copy_constructible_v<T> { Construct(other); }
  Result(Result&& other) noexcept { Construct(std::move(other)); }
  Result& operator=(Result other) noexcept {
    Destroy();
    Construct(std::move(other));
    return *this;
  }
  ~Result() { Destroy(); }

  bool ok() const { return ok_; }
  explicit operator bool() const { return ok_; }

  T& value() & {
    if (!ok_) base::NoValue(error_);
    return value_;
  }
  const T& value() const& {
    if (!ok_) base::NoValue(error_);
    return value_;
  }
  T&& value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  Status status() const { return ok_ ? OkStatus() : error_; }

 private:
  template <class Other>
  void Construct(Other&& other) {
    ok_ = other.ok_;
    if (ok_) {
      ::new (&value_) T(std::forward<Other>(other).value_);
    } else {
      ::new (&error_) Status(std::forward<Other>(other).error_);
    }
  }
  void Destroy() {
    if (ok_) {
      value_.~T();
    } else {
      error_.~Status();
    }
  }

  union {
    std::remove_const_t<T> value_;
    Status error_;
  };
  bool ok_;
};

}  // namespace cairn
