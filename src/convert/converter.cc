#include "src/convert/converter.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <mutex>
#include <utility>
#include <vector>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/convert/channel.h"
#include "src/env/posix/child.h"
#include "src/env/posix/error.h"
#include "src/env/posix/file.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::convert {
namespace {

// One running cairn-convert, with one set open. Any thread may use it.
class Converter {
 public:
  // A program that `writes` is killed when the calling thread ends, because it must not outlive the
  // lock of the data directory. One that only reads ends when its socket closes.
  static Result<std::unique_ptr<Converter>> Start(const std::string& set, bool writes) {
    const Result<std::string> program = FindConverter();
    if (!program.ok()) return program.status();
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
      return env::posix::FileError("make a socket for", *program, errno);
    auto converter = std::make_unique<Converter>();
    converter->program_ = *program;
    converter->socket_ = env::posix::Descriptor(ends[0]);
    env::posix::Descriptor theirs(ends[1]);

    env::posix::ChildOptions options;
    options.program = *program;
    options.argv = {*program, kProtocol, set};
    for (char** at = environ; *at != nullptr; ++at) options.environment.emplace_back(*at);
    options.descriptors = {{.as = 0, .ours = theirs.get()}, {.as = 2, .ours = 2}};
    if (!writes) options.parent_death_signal = 0;
    auto child = env::posix::Child::Start(options);
    // Callers would take the codes of a missing or unreadable file for the state of the set.
    if (!child.ok()) return Status(StatusCode::kFailedPrecondition, child.status().message());
    converter->child_ = *std::move(child);
    theirs.Close();
    if (const auto opened = converter->AwaitReply(); !opened.ok()) return opened.status();
    return converter;
  }

  Result<Message> Ask(const Message& request) {
    const std::lock_guard lock(mutex_);
    SendMessage(socket_.get(), request);  // if it fails, so does the reply
    return AwaitReply();
  }

  Result<uint64_t> SizeBytes() {
    const auto reply = Ask({verb::kSize});
    if (!reply.ok()) return reply.status();
    return NumberIn(reply->at(0));
  }

 private:
  Result<Message> AwaitReply() {
    if (std::optional<Message> reply = ReceiveMessage(socket_.get()))
      return DecodeReply(*std::move(reply));
    socket_.Close();
    const env::posix::ChildExit exit = child_->Wait();
    return Status(StatusCode::kFailedPrecondition,
                  "store: " + program_ + " " + exit.ToString() +
                      (exit.signal == 0 ? "; install the one of this release" : ""));
  }

  std::string program_;
  std::mutex mutex_;
  env::posix::Descriptor socket_;
  std::unique_ptr<env::posix::Child> child_;
};

std::string FamilyText(mvcc::Family family) { return std::to_string(static_cast<int>(family)); }

class OldCursor final : public mvcc::SortedFiles::Cursor {
 public:
  OldCursor(Converter& converter, mvcc::Family family) : converter_(converter), family_(family) {}

  void Seek(std::string_view target) override { Fetch(std::string(target), 1 << 10); }
  void Next() override {
    at_ += 2;
    if (Valid()) return;
    Fetch(pairs_[at_ - 2] + '\0', std::min<size_t>(4 * asked_bytes_, 1 << 20));
  }
  bool Valid() const override { return at_ < pairs_.size(); }
  std::string_view key() const override { return pairs_[at_]; }
  std::string_view value() const override { return pairs_[at_ + 1]; }
  Status status() const override { return status_; }

 private:
  void Fetch(const std::string& from, size_t bytes) {
    auto reply = converter_.Ask({verb::kScan, FamilyText(family_), from, std::to_string(bytes)});
    if (!reply.ok()) status_ = reply.status();
    pairs_ = status_.ok() ? *std::move(reply) : Message();
    at_ = 0;
    asked_bytes_ = bytes;
  }

  Converter& converter_;
  const mvcc::Family family_;
  Message pairs_;
  size_t at_ = 0;
  size_t asked_bytes_ = 0;
  Status status_;
};

class OldSet final : public mvcc::SortedFiles {
 public:
  OldSet(std::unique_ptr<Converter> converter, uint64_t bytes)
      : converter_(std::move(converter)), bytes_(bytes) {}

  Result<bool> Get(mvcc::Family family, std::string_view key, std::string* value) override {
    auto reply = converter_->Ask({verb::kGet, FamilyText(family), std::string(key)});
    if (!reply.ok()) return reply.status();
    if (reply->empty()) return false;
    *value = std::move(reply->front());
    return true;
  }
  using mvcc::SortedFiles::NewCursor;
  std::unique_ptr<Cursor> NewCursor(mvcc::Family family, Reach) override {
    return std::make_unique<OldCursor>(*converter_, family);
  }
  uint64_t SizeBytes() const override { return bytes_; }
  Status Verify() override { return converter_->Ask({verb::kVerify}).status(); }
  Result<std::vector<Part>> Parts() override {
    const auto reply = converter_->Ask({verb::kParts});
    if (!reply.ok()) return reply.status();
    std::vector<Part> parts;
    for (size_t i = 0; i < reply->size(); i += 2)
      parts.push_back({reply->at(i), NumberIn(reply->at(i + 1))});
    return parts;
  }
  Status VerifyPart(const Part& part) override {
    return converter_->Ask({verb::kVerifyPart, part.name}).status();
  }

  std::unique_ptr<Batch> NewBatch() override {
    CHECK(false, "these files are only to be read");
    return nullptr;
  }
  Status Checkpoint(const std::string&) override {
    return {StatusCode::kUnimplemented, "these files are only to be read"};
  }
  void DropHiddenBelow(int64_t) override {}
  Result<uint64_t> CountVersions() override { return uint64_t{0}; }
  Status RemoveHidden(bool /*thorough*/) override { return OkStatus(); }

 private:
  const std::unique_ptr<Converter> converter_;
  const uint64_t bytes_;
};

}  // namespace

Result<bool> IsRocksDb(env::FileSystem& system, const std::string& set) {
  if (mvcc::tables::IsIn(system, set)) return false;
  const auto names = system.List(mvcc::DataFolder(set));
  if (names.status().code() == StatusCode::kNotFound) return false;
  if (!names.ok()) return names.status();
  return std::ranges::any_of(
      *names, [](const std::string& name) { return name == "CURRENT" || name.ends_with(".sst"); });
}

Result<std::string> FindConverter() {
  const std::string own = env::ParentOf(env::posix::RealPath("/proc/self/exe"));
  std::optional<std::string> found = env::posix::FindProgram("cairn-convert", own);
  const char* const path = std::getenv("PATH");
  if (!found && path != nullptr) found = env::posix::FindProgram("cairn-convert", path);
  if (found) return *std::move(found);
  return Status(StatusCode::kFailedPrecondition,
                "a store of a release before 0.3 needs the program cairn-convert; put it into " +
                    own + " or on PATH. The packages have it, and `./x build release " +
                    "cairn-convert` builds it");
}

Result<std::unique_ptr<mvcc::SortedFiles>> OpenOldSet(const std::string& set) {
  auto converter = Converter::Start(set, /*writes=*/false);
  if (!converter.ok()) return converter.status();
  const Result<uint64_t> bytes = (*converter)->SizeBytes();
  if (!bytes.ok()) return bytes.status();
  return std::unique_ptr<mvcc::SortedFiles>(new OldSet(*std::move(converter), *bytes));
}

Status CheckConversion(const std::string& set, bool verify) {
  const auto converter = Converter::Start(set, /*writes=*/false);
  if (!converter.ok()) return converter.status();
  if (Status s = (*converter)->Ask({verb::kCheckRoom}).status(); !s.ok()) return s;
  return verify ? (*converter)->Ask({verb::kVerify}).status() : OkStatus();
}

Status ConvertOldSet(const std::string& set) {
  static std::mutex turns;  // so that only one set is on the disk twice
  const std::lock_guard turn(turns);
  const auto converter = Converter::Start(set, /*writes=*/true);
  if (!converter.ok()) return converter.status();
  const Result<uint64_t> bytes = (*converter)->SizeBytes();
  if (!bytes.ok()) return bytes.status();
  log::Info("converting the store's files", {{"folder", set}, {"bytes", *bytes}});
  if (Status s = (*converter)->Ask({verb::kConvert}).status(); !s.ok()) return s;
  log::Info("the store's files were converted to the current format", {{"folder", set}});
  return OkStatus();
}

}  // namespace cairn::convert
