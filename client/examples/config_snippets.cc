// Runs the code of docs/guides/configuration.md. .ci/tidy checks that each C++ block of the page
// equals a snippet between `// [name]` and `// [end]`.
#include <conclave/config.h>
#include <conclave/config_store.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>

namespace {

void Expect(const absl::Status& status, const char* what) {
  std::cout << what << ": " << status << "\n";
  if (!status.ok()) std::exit(1);
}

// [type]
struct Limits {
  int per_second = 100;
  std::string mode = "plain";
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Limits, per_second, mode)
// [end]

absl::Status Publish(const conclave::Client& client) {
  // [publish]
  conclave::ConfigStore store(client);
  auto versions =
      store.Publish({{"checkout", R"({"per_second": 20})"}}, {.author = "ada", .reason = "sale"})
          .Wait();
  // [end]
  return versions.status();
}

absl::Status Open(const conclave::Client& client, const std::string& cache) {
  // [open]
  auto limits = conclave::Config<Limits>::Open(
      client, "checkout",
      {.layers = {"eu", "host7"}, .cache_dir = cache, .validate = [](const Limits& value) {
         return value.per_second > 0 ? absl::OkStatus()
                                     : absl::InvalidArgumentError("per_second must be above 0");
       }});
  if (!limits.ok()) return limits.status();
  std::shared_ptr<const Limits> now = limits->Get();  // for one request; never null, never waits
  std::cout << now->per_second << " a second, in mode " << now->mode << "\n";
  // [end]
  // [change]
  limits->OnChange([](const Limits& before, const Limits& after) {
    std::cout << before.per_second << " became " << after.per_second << "\n";
  });
  // [end]
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const auto client = conclave::Client(argv[1]).WithTimeout(std::chrono::seconds(60));
  Expect(Publish(client), "publish");
  Expect(Open(client, argv[2]), "open");
  return 0;
}
