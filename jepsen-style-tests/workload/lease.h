// Leases: granted for some seconds, with keys put on them and taken by others, kept alive for a
// while, and then revoked or left to run out. When each may and must end is for the lease rules to
// say. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/workload/workload.h"

namespace conclave::sim {

class Lease : public Workload {
 public:
  static constexpr uint64_t kTtlMaxS = 10;

  Lease(Site* site, History* history, Random random)
      : Workload("lease", site, history, random), prefix_(FullKey("lease/")) {}

  void Start() override;
  bool Enough() const override;
  // The simulator checks the leases of all workloads together.
  std::vector<checker::Report> Check() override { return {}; }
  checker::Evidence& CollectEvidence() override;

 protected:
  const std::string& prefix() const { return prefix_; }
  std::string Key(uint64_t number) const { return prefix_ + std::to_string(number); }

 private:
  Co<void> Client(Session& session);
  Co<void> LetLeasesExpire(Session& session);
  Co<void> Use(Session& session, int64_t lease);
  Co<void> Finish(Session& session, int64_t lease, int64_t ttl_s);
  Co<void> KeepAliveEverywhere(Session& session, int64_t lease);
  Co<void> Operate(Session& session, int64_t lease);
  etcdserverpb::TxnRequest PutTwo(Session& session, int64_t lease) const;
  std::string AnyKey(Session& session) const;

  const std::string prefix_;
  uint64_t ok_grants_ = 0;
};

}  // namespace conclave::sim
