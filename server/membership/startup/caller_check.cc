#include "server/membership/startup/caller_check.h"

#include <utility>
#include <vector>

#include "base/text.h"
#include "fmt/format.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {
namespace {

// Each call occupies a thread while it resolves a name.
constexpr size_t kCallerChecksMax = 64;

struct PendingCheck {
  size_t calls;
  CallerCheck::Done done;
};

// Returns why the replies do not show the process `instance`, or else an empty string.
std::string MismatchIn(const std::vector<JoinTransport::Reply>& replies, uint64_t instance) {
  for (const JoinTransport::Reply& reply : replies) {
    peerpb::JoinResponse response;
    if (reply.response.ok() && response.ParseFromString(*reply.response) &&
        response.process().instance() == instance) {
      return "";
    }
  }
  const absl::Status& status = replies.front().response.status();
  return fmt::format("the caller is not reachable at {}, so it may be a copy of the member: {}",
                     replies.front().address,
                     status.ok() ? "another process responds there" : MessageOf(status));
}

}  // namespace

void CallerCheck::Check(raft::NodeId member, uint64_t instance, const std::set<std::string>& urls,
                        Done done) {
  const auto known = state_->verified.find(member);
  if (known != state_->verified.end() && known->second == instance) return done("");
  if (state_->calls >= kCallerChecksMax) return done("too many callers are being checked");
  state_->calls += urls.size();
  peerpb::JoinRequest probe;
  probe.set_locate(true);
  const auto check = std::make_shared<PendingCheck>(PendingCheck{urls.size(), std::move(done)});
  for (const std::string& url : urls) {
    transport_->Ask(url, probe.SerializeAsString(),
                    [state = state_, check, member, instance](const auto& replies) {
                      --state->calls;
                      --check->calls;
                      std::string reason = MismatchIn(replies, instance);
                      if (reason.empty()) state->verified[member] = instance;
                      if (check->done && (reason.empty() || check->calls == 0)) {
                        std::exchange(check->done, nullptr)(std::move(reason));
                      }
                    });
  }
}

}  // namespace conclave::server
