// Whether who connects does so from where its certificate says (etcd-v3-security.md section 12). A
// certificate that a member lost is then of use only to who also has its address. Pure, but for
// what says otherwise; any thread.
#pragma once

#include <istream>
#include <string>
#include <vector>

#include "base/net/address.h"
#include "base/net/byte_stream.h"

namespace conclave::server {

enum class RemoteNames { kFit, kDoNotFit, kAskNames };

// By what the certificate has alone: kAskNames if only its DNS names can tell.
RemoteNames JudgeRemote(const PeerCertificate& certificate, const SocketAddress& remote);

// Whether one of the names leads to the address, or the address to one of them, which may begin
// with a wildcard. Asks the name service: BLOCKS.
bool NamesLeadTo(const std::vector<std::string>& dns_names, const SocketAddress& remote);

// Returns all names and aliases of the address in a text in the format of /etc/hosts.
std::vector<std::string> NamesInHostsFile(std::istream& hosts, const SocketAddress& address);

// Whether `name` is meant by one in a certificate, "*.example.org" or a plain one.
bool NameFits(const std::string& pattern, std::string name);

}  // namespace conclave::server
