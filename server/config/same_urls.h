// Whether two lists of URLs lead to the same places, as etcd asks it of --initial-cluster and of
// the member list: "http://[0:0::1]:2380" is "http://[::1]:2380", and a name is any of its
// addresses. Used at start-up by validate.cc and server/membership/startup/joining.cc, on a thread
// that may block.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace conclave::server {

// The addresses of host names, each asked for once.
class HostNames {
 public:
  // The IP addresses of a host name; none if it has none. May block.
  using Ask = std::function<std::vector<std::string>(const std::string& name)>;

  HostNames();  // asks the system's name service
  explicit HostNames(Ask ask) : ask_(std::move(ask)) {}

  const std::vector<std::string>& AddressesOf(const std::string& name);

  // For the end of an error about URLs that did not match: " (the name service has no address for
  // m1.example.org)", or nothing if all names had one.
  std::string Unresolved() const;

 private:
  Ask ask_;
  std::map<std::string, std::vector<std::string>> known_;
};

// In whatever order. `names` is only asked if the texts alone do not decide. Texts that are no URLs
// are compared as they are.
bool SameUrls(const std::vector<std::string>& a, const std::vector<std::string>& b,
              HostNames& names);

// Returns the name of an IP address, or an empty string. May block.
using NameOfAddress = std::function<std::string(const std::string& address)>;

// Returns `urls`, followed by the same places under their IP addresses, and under each name of such
// an address that leads back to it. Blocks. The second form asks the system's name service.
std::vector<std::string> WithOtherSpellings(std::vector<std::string> urls, HostNames names,
                                            const NameOfAddress& name_of);
std::vector<std::string> WithOtherSpellings(std::vector<std::string> urls);

}  // namespace conclave::server
