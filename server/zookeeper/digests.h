// The hash functions that ZooKeeper's protocol needs. Each returns raw bytes.
// Any thread may call them.
#pragma once

#include <string>
#include <string_view>

namespace conclave::server::zookeeper {

std::string Md5(std::string_view bytes);
std::string Sha1(std::string_view bytes);
std::string Sha256(std::string_view bytes);

// Compares two secrets in a time that does not depend on their content.
bool SameSecret(std::string_view a, std::string_view b);

}  // namespace conclave::server::zookeeper
