#include <fmt/format.h>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/ctl/command.h"
#include "client/ctl/go_text.h"
#include "client/ctl/member_calls.h"

namespace conclave::ctl {
namespace {

std::uint64_t MemberOf(Tool& tool, const Words& words) {
  const std::vector<std::string> all = words.All();
  if (all.size() != 1)
    throw Failure(kBadArguments, "member ID is not provided",
                  "Name one member by its name or its ID.");
  return ResolveMemberId(tool, all[0]);
}

// Refuses what members could not use, before the store has a say.
void CheckUrl(const std::string& url) {
  const std::size_t separator = url.find("://");
  const std::string scheme = separator == std::string::npos ? "" : url.substr(0, separator);
  if (scheme != "http" && scheme != "https" && scheme != "unix" && scheme != "unixs") {
    throw Failure(kError, "URL scheme must be http, https, unix, or unixs: " + url);
  }
  if (scheme.starts_with("unix")) return;
  const std::string address = url.substr(separator + 3);
  const std::string host = address.substr(0, address.find('/'));
  if (host.rfind(':') == std::string::npos || host.ends_with(']')) {
    throw Failure(kError, "URL address does not have the form \"host:port\": " + url);
  }
  if (host.size() < address.size()) throw Failure(kError, "URL must not contain a path: " + url);
}

std::vector<std::string> UrlsOf(const std::string& text) {
  if (text.empty()) {
    throw Failure(kBadArguments, "member peer urls not provided",
                  "Other members must reach it: --peer-urls=http://HOST:2380");
  }
  std::vector<std::string> urls = absl::StrSplit(text, ',');
  for (std::string& url : urls) {
    absl::StripAsciiWhitespace(&url);
    CheckUrl(url);
  }
  return urls;
}

class MemberAdd : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--peer-urls", urls_, "its peer URLs, separated by commas");
    flags.Switch("--learner", learner_, "add it as a learner, which does not vote");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.empty()) throw Failure(kBadArguments, "member name not provided");
    if (all.size() > 1) throw Failure(kBadArguments, "too many arguments");
    wire::MemberAddRequest request;
    for (std::string& url : UrlsOf(urls_)) request.add_peerurls(std::move(url));
    request.set_islearner(learner_);
    Printer& printer = tool.printer();
    const auto answer = tool.Call<wire::MemberAddResponse>("Cluster/MemberAdd", request);
    printer.MemberAdded(answer);
    if (printer.format() == "simple") PrintSettings(all[0], answer);
    return kDone;
  }

 private:
  // What the new member is to be started with.
  void PrintSettings(const std::string& name, const wire::MemberAddResponse& answer) const {
    std::vector<std::string> cluster;
    for (const wire::Member& member : answer.members()) {
      const std::string& its_name = member.id() == answer.member().id() ? name : member.name();
      for (const std::string& url : member.peerurls()) cluster.push_back(its_name + "=" + url);
    }
    Print(fmt::format(
        "\nETCD_NAME={}\nETCD_INITIAL_CLUSTER={}\n"
        "ETCD_INITIAL_ADVERTISE_PEER_URLS={}\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
        Quoted(name), Quoted(absl::StrJoin(cluster, ",")), Quoted(urls_)));
  }

  std::string urls_;
  bool learner_ = false;
};

// The answers to these are all made like a list of the members.
void ChangeMembers(Tool& tool, std::string_view method, const std::string& what, std::uint64_t id,
                   const auto& request) {
  Printer& printer = tool.printer();
  const auto answer = tool.Call<wire::MemberListResponse>(method, request);
  printer.MembersChanged(
      fmt::format("Member {:16x} {} cluster {:16x}", id, what, answer.header().cluster_id()),
      answer);
}

class MemberRemove : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    wire::MemberRemoveRequest request;
    request.set_id(MemberOf(tool, words));
    ChangeMembers(tool, "Cluster/MemberRemove", "removed from", request.id(), request);
    return kDone;
  }
};

class MemberUpdate : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--peer-urls", urls_, "its new peer URLs, separated by commas");
  }
  int Run(Tool& tool, const Words& words) override {
    wire::MemberUpdateRequest request;
    request.set_id(MemberOf(tool, words));
    for (std::string& url : UrlsOf(urls_)) request.add_peerurls(std::move(url));
    ChangeMembers(tool, "Cluster/MemberUpdate", "updated in", request.id(), request);
    return kDone;
  }

 private:
  std::string urls_;
};

class MemberPromote : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    wire::MemberPromoteRequest request;
    request.set_id(MemberOf(tool, words));
    ChangeMembers(tool, "Cluster/MemberPromote", "promoted in", request.id(), request);
    return kDone;
  }
};

}  // namespace

std::vector<CommandEntry> MemberCommands() {
  return {
      {"member add", "<name>", "Adds a member and prints its startup settings", Make<MemberAdd>},
      {"member remove", "<member>", "Removes a member, given by name or ID", Make<MemberRemove>},
      {"member update", "<member>", "Changes the peer URLs of a member", Make<MemberUpdate>},
      {"member promote", "<member>", "Promotes a learner to a voting member", Make<MemberPromote>}};
}

}  // namespace conclave::ctl
