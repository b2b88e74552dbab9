#include "server/tls/remote_names.h"

#include <algorithm>
#include <cctype>
#include <fstream>
#include <sstream>
#include <utility>

namespace conclave::server {

namespace {

std::string LowerCase(std::string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

}  // namespace

RemoteNames JudgeRemote(const PeerCertificate& certificate, const SocketAddress& remote) {
  if (certificate.ip_addresses.empty() && certificate.dns_names.empty()) return RemoteNames::kFit;
  for (const std::string& ip : certificate.ip_addresses) {
    const absl::StatusOr<SocketAddress> address = SocketAddress::FromIp(ip, remote.port());
    if (address.ok() && *address == remote) return RemoteNames::kFit;
  }
  return certificate.dns_names.empty() ? RemoteNames::kDoNotFit : RemoteNames::kAskNames;
}

bool NameFits(const std::string& pattern, std::string name) {
  if (name.ends_with('.')) name.pop_back();
  const std::string wanted = LowerCase(pattern);
  name = LowerCase(name);
  if (!wanted.starts_with("*.")) return wanted == name;
  return name.size() >= wanted.size() && name.ends_with(wanted.substr(1));
}

bool NamesLeadTo(const std::vector<std::string>& dns_names, const SocketAddress& remote) {
  const SocketAddress wanted = remote.WithPort(0);
  for (const std::string& name : dns_names) {
    if (name.starts_with('*')) continue;
    const absl::StatusOr<std::vector<SocketAddress>> found =
        Resolve({.tls = false, .host = name, .port = 0, .unix_path = {}});
    if (found.ok() && std::find(found->begin(), found->end(), wanted) != found->end()) return true;
  }
  // A reverse lookup returns only the first name of the first matching line of the hosts file.
  std::ifstream hosts("/etc/hosts");
  std::vector<std::string> names = NamesInHostsFile(hosts, remote);
  if (std::string name = NameOf(remote); !name.empty()) names.push_back(std::move(name));
  return std::find_first_of(dns_names.begin(), dns_names.end(), names.begin(), names.end(),
                            NameFits) != dns_names.end();
}

std::vector<std::string> NamesInHostsFile(std::istream& hosts, const SocketAddress& address) {
  std::vector<std::string> names;
  for (std::string line; std::getline(hosts, line);) {
    std::istringstream words(line.substr(0, line.find('#')));
    std::string word;
    if (!(words >> word)) continue;
    const absl::StatusOr<SocketAddress> listed = SocketAddress::FromIp(word, address.port());
    if (!listed.ok() || *listed != address) continue;
    while (words >> word) names.push_back(word);
  }
  return names;
}

}  // namespace conclave::server
