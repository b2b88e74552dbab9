#include "jepsen-style-tests/tools/bench/load/zookeeper_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/check.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/protocol.h"

namespace conclave::client {
namespace {

namespace tree = kv::tree;

constexpr std::int32_t kSessionTimeoutMs = 30'000;
constexpr std::int32_t kNotificationXid = -1;
constexpr std::int32_t kPingXid = -2;
constexpr std::size_t kLengthBytes = 4;
constexpr std::size_t kPasswordBytes = 16;
constexpr std::size_t kReplyBytesMax = 256 << 20;

absl::Status StatusOf(tree::Error error) {
  if (error == tree::Error::kOk) return absl::OkStatus();
  return {error == tree::Error::kNodeExists ? absl::StatusCode::kAlreadyExists
                                            : absl::StatusCode::kFailedPrecondition,
          fmt::format("{} ({})", tree::NameOf(error), static_cast<std::int32_t>(error))};
}

}  // namespace

void ZooKeeperConnection::Start(ZooKeeperCall* call, std::string_view request) {
  CHECK(!call->open_);
  call->open_ = true;
  if (state() == State::kDown) return refused_.push_back(call);
  // Negative xids are reserved.
  last_xid_ = last_xid_ % std::numeric_limits<std::int32_t>::max() + 1;
  call->xid_ = last_xid_;
  AppendRequest(last_xid_, request);
  calls_.push_back(call);
}

void ZooKeeperConnection::Cancel(ZooKeeperCall* call, const absl::Status& status) {
  if (std::erase(refused_, call) != 0) return End(call, status);
  if (call->open_) Drop(status);
}

void ZooKeeperConnection::AppendRequest(std::int32_t xid, std::string_view request) {
  tree::PutCount(output_, sizeof xid + request.size());
  tree::PutInt(output_, xid);
  output_.append(request);
}

void ZooKeeperConnection::End(ZooKeeperCall* call, const absl::Status& status) {
  call->open_ = false;
  call->OnEnd(status);
}

void ZooKeeperConnection::OnConnecting() {
  std::string fields;
  tree::PutInt(fields, 0);  // protocol version
  tree::PutLong(fields, last_zxid_);
  tree::PutInt(fields, kSessionTimeoutMs);
  tree::PutLong(fields, session_);
  tree::PutString(fields, session_ == 0 ? std::string(kPasswordBytes, '\0') : password_);
  tree::PutBool(fields, false);  // a read-only server is not acceptable
  handshake_.clear();
  tree::PutString(handshake_, fields);
}

void ZooKeeperConnection::Fill(std::string* out, std::size_t) {
  out->swap(established_ ? output_ : handshake_);
  if (!out->empty()) ping_at_ = std::chrono::steady_clock::now() + ping_after_;
}

bool ZooKeeperConnection::Receive(std::string_view bytes) {
  if (!input_.empty()) bytes = input_.append(bytes);
  while (bytes.size() >= kLengthBytes) {
    const std::size_t size = static_cast<std::uint32_t>(tree::JuteReader(bytes).Int());
    if (size > kReplyBytesMax) {
      return Fail(absl::InternalError(endpoint() + " does not speak ZooKeeper's protocol"));
    }
    if (bytes.size() < kLengthBytes + size) break;
    const std::string_view frame = bytes.substr(kLengthBytes, size);
    if (!(established_ ? OnReply(frame) : OnHandshake(frame))) return false;
    bytes.remove_prefix(kLengthBytes + size);
  }
  if (input_.empty()) {
    input_.assign(bytes);
  } else {
    input_.erase(0, input_.size() - bytes.size());
  }
  return true;
}

bool ZooKeeperConnection::OnHandshake(std::string_view frame) {
  tree::JuteReader in(frame);
  in.Int();  // protocol version
  const std::chrono::milliseconds timeout(in.Int());
  const std::int64_t session = in.Long();
  const std::string_view password = in.String();
  if (!in.ok()) return Fail(absl::InternalError("malformed handshake reply from " + endpoint()));
  if (timeout.count() <= 0) {
    session_ = 0;
    return Fail(absl::UnavailableError("the session has expired"));
  }
  session_ = session;
  password_ = password;
  established_ = true;
  ping_after_ = std::max(timeout / 3, std::chrono::milliseconds(1));
  ping_at_ = std::chrono::steady_clock::now() + ping_after_;
  return true;
}

bool ZooKeeperConnection::OnReply(std::string_view frame) {
  tree::JuteReader in(frame);
  const std::int32_t xid = in.Int();
  const std::int64_t zxid = in.Long();
  const auto error = static_cast<tree::Error>(in.Int());
  if (!in.ok()) return Fail(absl::InternalError("malformed reply from " + endpoint()));
  if (xid == kPingXid || xid == kNotificationXid) return true;
  if (calls_.empty() || calls_.front()->xid_ != xid) {
    return Fail(
        absl::InternalError(fmt::format("reply {} from {} is out of order", xid, endpoint())));
  }
  last_zxid_ = std::max(last_zxid_, zxid);
  ZooKeeperCall* const call = calls_.front();
  calls_.pop_front();
  if (error == tree::Error::kOk && !call->discards_messages_) call->OnMessage(in.Rest());
  End(call, StatusOf(error));
  return true;
}

bool ZooKeeperConnection::Fail(absl::Status why) {
  failure_ = std::move(why);
  return false;
}

void ZooKeeperConnection::OnLost(const absl::Status& why) {
  const absl::Status cause = failure_.ok() ? why : std::exchange(failure_, absl::OkStatus());
  established_ = false;
  output_.clear();
  input_.clear();
  for (ZooKeeperCall* call : std::exchange(calls_, {})) End(call, cause);
}

LoadConnection::Instant ZooKeeperConnection::AfterWrites() {
  for (ZooKeeperCall* call : std::exchange(refused_, {})) {
    End(call, absl::UnavailableError("not connected to " + endpoint()));
  }
  if (!refused_.empty()) return Instant::min();
  if (!established_) return Instant::max();
  const Instant now = std::chrono::steady_clock::now();
  if (now < ping_at_) return ping_at_;
  std::string ping;
  tree::PutInt(ping, static_cast<std::int32_t>(tree::Op::kPing));
  AppendRequest(kPingXid, ping);
  ping_at_ = now + ping_after_;
  return now;
}

ZooKeeperLoop::ZooKeeperLoop(const std::vector<std::string>& endpoints, std::size_t connections,
                             const LoadTls& tls) {
  CHECK(!endpoints.empty());
  const std::shared_ptr<ssl_ctx_st> context = MakeLoadTls(tls, /*offers_http2=*/false);
  for (std::size_t i = 0; i < std::max<std::size_t>(connections, 1); ++i) {
    Add(std::make_unique<ZooKeeperConnection>(endpoints[i % endpoints.size()], context));
  }
}

}  // namespace conclave::client
