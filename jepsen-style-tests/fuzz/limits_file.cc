// The file of --rate-limits-file, which a member reads again while it serves.
#include <string>
#include <vector>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "server/limits/limit_rules.h"
#include "server/limits/rate_limits.h"

namespace conclave::fuzz::limits_file {
namespace {

void Run(std::string_view input) {
  const absl::StatusOr<server::LimitRules> rules = server::ParseLimits(input);
  CHECK(rules.ok() || absl::IsInvalidArgument(rules.status()));
  if (!rules.ok()) return;
  server::RateLimits limits;
  limits.SetRules(*rules);
  const server::CallSource source{
      .user = "a", .certificate = "a", .address = "127.0.0.1", .method = "/etcdserverpb.KV/Put"};
  Instant now;
  for (int call = 0; call < 16; ++call) {
    Duration wait{};
    if (limits.Take(source, 1, now, &wait).ok()) continue;
    // A refusal says when to try again, and the call passes then.
    now += wait;
    CHECK(limits.Take(source, 1, now).ok());
  }
}

std::vector<std::string> Seeds() {
  return {
      "limits:\r\n"
      "  - per: user  # a comment\r\n"
      "    methods: [KV/Put, Lease]\r\n"
      "    requests: [2/s, 5/10min]\r\n"
      "    bytes: 1MiB/s\r\n"
      "  - {per: address, address: 127.0.0.0/8, requests: 9/h}\r\n",
      R"({"limits": [{"user": "a", "certificate": "a", "address": "::1/64", "bytes": "1kB/s"}]})"};
}

const AddTarget added({.name = "limits_file", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::limits_file
