// The seam between the client and whatever carries its calls: grpc++ (grpc_transport.h), or the
// simulator's network. All functions and all events run on one lane. An event never runs within a
// call of these functions, and may destroy the object that it comes from; after its destruction an
// object tells nothing any more.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace conclave::core {

struct CallStart {
  std::string method;  // "/etcdserverpb.KV/Range"
  std::vector<std::pair<std::string, std::string>> metadata = {};
  std::string message = {};  // serialized; the first one
  bool more = false;         // further messages may follow: a method that takes a stream
  bool unary = false;        // the method has one response, so a transport may use a cheaper path
};

struct CallEnd {
  absl::Status status;
  // The request has certainly not left, nor will.
  bool never_left = false;
};

struct CallEvents {
  // One answer. The next one comes only after TransportCall::ReadNext.
  std::function<void(std::string message)> message;
  // The last event.
  std::function<void(const CallEnd& end)> end;
};

// A call that is under way. Destroying it gives it up.
class TransportCall {
 public:
  virtual ~TransportCall() = default;
  // Only of a call with CallStart::more.
  virtual void Send(std::string message) = 0;
  virtual void ReadNext() = 0;
};

// A connection to one endpoint. It goes only after all of its calls.
class Connection {
 public:
  virtual ~Connection() = default;
  // Once it is up, and as long as it is not lost.
  virtual std::unique_ptr<TransportCall> Begin(CallStart start, CallEvents events) = 0;
};

class Transport {
 public:
  // OK once the connection is up. An error: it could not be made, or is lost; the last event. What
  // lasts, such as a file that cannot be read, is InvalidArgument or FailedPrecondition.
  using Told = std::function<void(const absl::Status& state)>;

  virtual ~Transport() = default;
  virtual std::unique_ptr<Connection> Connect(const std::string& endpoint, Told told) = 0;
  // Returns the number of addresses that the endpoint's name had when it was last resolved, at
  // least 1. Each Connect to such an endpoint prefers another address than the one before.
  virtual size_t CountAddresses(const std::string& /*endpoint*/) const { return 1; }
  // Returns true while the clients of this process have so many new connections under way that
  // another one would only delay them.
  virtual bool IsBusy() const { return false; }
};

}  // namespace conclave::core
