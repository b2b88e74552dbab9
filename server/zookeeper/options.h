// The settings of the service for ZooKeeper's clients.
// Plain values and callbacks, copied when a member is opened.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/time.h"
#include "server/kerberos/acceptor.h"

namespace conclave::server::zookeeper {

// When a client must have a certificate or pass SASL.
enum class RequireAuth : uint8_t { kWhileEtcdAuthIsEnabled, kAlways, kNever };

struct Options {
  // This member serves ZooKeeper's clients, and so enables the tree. Any leader maintains it.
  bool listening = false;
  Duration session_timeout_min = Seconds(2);
  Duration session_timeout_max = Seconds(60);
  Duration reap_interval = Seconds(60);
  // The history that is kept while the tree is enabled. 0: the operator has chosen a retention.
  Duration history_kept = Seconds(300);
  size_t frame_bytes_max = (1 << 20) - 1;
  size_t watch_bytes_max = 256 << 20;  // of all connections
  bool specific_error_codes = false;   // see error_codes.h

  RequireAuth require_auth = RequireAuth::kWhileEtcdAuthIsEnabled;
  std::string super_digest = {};                                    // "user:hash"
  std::string super_user = {};                                      // a SASL name or a subject
  std::map<std::string, std::string, std::less<>> sasl_users = {};  // passwords by name
  std::shared_ptr<kerberos::Acceptor> kerberos = {};                // may be null

  // Returns so many unpredictable bytes. Required if `listening`.
  std::function<std::string(size_t)> random_bytes = {};
  std::function<void(std::string_view)> log = [](std::string_view) {};
  std::function<void(std::string_view)> warn = [](std::string_view) {};
};

}  // namespace conclave::server::zookeeper
