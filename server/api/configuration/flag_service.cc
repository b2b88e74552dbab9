#include "server/api/configuration/flag_service.h"

#include <openssl/sha.h>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "client/documents/flags/ofrep.h"
#include "client/documents/store/reading.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "kvstore/proto/flag_evaluation.pb.h"
#include "server/api/configuration/configuration_backend.h"
#include "server/api/configuration/flag_cache.h"
#include "server/api/configuration/stale_read.h"
#include "server/auth/work_queue.h"

namespace conclave::server {

struct FlagService::State {
  // An application server evaluates for many users at once, from one address.
  State(Executor* lane, Executor* background)
      : evaluations({.waiting_of_address_max = 256, .waiting_max = 1024}, lane, background) {}

  FlagCache cache;
  WorkQueue evaluations;  // runs one at a time, as CachedFlags requires
};

namespace {

using conclavepb::FlagsEvaluateRequest;
using conclavepb::FlagsEvaluateResponse;

constexpr size_t kRequestBytesMax = 64 << 10;
constexpr int kLayersMax = 32;

FlagsEvaluateResponse ResponseOf(std::uint32_t http_status, const nlohmann::json& body) {
  FlagsEvaluateResponse response;
  response.set_http_status(http_status);
  response.set_body(
      body.dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace));
  return response;
}

// The protocol has no status 404 for a bulk evaluation.
FlagsEvaluateResponse Failure(const FlagsEvaluateRequest& request, const std::string& code,
                              std::string_view details) {
  nlohmann::json body = {{"errorCode", code}, {"errorDetails", std::string(details)}};
  if (request.has_flag()) body["key"] = request.flag();
  return ResponseOf(code == "FLAG_NOT_FOUND" && request.has_flag() ? 404 : 400, body);
}

FlagsEvaluateResponse BrokenDocument(const FlagsEvaluateRequest& request, const absl::Status& why) {
  return Failure(
      request, "PARSE_ERROR",
      fmt::format("cannot evaluate the configuration {}: {}", request.name(), MessageOf(why)));
}

// A hash of the results covers the document, the context and the time, and all members agree on it.
std::string EtagOf(const std::string& body) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const unsigned char*>(body.data()), body.size(), hash.data());
  return fmt::format("\"{:02x}\"", fmt::join(hash.begin(), hash.begin() + 16, ""));
}

// OpenFeature's SDKs show a result's metadata to the application, but not the response's headers.
nlohmann::json MarkedIfStale(nlohmann::json result, std::int64_t stale_revision) {
  constexpr char kMark[] = "conclaveStaleRevision";
  if (stale_revision == 0) return result;
  result["metadata"][kMark] = stale_revision;
  if (result.contains("flags")) {
    for (nlohmann::json& flag : result["flags"]) flag["metadata"][kMark] = stale_revision;
  }
  return result;
}

// On the background executor.
FlagsEvaluateResponse EvaluateFlags(const FlagsEvaluateRequest& request, CachedFlags& cached,
                                    std::int64_t unix_seconds, std::int64_t stale_revision) {
  const absl::StatusOr<EvaluationContext> context = flags::ContextOfRequest(request.body());
  if (!context.ok()) return Failure(request, "INVALID_CONTEXT", MessageOf(context.status()));
  const absl::StatusOr<flags::FlagSet>& set = cached.Get();
  if (!set.ok()) return BrokenDocument(request, set.status());
  if (!request.has_flag()) {
    FlagsEvaluateResponse response = ResponseOf(
        200, MarkedIfStale(flags::EvaluateAll(*set, *context, unix_seconds), stale_revision));
    response.set_etag(EtagOf(response.body()));
    return response;
  }
  const nlohmann::json result = flags::EvaluateOne(*set, request.flag(), *context, unix_seconds);
  if (!result.contains("errorCode")) return ResponseOf(200, MarkedIfStale(result, stale_revision));
  return Failure(request, result.value("errorCode", ""), result.value("errorDetails", ""));
}

void QueueEvaluation(FlagService::State& state, const CallRef& call, FlagsEvaluateRequest request,
                     AvailableReading read, std::int64_t unix_seconds) {
  const std::int64_t stale_revision = read.stale ? read.reading.revision : 0;
  const auto reply = [call, stale_revision](FlagsEvaluateResponse response) {
    response.set_stale_revision(stale_revision);
    call->Reply(response);
  };
  const std::vector<std::string> layers(request.layers().begin(), request.layers().end());
  absl::StatusOr<std::shared_ptr<CachedFlags>> cached =
      state.cache.Find(std::move(read.reading), layers);
  if (absl::IsNotFound(cached.status())) {
    return reply(Failure(request, "FLAG_NOT_FOUND", MessageOf(cached.status())));
  }
  if (absl::IsInvalidArgument(cached.status())) {
    return reply(BrokenDocument(request, cached.status()));
  }
  if (!cached.ok()) return call->Finish(cached.status());
  const auto response = std::make_shared<FlagsEvaluateResponse>();
  state.evaluations.Run(
      call->peer().address,
      [response, unix_seconds, stale_revision, cached = *std::move(cached),
       asked = std::make_unique<FlagsEvaluateRequest>(std::move(request))] {
        *response = EvaluateFlags(*asked, *cached, unix_seconds, stale_revision);
      },
      [call, response, reply](const absl::Status& status) {
        if (!status.ok()) return call->Finish(status);
        reply(std::move(*response));
      },
      [call] { return call->open(); });
}

Co<absl::StatusOr<AvailableReading>> ReadCurrent(config::Backend& backend, std::string name,
                                                 std::vector<std::string> layers) {
  Co<absl::StatusOr<config::Reading>> read =
      config::Read(backend, std::move(name), std::move(layers));
  absl::StatusOr<config::Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  co_return AvailableReading{.reading = *std::move(reading)};
}

Co<void> ReadAndEvaluate(ApiContext context, config::Backend& backend, FlagService::State* state,
                         CallRef call, FlagsEvaluateRequest request) {
  std::vector<std::string> layers(request.layers().begin(), request.layers().end());
  Co<absl::StatusOr<AvailableReading>> read =
      request.allow_stale()
          ? ReadEvenIfStale(context, call, backend, request.name(), std::move(layers))
          : ReadCurrent(backend, request.name(), std::move(layers));
  absl::StatusOr<AvailableReading> reading = co_await read;
  if (reading.ok()) {
    QueueEvaluation(*state, call, std::move(request), *std::move(reading),
                    backend.WallMilliseconds() / 1000);
  } else {
    call->Finish(reading.status());
  }
}

absl::Status CheckNames(const FlagsEvaluateRequest& request) {
  if (request.layers_size() > kLayersMax) {
    return absl::InvalidArgumentError(fmt::format("the request names {} layers; the limit is {}",
                                                  request.layers_size(), kLayersMax));
  }
  if (request.name().empty() || request.name().find('@') != std::string::npos) {
    return absl::InvalidArgumentError(
        "the configuration needs a name without '@'; name layers in the header Conclave-Layers");
  }
  return absl::OkStatus();
}

}  // namespace

FlagService::FlagService(Executor* lane, Executor* background)
    : state_(std::make_unique<State>(lane, background)) {}

FlagService::~FlagService() = default;

void FlagService::AddTo(DispatchTable& table, const ApiContext& context) {
  const auto handle = [state = state_.get()](const ApiContext& api, const CallRef& call,
                                             FlagsEvaluateRequest& request,
                                             std::string_view bytes) {
    if (const absl::Status status = CheckNames(request); !status.ok()) return call->Finish(status);
    if (bytes.size() > kRequestBytesMax) {
      return call->Reply(Failure(request, "INVALID_CONTEXT",
                                 fmt::format("the request has {} bytes; the limit is {}",
                                             bytes.size(), kRequestBytesMax)));
    }
    RunWithConfigBackend(
        api, call,
        [api, state, call, asked = std::move(request)](config::Backend& backend) mutable {
          return ReadAndEvaluate(api, backend, state, call, std::move(asked));
        });
  };
  AddUnary<FlagsEvaluateRequest>(table, "/conclavepb.Flags/Evaluate", context, handle);
}

}  // namespace conclave::server
