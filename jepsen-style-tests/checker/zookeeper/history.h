// The history of ZooKeeper clients: every frame that each connection sent and received, decoded.
// Plain values, so a history can be saved and checked later.
//
// Rules of the recorder: all paths are `root` or below it, no other client writes there, and `root`
// is a child of "/" that does not exist at first. The data of every create and setData is unique,
// and a multi ends with one of those two. ACLs are open to all.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/verdict.h"
#include "kvstore/tree/protocol.h"

namespace conclave::checker::zk {

using kv::tree::Error;
using kv::tree::EventType;
using kv::tree::Op;

inline constexpr int32_t kNotificationXid = -1;
inline constexpr int32_t kPingXid = -2;
// The zxid of a notification that setWatches sends for a missed event.
inline constexpr int64_t kMissedZxid = -1;

// The flags of a create.
enum CreateMode : int32_t {
  kPersistent,
  kEphemeral,
  kSequential,
  kEphemeralSequential,
  kContainer,
  kTtl,
  kTtlSequential,
};

// In the order of the lists of a setWatches2.
enum WatchKind : int32_t {
  kDataWatch,
  kExistWatch,  // a data watch on a node that does not exist
  kChildWatch,
  kPersistentWatch,
  kRecursiveWatch,
};

// A whole request, a part of a multi, or one watch of a setWatches.
struct Operation {
  Op op = Op::kPing;
  std::string path = {};
  std::string data = {};
  // A CreateMode, the WatchKind in a setWatches, or the protocol's number in another watch request.
  int32_t mode = 0;
  int32_t version = kv::tree::kAnyVersion;
  bool watch = false;
};

struct Request {
  Op op = Op::kPing;
  std::vector<Operation> parts = {};  // exactly one, except in a multi, multiRead or setWatches
  int32_t xid = 0;
  int64_t sent_ns = 0;
};

// The times of day are left out, because no model can predict them.
struct Stat {
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t pzxid = 0;
  int32_t version = 0;
  int32_t cversion = 0;
  int32_t aversion = 0;
  int64_t owner = 0;
  int32_t data_length = 0;
  int32_t children = 0;

  bool operator==(const Stat&) const = default;
};

struct Result {
  Error error = Error::kOk;
  std::string text = {};                // the created path, or the data
  std::vector<std::string> names = {};  // children or ephemerals, sorted
  int32_t count = 0;                    // descendants
  std::optional<Stat> stat = {};

  bool operator==(const Result&) const = default;
};

// A reply or a notification.
struct Frame {
  int32_t xid = 0;
  int64_t zxid = 0;
  int64_t received_ns = 0;
  bool malformed = false;
  std::vector<Result> results = {};       // of a reply: one, or one for each part of a multi
  EventType event = EventType::kCreated;  // these two are of a notification
  std::string path = {};
};

struct Connection {
  uint64_t process = 0;    // the client
  int64_t opened_ns = 0;   // when the handshake was sent
  int64_t seen_zxid = 0;   // as sent in the handshake and in setWatches
  bool resumes = false;    // the handshake named a session
  int64_t session = 0;     // 0 if a new one was requested and not granted
  int32_t timeout_ms = 0;  // as granted; 0 unless the handshake succeeded
  int64_t expired_ns = 0;  // when the handshake reported an expired session; 0 if it did not
  std::vector<Request> requests = {};
  std::vector<Frame> frames = {};
};

struct History {
  std::string root;
  std::vector<Connection> connections;  // in the order in which they were opened
};

// A request with its reply. Points into the connection.
struct Exchange {
  const Connection* connection = nullptr;
  const Request* request = nullptr;
  const Frame* reply = nullptr;  // null if none was received
};

// Returns a request of one operation.
Request RequestOf(Operation operation);
// Returns true if the request may change nodes. closeSession does not count.
bool IsWrite(const Request& request);
// Returns true if no result is an error.
bool Succeeded(const std::vector<Result>& results);
// Returns the path without its last name.
std::string ParentOf(const std::string& path);
// Pairs the requests of a connection with its replies, in the order of the replies. Only a ping may
// overtake other requests, as it does while they wait for memory.
std::vector<Exchange> ExchangesOf(const Connection& connection);

// Each returns one line for an explanation.
std::string ToString(const Request& request);
std::string ToString(const std::vector<Result>& results);
std::string ToString(EventType event, const std::string& path, int64_t zxid);
std::string ToString(const Exchange& exchange);
// Returns the exchange in the form that a report lists.
ProvingOperation ProofOf(const Exchange& exchange);

}  // namespace conclave::checker::zk
