// Asks all members of a cluster how they are, each by itself, so that one that does not answer
// keeps nobody waiting. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/ctl/tool.h"
#include "client/ctl/top/cluster_view.h"

namespace conclave::ctl {

class Members {
 public:
  // A member that takes longer than `timeout` for a call counts as not answering.
  explicit Members(Tool& tool, std::chrono::milliseconds timeout = std::chrono::seconds(1));

  // Those of the cluster's list, or the endpoints of the command line while nobody can tell it.
  // Returns early once `interrupted` says so; it is asked often.
  std::vector<MemberSample> Look(const std::function<bool()>& interrupted);
  // Asks the members that have answered again, all at once, so that their log indexes compare.
  std::vector<MemberSample> Refresh();

  // Returns the last sample of each endpoint of the command line.
  std::vector<MemberSample> NamedSamples() const;
  // Returns true once a member has sent the member list.
  bool has_list() const { return !list_.empty(); }
  // Returns the client through which a sample with a status was taken.
  const Client& ClientOf(const MemberSample& sample) const {
    return probes_.at(sample.endpoint).client;
  }

 private:
  // An endpoint, with the answer that is awaited and the last one.
  struct Probe {
    Client client;
    std::string address;
    std::future<MemberSample> asked = {};
    MemberSample last = {};
  };

  struct Listing {
    std::uint64_t cluster_id = 0;
    std::vector<wire::Member> members = {};  // empty if the call failed
    std::optional<std::vector<std::uint64_t>> replicas = {};
  };

  void Add(const std::string& endpoint);
  Client AnyClient() const;
  void AskForList();
  void Start(Probe& probe) const;
  // For what has been asked, but not for long.
  void Wait(const std::function<bool()>& interrupted);
  void UpdateList();
  // Returns true if voters have answered, but none of the cluster that has sent the list.
  bool IsListOfOtherCluster() const;
  const MemberSample* LastOf(std::uint64_t id) const;
  std::vector<MemberSample> Samples();

  Tool& tool_;
  const std::chrono::milliseconds timeout_;
  const TlsOptions tls_;
  std::map<std::string, Probe> probes_;  // by endpoint, as it was written
  std::vector<std::string> named_;       // of the command line, in order
  std::future<Listing> list_asked_;
  std::vector<wire::Member> list_;
  std::uint64_t list_cluster_id_ = 0;
  std::vector<std::uint64_t> replicas_;
};

}  // namespace conclave::ctl
