// What the server keeps of a gRPC request's headers: the method, whether it is gRPC at all, the
// timeout, and the few metadata that services read (etcd-v3-wire.md section 1.1; and our own,
// kvstore/request_identity.h). All others pass by uncopied. On the call's lane.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/time.h"
#include "server/http2/field_rules.h"
#include "server/rpc/dispatch.h"

namespace conclave::server {

inline constexpr int kHttpStatusOk = 200;
// Of a request that is not gRPC's.
inline constexpr int kHttpStatusUnsupported = 415;

class RequestHeaders {
 public:
  // `methods` resolves the path; it must outlive this.
  explicit RequestHeaders(const DispatchTable* methods) : methods_(methods) {}

  // Takes note of one header; both views are valid during the call only. Of a name that comes twice
  // the first value counts.
  void Add(std::string_view name, std::string_view value);
  // Headers of so many bytes were not even looked at.
  void CountUnread(size_t bytes) { list_bytes_ += bytes; }
  void SetVerdict(const FieldVerdict& verdict) { verdict_ = verdict; }

  // Whether all of them together are a request's, or its trailers.
  const FieldVerdict& verdict() const { return verdict_; }
  // nullptr if the path was unknown or missing.
  const Method* method() const { return method_; }
  // How long the client waits; nullopt if it did not say.
  std::optional<Duration> timeout() const { return timeout_; }
  // One of the metadata kept, by its lower-case name.
  std::optional<std::string_view> Metadata(std::string_view name) const;
  // Size as RFC 9113 section 6.5.2 counts it: names, values and 32 bytes for each.
  size_t list_bytes() const { return list_bytes_; }
  // Returns the memory held for the headers that are kept.
  size_t held_bytes() const { return text_.capacity() + http_fields_.capacity(); }

  // Returns true if the request is for an HTTP route: it has neither gRPC's content type nor the
  // path of a method.
  bool is_plain_http() const { return !is_grpc_ && method_ == nullptr; }
  // Returns the Origin of a call that a script made on the origin that it calls. Returns nullopt
  // for a program, and for a page that the browser reports to be of another origin.
  std::optional<std::string_view> SameOriginPage() const {
    return is_cross_origin_ ? std::nullopt : Get(kOrigin);
  }
  // Returns a plain HTTP request as an HTTP/1.1 request without a body.
  std::string AsHttp1Head() const;

  // Why the call cannot be served, with the HTTP status that says so to clients that are not gRPC's
  // (200 for those that are).
  struct Refusal {
    int http_status = kHttpStatusOk;
    absl::Status status;
  };
  // nullopt if the call can be served. Codes and texts are grpc-go's.
  std::optional<Refusal> Check() const;

 private:
  struct Slot {
    bool present = false;
    uint32_t offset = 0;  // into text_
    uint32_t size = 0;
  };
  // Headers kept as text: metadata, and what an error message needs.
  enum Kept : size_t {
    kToken,
    kAuthorization,
    kHasLeader,
    kClientApiVersion,
    kGatewayAccept,
    kRequestId,
    kOrigin,
    kPath,         // only an unknown one
    kContentType,  // only one that is not gRPC's
    kVerb,         // only if it is not POST
    kEncoding,     // only if it is not identity
    kBadTimeout,
    kKeptCount,
  };

  void KeepHttpField(std::string_view name, std::string_view value);
  void Keep(Kept which, std::string_view value);
  std::optional<std::string_view> Get(Kept which) const;

  const DispatchTable* methods_;
  const Method* method_ = nullptr;
  std::optional<Duration> timeout_;
  bool is_grpc_ = false;
  bool is_post_ = false;
  bool is_cross_origin_ = false;
  size_t list_bytes_ = 0;
  FieldVerdict verdict_;
  std::array<Slot, kKeptCount> slots_;
  std::string text_;
  std::string http_fields_;  // HTTP/1.1 header lines, kept while is_plain_http
  bool has_host_ = false;
};

}  // namespace conclave::server
