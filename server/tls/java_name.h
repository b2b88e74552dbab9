// Writes an X.509 name as Java's X500Principal.getName() does, which is the form in ZooKeeper's
// ACLs. RFC 2253 allows several forms, and OpenSSL uses another. Any thread.
#pragma once

#include <openssl/x509.h>

#include <string>

namespace conclave::server {

// Returns, for example, "1.2.840.113549.1.9.1=#1603614062,CN=app,STREET=Main,OU=env\=prod".
std::string JavaNameOf(const X509_NAME* name);

}  // namespace conclave::server
