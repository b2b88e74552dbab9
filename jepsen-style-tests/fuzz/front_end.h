// A client port with a few methods and routes, to which an input is what one client says. Tests
// only; one thread, over a real socket.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/net/test_loop.h"
#include "server/http2/server.h"
#include "server/rpc/dispatch.h"

namespace conclave::fuzz {

class FrontEnd {
 public:
  static constexpr const char* kEcho = "/a.B/Echo";      // unary
  static constexpr const char* kStream = "/a.B/Stream";  // answers with some messages
  // Answers each message; stops reading for a moment after an empty one.
  static constexpr const char* kChat = "/a.B/Chat";

  FrontEnd();

  // What a client hears that says `bytes`, in pieces of `step` (0: at once), ends its output and
  // reads on. No connection is left afterwards (CHECK).
  std::string Hear(std::string_view bytes, size_t step);

 private:
  server::ServerContext Context();
  // Runs the server until it waits for the client, and adds to `heard` what it says.
  void Serve(int client, std::string* heard);

  server::TestLoop loop_;
  server::DispatchTable methods_;
  server::Http2Server server_;
};

}  // namespace conclave::fuzz
