#include "client/core/compound_calls.h"

#include <fmt/format.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/after.h"
#include "client/core/key_calls.h"
#include "client/core/runtime.h"
#include "client/core/wire.h"
#include "conclave/client.h"

namespace conclave {
namespace core {

Co<absl::StatusOr<wire::RangeResponse>> ReadAtLeast(Core& core, wire::RangeRequest request,
                                                    int64_t min_revision, Duration timeout) {
  if (min_revision < 0) co_return absl::InvalidArgumentError("the minimum revision is negative");
  if (request.revision() > 0) {
    co_return absl::InvalidArgumentError("a read cannot have both a revision and a minimum one");
  }
  const Instant deadline = After(core.lane().Now(), timeout);
  request.set_serializable(true);
  Co<absl::StatusOr<wire::RangeResponse>> local = ReadRange(core, request, timeout);
  absl::StatusOr<wire::RangeResponse> response = co_await local;
  if (!response.ok() || response->header().revision() >= min_revision) co_return response;

  request.set_serializable(false);
  Co<absl::StatusOr<wire::RangeResponse>> confirmed =
      ReadRange(core, std::move(request), deadline - core.lane().Now());
  response = co_await confirmed;
  if (!response.ok() || response->header().revision() >= min_revision) co_return response;
  co_return absl::OutOfRangeError(
      fmt::format("cannot read at revision {} or later: the cluster is at revision {}",
                  min_revision, response->header().revision()));
}

namespace {

Co<absl::StatusOr<Listing>> ListKeysAtLeast(Core& core, Keys keys, int64_t min_revision,
                                            ListOptions options, Duration timeout) {
  if (absl::Status status = CheckKeys(keys); !status.ok()) co_return status;
  Co<absl::StatusOr<wire::RangeResponse>> read =
      ReadAtLeast(core, RangeOf(keys, options), min_revision, timeout);
  absl::StatusOr<wire::RangeResponse> response = co_await read;
  if (!response.ok()) co_return response.status();
  co_return ListingOf(*std::move(response));
}

Co<absl::StatusOr<std::optional<KeyValue>>> GetKeyAtLeast(Core& core, std::string key,
                                                          int64_t min_revision, Duration timeout) {
  Co<absl::StatusOr<wire::RangeResponse>> read =
      ReadAtLeast(core, RangeOf(key, ListOptions()), min_revision, timeout);
  absl::StatusOr<wire::RangeResponse> response = co_await read;
  if (!response.ok()) co_return response.status();
  std::optional<KeyValue> pair;
  if (response->kvs_size() > 0) pair = PairOf(std::move(*response->mutable_kvs(0)));
  co_return pair;
}

}  // namespace
}  // namespace core

Future<std::optional<KeyValue>> Client::GetAtLeast(std::string_view key,
                                                   std::int64_t min_revision) const {
  return runtime_->Run<std::optional<KeyValue>>(
      [key = std::string(key), min_revision, timeout = timeout_](core::Core& core) {
        return core::GetKeyAtLeast(core, key, min_revision, timeout);
      });
}

Future<Listing> Client::ListAtLeast(Keys keys, std::int64_t min_revision,
                                    ListOptions options) const {
  return runtime_->Run<Listing>(
      [keys = std::move(keys), min_revision, options, timeout = timeout_](core::Core& core) {
        return core::ListKeysAtLeast(core, keys, min_revision, options, timeout);
      });
}

}  // namespace conclave
