#include "client/ctl/mirror/same_cluster.h"

#include <chrono>
#include <cstdint>
#include <limits>
#include <random>
#include <string>

#include "client/ctl/mirror/patience.h"

namespace conclave::ctl {

bool IsSameCluster(const Client& source, const Client& destination,
                   const std::function<void()>& check) {
  const auto failure = [](const std::string& store, const absl::Status& status) {
    return Failure(kError, "cannot check that the source and the destination differ: " + store +
                               ": " + Tool::TextOf(status));
  };
  std::random_device random;
  wire::LeaseGrantRequest grant;
  grant.set_id(std::uniform_int_distribution<std::int64_t>(
      1, std::numeric_limits<std::int64_t>::max())(random));
  grant.set_ttl(
      60 +
      std::chrono::ceil<std::chrono::seconds>(source.timeout() + destination.timeout()).count());
  const auto granted = Patience("the destination", check)
                           .Call<wire::LeaseGrantResponse>(destination, "Lease/LeaseGrant", grant);
  if (!granted.ok()) throw failure("the destination", granted.status());

  // A revocation goes through the log, so unlike a lookup it cannot miss the grant on a lagging
  // member. It also works on a source that is out of space.
  wire::LeaseRevokeRequest request;
  request.set_id(grant.id());
  const auto revoke = [&](const Client& client, const std::string& store) {
    return Patience(store, check)
        .Call<wire::LeaseRevokeResponse>(client, "Lease/LeaseRevoke", request)
        .status();
  };
  const absl::Status at_source = revoke(source, "the source");
  if (at_source.ok()) return true;
  const absl::Status at_destination = revoke(destination, "the destination");
  if (!absl::IsNotFound(at_source)) throw failure("the source", at_source);
  // The source revoked it, but the response was lost and the retry found no lease.
  if (absl::IsNotFound(at_destination)) return true;
  if (!at_destination.ok()) throw failure("the destination", at_destination);
  return false;
}

}  // namespace conclave::ctl
