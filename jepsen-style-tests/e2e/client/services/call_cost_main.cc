// Compares the client process's CPU time for one Get or Put through conclave::Client with that of a
// synchronous grpc++ call on a channel with default settings. One call is in flight at a time.
//
//   conclave-call-cost ENDPOINT [CALLS_PER_ROUND]
//
// It writes the key "call-cost". It exits with 1 if a ratio exceeds 1.5, and with 2 on an error.
#include <grpcpp/grpcpp.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <string>
#include <vector>

#include "conclave/client.h"
#include "fmt/format.h"
#include "kvstore/proto/rpc.grpc.pb.h"

namespace {

constexpr int kRounds = 9;
constexpr int kWarmUpCalls = 100;
constexpr double kMaxRatio = 1.5;
constexpr char kKey[] = "call-cost";

// Makes one call, and returns true if it succeeded.
using Call = std::function<bool()>;
using LibraryCall = std::function<bool(const conclave::Client&)>;

struct Cost {
  double cpu_microseconds = 0;
  double switches = 0;
};

Cost UsedSoFar() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return {.cpu_microseconds = static_cast<double>(std::clock()) * 1e6 / CLOCKS_PER_SEC,
          .switches = static_cast<double>(usage.ru_nvcsw + usage.ru_nivcsw)};
}

Cost Measure(const Call& call, int count) {
  const Cost before = UsedSoFar();
  for (int i = 0; i < count; ++i) {
    if (call()) continue;
    fmt::print(stderr, "a call failed; is a server running at the endpoint?\n");
    std::_Exit(2);
  }
  const Cost after = UsedSoFar();
  return {.cpu_microseconds = (after.cpu_microseconds - before.cpu_microseconds) / count,
          .switches = (after.switches - before.switches) / count};
}

// Prints the round with the median ratio, and returns that ratio. The two kinds of call alternate,
// so that a change in the machine's speed affects both.
double Compare(const char* name, const char* endpoint, const Call& bare, const LibraryCall& library,
               int count) {
  struct Round {
    Cost bare, library;
    double Ratio() const { return library.cpu_microseconds / bare.cpu_microseconds; }
  };
  std::vector<Round> rounds(kRounds);
  for (Round& round : rounds) {
    Measure(bare, kWarmUpCalls);
    round.bare = Measure(bare, count);
    // No client may exist during the bare calls. Its thread would poll their socket too, and add
    // thread switches to them.
    const conclave::Client client(endpoint);
    const Call call = [&] { return library(client); };
    Measure(call, kWarmUpCalls);
    round.library = Measure(call, count);
  }
  std::ranges::sort(rounds, {}, &Round::Ratio);
  const Round& median = rounds[kRounds / 2];
  fmt::print(
      "{}: grpc++ {:.1f} us, {:.1f} switches; library {:.1f} us, {:.1f} switches; "
      "ratio {:.2f} ({:.2f} to {:.2f})\n",
      name, median.bare.cpu_microseconds, median.bare.switches, median.library.cpu_microseconds,
      median.library.switches, median.Ratio(), rounds.front().Ratio(), rounds.back().Ratio());
  return median.Ratio();
}

}  // namespace

int main(int argc, char** argv) {
  const int count = argc == 3 ? std::atoi(argv[2]) : 2000;
  if (argc < 2 || argc > 3 || count < 1) {
    fmt::print(stderr, "usage: conclave-call-cost HOST:PORT [CALLS_PER_ROUND]\n");
    return 2;
  }
  const std::string value(256, 'v');
  const auto stub =
      etcdserverpb::KV::NewStub(grpc::CreateChannel(argv[1], grpc::InsecureChannelCredentials()));
  const Call bare_put = [&] {
    grpc::ClientContext context;
    etcdserverpb::PutRequest request;
    request.set_key(kKey);
    request.set_value(value);
    etcdserverpb::PutResponse response;
    return stub->Put(&context, request, &response).ok();
  };
  const Call bare_get = [&] {
    grpc::ClientContext context;
    etcdserverpb::RangeRequest request;
    request.set_key(kKey);
    etcdserverpb::RangeResponse response;
    return stub->Range(&context, request, &response).ok();
  };
  const double put = Compare(
      "put", argv[1], bare_put,
      [&](const conclave::Client& client) { return client.Put(kKey, value).Wait().ok(); }, count);
  const double get = Compare(
      "get", argv[1], bare_get,
      [&](const conclave::Client& client) { return client.Get(kKey).Wait().ok(); }, count);
  return std::max(put, get) <= kMaxRatio ? 0 : 1;
}
