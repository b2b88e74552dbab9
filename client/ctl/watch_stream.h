// The call of one watch, which can be asked how far it is while it goes on. One thread reads; any
// may ask. Give it up before the client.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/proto/rpc.pb.h"
#include "conclave/client.h"

namespace conclave::ctl {

class WatchStream {
 public:
  WatchStream(const Client& client, const wire::WatchCreateRequest& request);
  ~WatchStream();
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;

  // Returns the next serialized response, or nothing at the end of the stream. Discards a token
  // that the server rejects, so that the next stream authenticates again.
  Result<std::optional<std::string>> Next();
  // Returns true if the last result of Next was the rejection of a token that can be replaced.
  bool TokenWasRejected() const;
  // A response without events will come once there is nothing left to tell up to its revision.
  void AskProgress();

 private:
  struct Opened;

  const Client client_;
  std::shared_ptr<Opened> opened_;
};

}  // namespace conclave::ctl
