// Services that read configurations in a simulated cluster, and an operator who changes them. Tests
// only, on their one thread.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/memory_file_system.h"
#include "conclave/config.h"
#include "conclave/config_store.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {

using nlohmann::json;
using JsonConfig = conclave::Config<json>;

inline constexpr char kCheckout[] = "checkout";

class ConfigTest : public RecipeTest {
 protected:
  using RecipeTest::RecipeTest;
  using Options = conclave::ConfigOptions<json>;

  // Config::Open waits for a thread, which the simulator does not have.
  static Future<internal::ConfigHandle> Opening(const conclave::Client& client,
                                                const std::string& instance, Options options = {}) {
    options.instance = instance;
    return internal::ConfigHandle::Open(client,
                                        JsonConfig::RequestOf(kCheckout, std::move(options)));
  }
  JsonConfig Open(const std::string& instance, Options options = {}) {
    auto handle = Await(Opening(client(instance), instance, std::move(options)));
    EXPECT_TRUE(handle.ok()) << handle.status();
    return JsonConfig(*std::move(handle));
  }

  ConfigStore store() { return ConfigStore(client("operator")); }
  // The new version; 0 after an error.
  int64_t Publish(std::map<std::string, std::optional<std::string>> texts,
                  ConfigChange change = {.author = "ada", .reason = "test"}) {
    const auto versions = Await(store().Publish(std::move(texts), std::move(change)));
    EXPECT_TRUE(versions.ok()) << versions.status();
    return versions.ok() ? versions->begin()->second : 0;
  }
  void PutByHand(const std::string& key, const std::string& text) {
    EXPECT_TRUE(Await(client("somebody").Put(key, text)).ok());
  }
  bool Reaches(const JsonConfig& config, const json& value, Duration most = Seconds(5)) {
    return RunUntil([&] { return *config.Get() == value; }, most);
  }
  std::string StateOf(const std::string& instance) {
    const auto instances = Await(store().Instances(kCheckout));
    EXPECT_TRUE(instances.ok()) << instances.status();
    for (const ConfigInstance& each : *instances) {
      if (each.name == instance) return each.state;
    }
    return "gone";
  }
};

}  // namespace conclave::sim
