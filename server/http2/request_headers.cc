#include "server/http2/request_headers.h"

#include <utility>

#include "fmt/format.h"
#include "kvstore/request_identity.h"
#include "server/http2/grpc_text.h"

namespace conclave::server {

void RequestHeaders::Add(std::string_view name, std::string_view value) {
  constexpr size_t kOverhead = 32;
  list_bytes_ += name.size() + value.size() + kOverhead;
  if (is_plain_http()) {
    KeepHttpField(name, value);
  } else if (!http_fields_.empty()) {
    std::string().swap(http_fields_);  // a gRPC call does not need them
  }
  if (name == ":path") {
    method_ = methods_->Find(value);
    if (method_ == nullptr) Keep(kPath, value);
  } else if (name == ":method") {
    is_post_ = value == "POST";
    if (!is_post_) Keep(kVerb, value);
  } else if (name == "content-type") {
    is_grpc_ = IsGrpcContentType(value);
    if (!is_grpc_) Keep(kContentType, value);
  } else if (name == "grpc-timeout") {
    timeout_ = ParseGrpcTimeout(value);
    if (!timeout_) Keep(kBadTimeout, value);
  } else if (name == "grpc-encoding") {
    if (!value.empty() && value != "identity") Keep(kEncoding, value);
  } else if (name == "token") {
    Keep(kToken, value);
  } else if (name == "authorization") {
    Keep(kAuthorization, value);
  } else if (name == "hasleader") {
    Keep(kHasLeader, value);
  } else if (name == "client-api-version") {
    Keep(kClientApiVersion, value);
  } else if (name == "grpcgateway-accept") {
    Keep(kGatewayAccept, value);
  } else if (name == kv::kRequestIdMetadata) {
    Keep(kRequestId, value);
  } else if (name == "origin") {
    Keep(kOrigin, value);
  } else if (name == "sec-fetch-site") {
    is_cross_origin_ = value == "cross-site" || value == "same-site";
  }
}

std::optional<std::string_view> RequestHeaders::Metadata(std::string_view name) const {
  if (name == "token") return Get(kToken);
  if (name == "authorization") return Get(kAuthorization);
  if (name == "hasleader") return Get(kHasLeader);
  if (name == "client-api-version") return Get(kClientApiVersion);
  if (name == "grpcgateway-accept") return Get(kGatewayAccept);
  if (name == kv::kRequestIdMetadata) return Get(kRequestId);
  return std::nullopt;
}

std::optional<RequestHeaders::Refusal> RequestHeaders::Check() const {
  if (!is_grpc_) {
    return Refusal{
        .http_status = kHttpStatusUnsupported,
        .status = absl::InvalidArgumentError(fmt::format("invalid gRPC request content-type \"{}\"",
                                                         Get(kContentType).value_or("")))};
  }
  if (!is_post_) {
    return Refusal{
        .http_status = 405,
        .status = absl::InternalError(fmt::format("received a {} request, where gRPC needs POST",
                                                  Get(kVerb).value_or("nameless")))};
  }
  if (method_ == nullptr) return Refusal{.status = methods_->Unknown(Get(kPath).value_or(""))};
  if (Get(kBadTimeout)) {
    return Refusal{.http_status = 400,
                   .status = absl::InternalError(
                       fmt::format("malformed grpc-timeout: \"{}\"", *Get(kBadTimeout)))};
  }
  if (Get(kEncoding)) {
    return Refusal{
        .status = absl::UnimplementedError(fmt::format(
            "grpc: Decompressor is not installed for grpc-encoding \"{}\"", *Get(kEncoding)))};
  }
  return std::nullopt;
}

void RequestHeaders::KeepHttpField(std::string_view name, std::string_view value) {
  if (name == ":authority" || name == "host") {
    // FieldRules checks that the two agree.
    if (std::exchange(has_host_, true)) return;
    name = "host";
  } else if (name.starts_with(':') || name == "content-length") {
    return;
  }
  http_fields_.append(name).append(": ").append(value).append("\r\n");
}

std::string RequestHeaders::AsHttp1Head() const {
  return fmt::format("{} {} HTTP/1.1\r\n{}\r\n", Get(kVerb).value_or("POST"),
                     Get(kPath).value_or(""), http_fields_);
}

void RequestHeaders::Keep(Kept which, std::string_view value) {
  Slot& slot = slots_[which];
  if (slot.present) return;
  slot = {.present = true,
          .offset = static_cast<uint32_t>(text_.size()),
          .size = static_cast<uint32_t>(value.size())};
  text_.append(value);
}

std::optional<std::string_view> RequestHeaders::Get(Kept which) const {
  const Slot& slot = slots_[which];
  if (!slot.present) return std::nullopt;
  return std::string_view(text_).substr(slot.offset, slot.size);
}

}  // namespace conclave::server
