#include "jepsen-style-tests/tools/links/exchange.h"

#include <utility>

#include "jepsen-style-tests/tools/links/etcd_calls.h"
#include "kvstore/tree/jute.h"
#include "server/gateway/gateway.h"
#include "server/gateway/json_messages.h"

namespace conclave::links {

namespace {

constexpr size_t kGrpcPrefixBytes = 5;
constexpr size_t kPathBytesMax = 256;

}  // namespace

Exchange::~Exchange() { *buffered_ -= request_.message.size() + response_.message.size(); }

void Exchange::OnHeader(Sender sender, std::string_view name, std::string_view value) {
  if (name == "content-encoding" && value != "identity") {
    method_.clear();
  } else if (sender == Sender::kMember) {
    if (name == ":status") has_failed_ = value != "200";
  } else if (name == ":path") {
    gateway_ = server::FindGatewayMethod(value.substr(0, value.find('?')));
    method_ = gateway_ != nullptr ? gateway_->path : value.substr(0, kPathBytesMax);
  } else if (name == "content-type") {
    is_grpc_ = value.starts_with("application/grpc") && !value.starts_with("application/grpc-web");
  } else if (name == "upgrade" && value != "h2c") {
    method_.clear();
  }
}

void Exchange::OnBody(Sender sender, std::string_view bytes, CallEvents* events) {
  Body& body = BodyOf(sender);
  while (!bytes.empty() && !method_.empty() && (is_grpc_ || gateway_ != nullptr)) {
    if (!(gateway_ != nullptr ? TakeJson(&bytes, &body) : TakeGrpc(&bytes, &body))) return;
    if (sender == Sender::kClient) {
      OnRequest(Decode(sender), events);
    } else {
      OnResponse(events);
    }
    *buffered_ -= std::exchange(body, {}).message.size();
  }
}

void Exchange::OnEnd(Sender sender, CallEvents* events) {
  if (method_.empty()) return;
  if (sender == Sender::kMember) {
    // These requests have failed.
    for (Call& call : std::exchange(unanswered_, {})) events->push_back({std::move(call)});
  } else if (gateway_ != nullptr && !has_request_ && request_.depth == 0) {
    OnRequest("", events);  // the gateway accepts an empty body
  }
}

bool Exchange::AwaitsUnaryAnswer() const {
  return !method_.empty() && !unanswered_.empty() && !HasResponseStream(method_);
}

bool Exchange::TakeGrpc(std::string_view* bytes, Body* body) {
  if (body->prefix.size() < kGrpcPrefixBytes) {
    if (!FillTo(kGrpcPrefixBytes, bytes, &body->prefix)) return false;
    kv::tree::JuteReader prefix(body->prefix);
    body->is_unreadable = prefix.Bool();
    body->left = static_cast<uint32_t>(prefix.Int());
  }
  const std::string_view part = bytes->substr(0, body->left);
  Keep(part, body);
  bytes->remove_prefix(part.size());
  body->left -= part.size();
  return body->left == 0;
}

bool Exchange::TakeJson(std::string_view* bytes, Body* body) {
  if (body->depth == 0) bytes->remove_prefix(std::min(bytes->find('{'), bytes->size()));
  size_t size = 0;
  bool is_complete = false;
  while (size < bytes->size() && !is_complete) {
    const char byte = (*bytes)[size++];
    if (std::exchange(body->after_backslash, false)) continue;
    if (byte == '"') {
      body->in_string = !body->in_string;
    } else if (body->in_string) {
      body->after_backslash = byte == '\\';
    } else if (byte == '{') {
      ++body->depth;
    } else if (byte == '}') {
      is_complete = --body->depth == 0;
    }
  }
  Keep(bytes->substr(0, size), body);
  bytes->remove_prefix(size);
  return is_complete;
}

void Exchange::Keep(std::string_view bytes, Body* body) {
  if (*buffered_ + bytes.size() > kMessageBytesMax) body->is_unreadable = true;
  if (body->is_unreadable) return;
  body->message.append(bytes);
  *buffered_ += bytes.size();
}

std::optional<std::string> Exchange::Decode(Sender sender) {
  const Body& body = BodyOf(sender);
  if (body.is_unreadable) return std::nullopt;
  if (gateway_ == nullptr) return body.message;
  const std::string& type =
      sender == Sender::kClient ? gateway_->request_type : gateway_->response_type;
  if (type.empty()) return "";
  std::string_view json = body.message;
  if (sender == Sender::kMember && HasResponseStream(method_)) {
    // A stream wraps each message: {"result":{...}}.
    json.remove_prefix(std::min(json.find('{', 1), json.size()));
    json = json.substr(0, server::SizeOfJsonObject(json));
  }
  absl::StatusOr<std::string> message = server::MessageFromJson(type, json);
  return message.ok() ? std::optional(*std::move(message)) : std::nullopt;
}

void Exchange::OnRequest(const std::optional<std::string>& message, CallEvents* events) {
  // The gateway ignores all but the first object of a unary call.
  if (std::exchange(has_request_, true) && !HasResponseStream(method_)) return;
  // Later answers could not be paired.
  if (!message.has_value() || unanswered_.size() >= kUnansweredMax) return method_.clear();
  if (std::optional<Call> call = CallOfRequest(method_, *message)) {
    events->push_back({unanswered_.emplace_back(*std::move(call))});
  }
}

void Exchange::OnResponse(CallEvents* events) {
  if (unanswered_.empty()) return;
  if (method_ == kWatchMethod && !IsWatchCreated(Decode(Sender::kMember).value_or(""))) return;
  Call call = std::move(unanswered_.front());
  unanswered_.pop_front();
  if (call.writes && !has_failed_) {
    const std::optional<std::string> message = Decode(Sender::kMember);
    if (!message.has_value()) return;
    SetOutcome(method_, *message, &call);
  }
  events->push_back({std::move(call)});
}

}  // namespace conclave::links
