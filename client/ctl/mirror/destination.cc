#include "client/ctl/mirror/destination.h"

#include <algorithm>
#include <utility>

#include "client/ctl/mirror/patience.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

constexpr std::int64_t kKeysAtOnce = 1000;

}  // namespace

std::uint64_t Destination::Connect() {
  const auto answer =
      Patience("the destination")
          .Call<wire::StatusResponse>(client_, "Maintenance/Status", wire::StatusRequest());
  if (!answer.ok()) throw Failure(kError, Tool::TextOf(answer.status()));
  revision_ = answer->header().revision();
  return answer->header().cluster_id();
}

// An attempt whose answer was lost may still be carried out, after later ones. So each has the
// condition that its keys have not changed since this process last heard from the store.
void Destination::Commit(const std::vector<Write>& writes) {
  Patience patience("the destination");
  bool guarded = true;
  while (true) {
    wire::TxnRequest request;
    for (const Write& write : writes) {
      *request.add_success() = write.operation;
      if (!guarded) continue;
      wire::Compare& compare = *request.add_compare();
      compare.set_key(write.key);
      compare.set_target(wire::Compare::MOD);
      compare.set_result(wire::Compare::LESS);
      compare.set_mod_revision(revision_ + 1);
    }
    const auto answer = patience.Call<wire::TxnResponse>(client_, "KV/Txn", request);
    if (answer.ok()) {
      revision_ = std::max(revision_, answer->header().revision());
      if (answer->succeeded()) return;
    } else if (IsTooLarge(answer.status()) && writes.size() > 1) {
      const auto middle = writes.begin() + static_cast<std::ptrdiff_t>(writes.size() / 2);
      Commit({writes.begin(), middle});
      Commit({middle, writes.end()});
      return;
    } else if (IsTooLarge(answer.status()) && std::exchange(guarded, false)) {
      // One value as large as can be: without the condition there is room for it.
    } else {
      patience.Wait(answer.status());
    }
  }
}

wire::RangeResponse Destination::Keys(const std::string& from, const std::string& end) const {
  wire::RangeRequest request;
  request.set_key(from);
  request.set_range_end(end);
  request.set_keys_only(true);
  request.set_limit(kKeysAtOnce);
  Patience patience("the destination");
  while (true) {
    auto answer = patience.Call<wire::RangeResponse>(client_, "KV/Range", request);
    if (answer.ok()) return *std::move(answer);
    patience.Wait(answer.status());
  }
}

}  // namespace conclave::ctl
