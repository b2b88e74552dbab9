// Uses all of client/client.h as of release 52b0e14. Do not adapt it to later changes.
//
//   program HOST:PORT
#include <chrono>
#include <memory>
#include <string>

#include "client/client.h"
#include "client/watch_stream.h"
#include "jepsen-style-tests/e2e/compat/released/expect.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/rpc.grpc.pb.h"

namespace {

using conclave::client::Client;
using conclave::client::WatchStream;
using released::Must;

void UseKeys(Client& client) {
  const etcdserverpb::PutResponse put = Must(client.Put("old/a", "1"));
  Must(client.Put("old/b", "2", 0));
  EXPECT(Must(client.Get("old/a")).kvs(0).value() == "1");
  const conclave::client::GetOptions options{conclave::client::PrefixEnd("old/"),
                                             put.header().revision(), 5, true, false};
  EXPECT(options.range_end == "old0" && options.revision > 0 && options.limit == 5 &&
         options.serializable && !options.keys_only);
  EXPECT(Must(client.Get("old/", options)).count() == 1);

  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("old/c");
  EXPECT(Must(client.Txn(txn)).succeeded());
  EXPECT(Must(client.Delete("old/c")).deleted() == 1);
  EXPECT(Must(client.Delete("old/", "old0")).deleted() == 2);
  EXPECT(Must(client.Status()).leader() != 0);
}

void UseLeasesAndWatches(Client& client) {
  etcdserverpb::WatchCreateRequest request;
  request.set_key("old/leased");
  const std::unique_ptr<WatchStream> watch = Must(client.Watch(request));
  const auto lease = Must(client.LeaseGrant(600)).id();
  EXPECT(Must(client.LeaseKeepAlive(lease)).ttl() == 600);
  Must(client.Put("old/leased", "1", lease));
  const mvccpb::KeyValue seen = Must(watch->Next()).events(0).kv();
  EXPECT(seen.lease() == lease && seen.mod_revision() > watch->created_revision());
  watch->Cancel();
  EXPECT(absl::IsCancelled(watch->Next().status()));
  Must(client.LeaseRevoke(lease));
}

}  // namespace

// Compiled and linked, but not called.
void UseStubs(const std::shared_ptr<grpc::ChannelInterface>& channel) {
  Must(WatchStream::Open(*etcdserverpb::Watch::NewStub(channel), {}));
  EXPECT(v3lockpb::LockRequest().name() == v3electionpb::CampaignRequest().name());
}

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const conclave::client::ClientOptions options{{argv[1]}, std::chrono::seconds(60), true};
  EXPECT(options.endpoints.size() == 1 && options.call_timeout.count() > 0 && options.retry_writes);
  const std::unique_ptr<Client> client = Must(Client::Connect(options));
  UseKeys(*client);
  UseLeasesAndWatches(*client);
  EXPECT(absl::IsNotFound(conclave::client::FromGrpc({grpc::StatusCode::NOT_FOUND, "none"})));
}
