#include "sim/users.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/check.h"

namespace cairn::sim {

using env::Duration;
using env::milliseconds;
using env::sim::CrashKind;
using env::sim::Process;
using Kind = UserCall::Kind;

namespace {

// The tokens that a user keeps, in addition to the newest one.
constexpr size_t kOldTokens = 3;

UserCall::Outcome OutcomeOf(std::string_view error) {
  const auto says = [&](const char* text) { return error.find(text) != std::string_view::npos; };
  if (says("permission denied") || says("authentication failed")) return UserCall::Outcome::kDenied;
  if (says("invalid auth token")) return UserCall::Outcome::kInvalid;
  if (says("user name is empty")) return UserCall::Outcome::kNobody;
  return UserCall::Outcome::kUnknown;
}

UserCall::Outcome OutcomeOf(const Status& status) {
  return status.ok() ? UserCall::Outcome::kOk : OutcomeOf(status.message());
}

template <class Message>
Message Parse(std::string_view bytes) {
  Message message;
  CHECK(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return message;
}

Duration Below(Random& random, Duration most) {
  return Duration(random.Below(static_cast<uint64_t>(most.count())));
}

// Mostly what one role allows.
void DrawRange(Random& random, UserCall* call) {
  const size_t first = random.Below(Administrator::kRoles);
  call->key = Administrator::Letter(first);
  call->range_end = Administrator::Letter(first + 1);
  if (random.Chance(0.2)) call->range_end = Administrator::Letter(Administrator::kRoles);
  if (random.Chance(0.05)) call->range_end = std::string(1, '\0');
}

}  // namespace

// A user's watch. It leaves its member after a while, and when the member ends it.
class Users::Watcher final : public http::StreamReceiver {
 public:
  Watcher(Users& users, Process& process, size_t member, size_t login, Random random)
      : users_(users), connection_(process, member, users.tokens_.at(login)) {
    UserCall call{
        .kind = Kind::kWatch, .member = member, .user = users.calls_[login].user, .login = login};
    DrawRange(random, &call);
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(call.key);
    create.set_range_end(call.range_end);
    if (random.Chance(0.3)) {
      create.set_start_revision(
          users.highest_revision_ -
          static_cast<int64_t>(random.Below(static_cast<uint64_t>(users.highest_revision_))));
    }
    number_ = users.Record(std::move(call));
    connection_.OpenStream("Watch/Watch", request.SerializeAsString(), this);
  }

  bool over() const { return over_; }
  bool heard() const { return heard_; }
  void ResetProgress() { heard_ = false; }

 private:
  UserCall& call() { return users_.calls_[number_]; }

  void OnMessage(std::string_view message) override {
    if (over_) return;
    const auto response = Parse<etcdserverpb::WatchResponse>(message);
    const UserCall::Outcome why = OutcomeOf(response.cancel_reason());
    if (response.created()) {
      users_.Answer(number_, response.canceled() ? why : UserCall::Outcome::kOk);
    } else if (response.canceled() && why != UserCall::Outcome::kUnknown) {
      call().ended_at = users_.Now();
    }
    over_ = response.canceled();
    for (const mvccpb::Event& event : response.events()) {
      call().events.push_back({users_.Now(), event.kv().value(), event.kv().mod_revision()});
      heard_ = true;
    }
  }
  void OnDone(const Status& status) override {
    if (!over_ && call().outcome == UserCall::Outcome::kUnknown)
      users_.Answer(number_, OutcomeOf(status));
    over_ = true;
  }

  Users& users_;
  Connection connection_;
  size_t number_ = 0;
  bool over_ = false, heard_ = false;
};

class Users::User {
 public:
  User(Users& users, std::string name)
      : users_(users),
        name_(std::move(name)),
        random_(users.world_.random().Fork()),
        host_(users.world_.AddHost(name_)) {}
  User(const User&) = delete;
  User& operator=(const User&) = delete;
  ~User() { host_.Kill(CrashKind::kProcess); }

  void Start() {
    host_.Start([this](Process& process) {
      process_ = &process;
      process.OnDeath([this] {
        watcher_.reset();
        connection_.reset();
      });
      NextAfter(milliseconds(20));
      LookAtWatch();
    });
  }

  bool made_progress() const { return wrote_ && read_ && watcher_ && watcher_->heard(); }
  void ResetProgress() {
    wrote_ = read_ = false;
    if (watcher_ != nullptr) watcher_->ResetProgress();
  }

 private:
  void NextAfter(Duration most) { NextIn(Below(random_, most)); }
  void NextIn(Duration pause) {
    process_->Schedule(process_->Now() + pause, [this] { Next(); });
  }

  void Next() {
    if (users_.stopped_) return;
    if (logins_.empty() || needs_login_ || random_.Chance(0.03)) return LogIn();
    const bool newest = random_.Chance(0.85);
    const size_t login = rested_  ? *std::exchange(rested_, std::nullopt)
                         : newest ? logins_.back()
                                  : logins_[random_.Below(logins_.size())];
    // Sometimes leaves a token alone until it has expired.
    if (users_.options_.token_life < env::seconds(5) && random_.Chance(0.02)) {
      rested_ = login;
      return NextIn(users_.options_.token_life + Below(random_, users_.options_.token_life));
    }
    UserCall call{
        .kind = random_.Chance(0.45) ? Kind::kPut : Kind::kRead, .user = name_, .login = login};
    if (call.kind == Kind::kPut) return Put(std::move(call));
    Read(std::move(call));
  }

  void Put(UserCall call) {
    call.key = DrawKey();
    call.value = "v" + std::to_string(++users_.last_value_);
    etcdserverpb::PutRequest request;
    request.set_key(call.key);
    request.set_value(call.value);
    Call(std::move(call), "KV/Put", request.SerializeAsString(),
         [this](UserCall& answered, std::string_view message) {
           answered.revision = Parse<etcdserverpb::PutResponse>(message).header().revision();
           wrote_ = true;
         });
  }

  void Read(UserCall call) {
    call.serializable = random_.Chance(0.3);
    call.key = DrawKey();
    if (random_.Chance(0.6)) DrawRange(random_, &call);
    etcdserverpb::RangeRequest request;
    request.set_key(call.key);
    request.set_range_end(call.range_end);
    request.set_serializable(call.serializable);
    Call(std::move(call), "KV/Range", request.SerializeAsString(),
         [this](UserCall& answered, std::string_view message) {
           const auto response = Parse<etcdserverpb::RangeResponse>(message);
           answered.revision = response.header().revision();
           answered.found.assign(response.kvs().begin(), response.kvs().end());
           read_ = true;
         });
  }

  // Tries the latest password first, and later also old ones, which should be wrong by now.
  void LogIn() {
    const std::vector<std::string>& all = users_.administrator_.passwords(name_);
    const size_t back = random_.Chance(0.7) ? 0 : random_.Below(std::min<size_t>(all.size(), 4));
    UserCall call{.kind = Kind::kLogin, .user = name_, .password = all[all.size() - 1 - back]};
    etcdserverpb::AuthenticateRequest request;
    request.set_name(name_);
    request.set_password(call.password);
    Call(std::move(call), "Auth/Authenticate", request.SerializeAsString(),
         [this](const UserCall& answered, std::string_view message) {
           const auto number = static_cast<size_t>(&answered - users_.calls_.data());
           users_.tokens_[number] = Parse<etcdserverpb::AuthenticateResponse>(message).token();
           needs_login_ = false;
           logins_.push_back(number);
           if (logins_.size() > 1 + kOldTokens) logins_.erase(logins_.begin());
         });
  }

  template <class Take>
  void Call(UserCall call, const std::string& method, const std::string& message, Take take) {
    const std::string token = call.kind == Kind::kLogin ? "" : users_.tokens_.at(call.login);
    if (connection_ == nullptr || !connection_->Serves(token) || random_.Chance(0.1)) {
      connection_ =
          std::make_unique<Connection>(*process_, random_.Below(users_.options_.members), token);
    }
    call.member = connection_->member();
    const size_t number = users_.Record(std::move(call));
    ++users_.busy_;
    connection_->Call(method, message, users_.options_.request_timeout,
                      [this, number, take](const Status& status, std::string_view answer) {
                        --users_.busy_;
                        users_.Answer(number, OutcomeOf(status));
                        UserCall& answered = users_.calls_[number];
                        if (status.ok()) take(answered, answer);
                        users_.highest_revision_ =
                            std::max(users_.highest_revision_, answered.revision);
                        if (answered.outcome == UserCall::Outcome::kInvalid)
                          OnInvalid(answered.login);
                        NextAfter(users_.options_.think_time_max);
                      });
  }

  // Mostly keeps an invalid token to try it again. It must stay invalid, even if another user gets
  // the same name.
  void OnInvalid(size_t login) {
    needs_login_ |= !logins_.empty() && login == logins_.back();
    if (random_.Chance(0.3)) std::erase(logins_, login);
  }

  void LookAtWatch() {
    process_->Schedule(process_->Now() + Below(random_, milliseconds(200)), [this] {
      const bool leave = watcher_ == nullptr || watcher_->over() || random_.Chance(0.07);
      if (leave && !logins_.empty() && !users_.stopped_) {
        const size_t member = random_.Below(users_.options_.members);
        watcher_.reset();
        watcher_ =
            std::make_unique<Watcher>(users_, *process_, member, logins_.back(), random_.Fork());
      }
      LookAtWatch();
    });
  }

  std::string DrawKey() {
    return Administrator::Letter(random_.Below(Administrator::kRoles)) +
           std::to_string(random_.Below(3));
  }

  Users& users_;
  const std::string name_;
  Random random_;
  env::sim::Host& host_;
  Process* process_ = nullptr;
  std::unique_ptr<Connection> connection_;
  std::unique_ptr<Watcher> watcher_;
  std::vector<size_t> logins_;    // whose tokens it uses; the newest is the last
  bool needs_login_ = false;      // the newest token is not valid any more
  std::optional<size_t> rested_;  // the login whose token was left alone
  bool wrote_ = false, read_ = false;
};

Users::Users(env::sim::World& world, const Administrator& administrator, const RunOptions& options)
    : world_(world), administrator_(administrator), options_(options) {
  for (size_t i = 0; i < options.clients; ++i) {
    users_.push_back(std::make_unique<User>(*this, Administrator::UserName(i)));
  }
}

Users::~Users() = default;

void Users::Start() {
  for (const auto& user : users_) user->Start();
}

bool Users::AllMadeProgress() const {
  return std::ranges::all_of(users_, [](const auto& user) { return user->made_progress(); });
}

void Users::ResetProgress() {
  for (const auto& user : users_) user->ResetProgress();
}

size_t Users::Record(UserCall call) {
  call.asked_at = Now();
  calls_.push_back(std::move(call));
  return calls_.size() - 1;
}

void Users::Answer(size_t number, UserCall::Outcome outcome) {
  calls_[number].answered_at = Now();
  calls_[number].outcome = outcome;
}

}  // namespace cairn::sim
