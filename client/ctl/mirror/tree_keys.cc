#include "client/ctl/mirror/tree_keys.h"

#include <set>

#include "client/ctl/terminal_text.h"

namespace conclave::ctl {

bool HasTree(const Client& store, const std::string& name, const std::function<void()>& check) {
  wire::RangeRequest request;
  request.set_key(kTreeMarkerKey);
  Patience patience(name, check);
  while (true) {
    const auto answer = patience.Call<wire::RangeResponse>(store, "KV/Range", request);
    if (absl::IsPermissionDenied(answer.status())) return false;
    if (answer.ok()) {
      return answer->kvs_size() == 1 && IsTreeMarker(kTreeMarkerKey, answer->kvs(0).value());
    }
    patience.Wait(answer.status());
  }
}

absl::Status RemoveSessions(const Client& store, Patience& patience,
                            std::vector<std::int64_t>& leases) {
  constexpr std::int64_t kSessionsAtOnce = 10'000;
  wire::RangeRequest request;
  request.set_key("zk.session/");
  request.set_range_end("zk.session0");
  request.set_limit(kSessionsAtOnce);
  std::set<std::int64_t> sessions;
  while (true) {
    const auto page = patience.Call<wire::RangeResponse>(store, "KV/Range", request);
    if (!page.ok()) return page.status();
    for (const wire::KeyValue& pair : page->kvs()) sessions.insert(pair.lease());
    if (!page->more()) break;
    request.set_key(page->kvs().rbegin()->key() + '\0');
  }
  std::erase_if(leases, [&sessions](std::int64_t id) { return sessions.contains(id); });
  return absl::OkStatus();
}

void WarnOfTree(std::string_view name) {
  PrintError(
      "Warning: {} has a ZooKeeper tree, so keys that begin with \"zk.\" or \"zk/\" are left out; "
      "only `snapshot save` and `snapshot restore` copy a tree\n",
      name);
}

}  // namespace conclave::ctl
