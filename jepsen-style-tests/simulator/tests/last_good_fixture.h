// The processes of one service, which start one after the other with the same cache. Tests only, on
// their one thread.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {

inline constexpr char kCacheDirectory[] = "cache";
inline constexpr char kCacheFile[] = "cache/checkout.json";

class LastGoodTest : public ConfigTest {
 protected:
  // One process after the other on the same disk.
  struct Process {
    std::unique_ptr<ClientProcess> process;
    std::optional<JsonConfig> config;
  };

  // The error, if it did not open.
  absl::Status Start(Options options = {}) {
    options.cache_dir = kCacheDirectory;
    ++runs_;
    now_.process = std::make_unique<ClientProcess>(&world(), kFirstClient + 100 + runs_,
                                                   Random(runs_), ClockOptions{}, nullptr, &disk_);
    if (!online_) CutOff();
    auto handle = Await(Opening(now_.process->NewClient(), "a", std::move(options)));
    if (!handle.ok()) return handle.status();
    now_.config.emplace(*std::move(handle));
    return absl::OkStatus();
  }
  void Kill() {
    now_.process->Kill();
    now_.config.reset();
    now_.process.reset();
  }
  void EndInOrder() {
    now_.config.reset();
    Run(Seconds(2));
    now_.process.reset();
  }
  // Returns the running process, so that the next one overlaps with it.
  Process Detach() { return std::exchange(now_, {}); }
  void GoOffline() { online_ = false; }
  void GoOnline() {
    online_ = true;
    world().network().HealAll();
  }
  JsonConfig& config() { return *now_.config; }
  MemoryFileSystem& disk() { return disk_; }

 private:
  void CutOff() {
    for (size_t i = 0; i < world().size(); ++i) {
      world().network().Cut(world().member(i).end(), now_.process->end());
      world().network().Cut(now_.process->end(), world().member(i).end());
    }
  }

  MemoryFileSystem disk_;
  bool online_ = true;
  uint64_t runs_ = 0;
  Process now_;
};

}  // namespace conclave::sim
