// A client of the workload `permissions` that acts as one user after the other, and the identity
// that the checker is given for its operations. One thread.
#pragma once

#include <memory>
#include <string>

#include "jepsen-style-tests/checker/permission_rules.h"
#include "jepsen-style-tests/workload/session.h"
#include "jepsen-style-tests/workload/watch_stream.h"

namespace conclave::sim {

struct Person {
  Session* session = nullptr;
  checker::Identity identity = {};
  bool has_to_sign_in = true;
  std::unique_ptr<WatchStream> stream = {};

  void ActAsNobody() {
    session->ActAs({.token = {}, .certificate = {}});
    identity = {};
  }
  void ActByCertificate(const std::string& user) {
    session->ActAs({.token = {}, .certificate = user});
    identity = {.user = user};
  }
};

}  // namespace conclave::sim
