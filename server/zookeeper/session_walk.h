// Goes through all sessions and their ephemeral nodes for `dump` and `mntr`, in pages of a bounded
// size. Each page may read a later view of the store. Any thread, but one at a time.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "kvstore/engine/engine.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/source.h"

namespace conclave::server::zookeeper {

class SessionWalk {
 public:
  // The lines of `dump` that the walk writes. It counts the nodes in any case.
  enum class Lines : uint8_t { kNone, kSessions, kNodes };

  // A node gets a line only if `caller` may list the children of its parent.
  explicit SessionWalk(Lines lines, kv::tree::Identities caller = {})
      : lines_(lines), caller_(std::move(caller)) {}

  // Reads the next page. Requires !done().
  void ReadPage(const kv::EngineReader& view);
  // Ends the walk, because a page could not be read.
  void Fail() { done_ = failed_ = true; }
  // Returns the lines since the last call.
  std::string TakeText() { return std::exchange(text_, {}); }

  bool done() const { return done_; }
  bool failed() const { return failed_; }
  int64_t nodes() const { return nodes_; }
  int64_t hidden_nodes() const { return hidden_nodes_; }
  // Returns the number of sessions that have nodes.
  int64_t owners() const { return owners_; }

 private:
  void AddNode(int64_t session, const kv::tree::ChildKey& key, kv::tree::Source& source);

  const Lines lines_;
  const kv::tree::Identities caller_;
  // The next page begins with this session, and within it with this node unless that is empty.
  std::string session_key_{kv::tree::kSessionKeys.begin};
  std::string node_key_;
  bool done_ = false;
  bool failed_ = false;
  std::string text_;
  int64_t nodes_ = 0;
  int64_t hidden_nodes_ = 0;
  int64_t owners_ = 0;
  int64_t last_owner_ = 0;
  std::string last_prefix_;  // of the children of the last parent whose ACL was checked
  bool may_list_ = false;    // the result of that check
};

}  // namespace conclave::server::zookeeper
