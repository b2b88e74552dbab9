// The cluster that make-mirror writes its copies to. Writes wait until they have passed, however
// long the cluster is away. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/ctl/mirror/batched_writer.h"
#include "client/proto/rpc.pb.h"
#include "conclave/client.h"

namespace conclave::ctl {

class Destination : public BatchedWriter {
 public:
  // `limit`: so many operations a transaction; 0: any number.
  Destination(Client client, std::size_t limit)
      : BatchedWriter(limit), client_(std::move(client)) {}

  // Asks once, without patience. Returns the cluster's id.
  std::uint64_t Connect();

  // The next keys of the range, without values; `more` says whether there are others.
  wire::RangeResponse Keys(const std::string& from, const std::string& end) const;

  const Client& client() const { return client_; }

 private:
  void Commit(const std::vector<Write>& writes) override;

  const Client client_;
  std::int64_t revision_ = 0;  // the newest that was seen
};

}  // namespace conclave::ctl
