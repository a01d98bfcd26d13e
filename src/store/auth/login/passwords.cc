#include "src/store/auth/login/passwords.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <array>
#include <utility>

#include "src/env/worker.h"
#include "src/store/auth/login/bcrypt_cost.h"

namespace cairn::auth {
namespace {

constexpr int kRestFactor = 3;

// The most time that a hash needs on a core of its own. If it took longer, it has waited for other
// programs. Resting for that time too would make right passwords time out on a busy machine.
env::Duration MostWorkOf(std::string_view setting) {
  const int cost = std::clamp(BcryptCostOf(setting), kDefaultBcryptCost, kMostBcryptCost);
  return env::milliseconds(100) * (1 << (cost - kDefaultBcryptCost));
}

Status TooMany() {
  return {StatusCode::kUnavailable, Reason::kOther, "too many logins, try again later"};
}

Status Wrong() {
  return {StatusCode::kInvalidArgument, Reason::kAuthFailed, "the user or the password is wrong"};
}

void AppendNumber(uint64_t number, std::string* to) {
  to->append(reinterpret_cast<const char*>(&number), sizeof number);
}

}  // namespace

Passwords::Passwords(env::Executor& executor, const PasswordOptions& options)
    : executor_(executor), options_(options) {
  executor_.FillSecret(key_);
}

void Passwords::Check(const Caller& user, std::string_view hash, std::string_view password,
                      Checked done) {
  password = password.substr(0, kMostPasswordBytes);
  const Digest code = CodeOf(user, password);
  if (IsRemembered(user, code)) return done(OkStatus());
  Job* const job = Enqueue(user.name, password, hash);
  if (job == nullptr) return done(TooMany());
  job->done.emplace_back([this, user, code, expected = std::string(hash),
                          done = std::move(done)](const std::string& made) mutable {
    if (made.empty() || !SameSecret(made, expected)) {
      wrong_ = true;
      return done(Wrong());
    }
    Remember(user, code);
    done(OkStatus());
  });
  RunNext();
}

void Passwords::Hash(std::string_view password, Hashed done) {
  if (Status s = CheckNewPassword(password); !s.ok()) return done(s);
  std::array<char, kSaltBytes> salt;
  executor_.FillSecret(salt);
  Job* const job = Enqueue("", password, NewBcryptSetting(options_.bcrypt_cost, salt));
  if (job == nullptr) return done(TooMany());
  job->done.emplace_back([done = std::move(done)](const std::string& made) mutable { done(made); });
  RunNext();
}

Passwords::Job* Passwords::Enqueue(std::string_view user, std::string_view password,
                                   std::string_view setting) {
  const auto same = [&](const JobPtr& job) {
    return job->setting == setting && SameSecret(job->password, password);
  };
  if (running_ != nullptr && same(running_)) return running_.get();
  auto line = lines_.find(user);
  if (line != lines_.end()) {
    for (const JobPtr& job : line->second) {
      if (same(job)) return job.get();
    }
    if (line->second.size() >= options_.most_waiting_per_user) return nullptr;
  }
  if (waiting_ >= options_.most_waiting) return nullptr;
  if (line == lines_.end()) line = lines_.try_emplace(std::string(user)).first;
  ++waiting_;
  const JobPtr& job = line->second.emplace_back(std::make_shared<Job>());
  job->password = password;
  job->setting = setting;
  return job.get();
}

// Starts the next hash unless one is running. Only one is ever given to the worker, because it would
// finish them in order of arrival.
void Passwords::RunNext() {
  if (running_ != nullptr || lines_.empty() || executor_.Now() < rests_until_) return;
  auto line = lines_.upper_bound(served_);
  if (line == lines_.end()) line = lines_.begin();
  served_ = line->first;
  running_ = std::move(line->second.front());
  line->second.pop_front();
  if (line->second.empty()) lines_.erase(line);
  --waiting_;
  if (worker_ == nullptr) worker_ = executor_.NewWorker("passwords", env::Priority::kOrdinary);
  running_->began = executor_.NowExact();
  env::OnWorker(
      *worker_, [job = running_] { return Bcrypt(job->password, job->setting); },
      [this](const std::string& hash) { OnHashed(hash); });
}

void Passwords::OnHashed(const std::string& hash) {
  const JobPtr job = std::exchange(running_, nullptr);
  ++hashes_;
  wrong_ = false;
  Finish(*job, hash);
  if (wrong_) {
    const env::Time now = executor_.NowExact();
    rests_until_ = now + kRestFactor * std::min(now - job->began, MostWorkOf(job->setting));
    rest_.At(rests_until_, [this] { RunNext(); });
  }
  RunNext();
}

void Passwords::Finish(Job& job, const std::string& hash) {
  OPENSSL_cleanse(job.password.data(), job.password.size());
  for (auto& done : job.done) done(hash);
}

Digest Passwords::CodeOf(const Caller& user, std::string_view password) const {
  std::string text;
  text.reserve(2 * sizeof(uint64_t) + user.name.size() + password.size());
  AppendNumber(user.since, &text);
  AppendNumber(user.name.size(), &text);
  text += user.name;
  text += password;
  const Digest code = HmacSha256(View(key_), text);
  OPENSSL_cleanse(text.data(), text.size());
  return code;
}

bool Passwords::IsRemembered(const Caller& user, const Digest& code) {
  const auto found = remembered_.find(user.name);
  if (found == remembered_.end()) return false;
  Remembered& last = found->second;
  const env::Time now = executor_.Now();
  if (last.since != user.since || now >= last.until) {
    remembered_.erase(found);
    return false;
  }
  if (!SameSecret(View(last.code), View(code))) return false;
  last.until = now + options_.remembered_for;
  return true;
}

void Passwords::Remember(const Caller& user, const Digest& code) {
  // Costs each user one more hash.
  if (remembered_.size() >= options_.most_remembered) remembered_.clear();
  remembered_.insert_or_assign(
      user.name, Remembered{user.since, code, executor_.Now() + options_.remembered_for});
}

}  // namespace cairn::auth
