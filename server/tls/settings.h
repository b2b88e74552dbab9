// What the flags say about TLS on one kind of connection: clients', the pages for monitoring, or
// other members'. Filled by server/security.cc from the configuration. Plain values, any lane.
#pragma once

#include <memory>
#include <string>
#include <vector>

namespace conclave::server {

class MemberCertificate;

struct TlsSettings {
  // "" or "peer-": before the names of the flags, in what people read.
  std::string flags_prefix;

  // Files in PEM; the list may be in DER. Empty: not given. The second pair is shown to whoever is
  // dialled, in place of the first.
  std::string cert_file;
  std::string key_file;
  std::string client_cert_file;
  std::string client_key_file;
  std::string trusted_ca_file;  // empty: the system's authorities
  std::string crl_file;
  // With --certs-dir, this replaces all files but the revocation list.
  std::shared_ptr<MemberCertificate> member_certificate;
  bool trusts_member_ca = false;  // otherwise that folder's client CA

  // Who connects must show a certificate of a trusted authority.
  bool wants_client_certificate = false;
  // Accepts clients without a certificate, but still verifies one that is presented.
  bool client_certificate_optional = false;
  // Who is dialled must. False for members that sign their own certificates.
  bool verifies_servers = true;
  // The certificate must also name the dialled host.
  bool checks_server_name = true;
  // Who connects must do so from an address that its certificate names (remote_names.h).
  bool checks_remote_address = false;
  // One of them must be in the other end's certificate; empty: any.
  std::vector<std::string> allowed_common_names;
  std::vector<std::string> allowed_hostnames;

  std::string min_version = "TLS1.2";
  std::string max_version;                 // empty: the newest
  std::vector<std::string> cipher_suites;  // of TLS 1.2, by their IANA names; empty: ECDHE only

  // Protocols that are agreed on if the other end offers them, best first (ALPN).
  std::vector<std::string> protocols;
};

}  // namespace conclave::server
