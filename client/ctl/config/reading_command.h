// The base of `config render`, `watch` and `reader`, which follow a configuration with the
// library's reader. Prepare, Apply and CheckHealth run on the callback thread, one at a time.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/config/consumer.h"
#include "client/ctl/command.h"
#include "client/ctl/elect/health_check.h"
#include "client/ctl/guard/signals.h"
#include "client/documents/texts.h"
#include "conclave/config.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// Rewords the connection errors among the lines of a reader's state.
std::string PlainTrouble(const std::string& trouble);

class ReadingCommand : public Command {
 public:
  void AddFlags(Flags& flags) override;

 protected:
  enum class Mode {
    kInstance,  // reports its state and takes part in rollouts
    kObserver,  // follows the version in force
    kOnce,      // applies the version in force and returns
  };

  // Follows the configuration until a signal arrives, and returns the exit status. Throws Failure.
  // `signals` must be older than the tool's client.
  int Follow(Tool& tool, const std::string& name, Mode mode, const Signals& signals);

  // Returns the argument for Apply, or the reason to reject the version.
  virtual absl::StatusOr<std::string> Prepare(const config::Texts& texts,
                                              const nlohmann::json& value,
                                              const Signals& signals) = 0;
  // Puts a prepared version into effect. It is retried after an error. A Failure ends the command.
  // `prepared` is empty if the command starts without a usable version.
  virtual absl::Status Apply(const std::string& prepared, const Signals& signals) = 0;

  // Checks the service that uses the value.
  virtual absl::Status CheckHealth(const Signals& signals) { return health_.RunOnce(signals); }
  // Returns true if errors may quote a secret that no schema marks.
  virtual bool MayHaveOwnSecrets() const { return false; }
  // Called once if the command starts without a usable version.
  virtual void OnUnavailable(const std::string& /*cause*/) {}
  // Called as the functions of config::Consumer are, and never with kOnce. The first one logs.
  virtual void OnStaleness(const std::string& name, const std::optional<ConfigStaleness>& now);
  virtual void OnTrouble(const std::string& /*trouble*/) {}
  // Called before the reader reports that it leaves in good order.
  virtual void BeforeLeaving() {}
  // Exits at once, because the process that uses the value has gone. Rollouts and the cache then
  // see the same as after the crash of a program that uses the library.
  [[noreturn]] static void ExitWithConsumer();

  struct Pause {
    std::chrono::milliseconds longest{1000};
    int until_readable = -1;  // a descriptor that ends the pause
    std::string note = {};    // a problem of that work, which `config status` shows
  };
  // Does the command's other work, and returns the pause before the next call. It runs on the
  // thread that called Follow, concurrently with Prepare and Apply, and never with kOnce.
  virtual Pause Maintain() { return {}; }

  // Makes the reports say that CheckHealth examines the service. Any thread.
  void SetHasHealthCheck();
  // Sets config::ServiceFacts::overwritten, and logs a new text. Any thread.
  void SetOverwritten(const std::string& text);

  // Returns true if --instance or --labels is given.
  bool HasIdentity() const { return !instance_.empty() || !labels_.empty(); }
  const HealthFlags& health() const { return health_; }
  // Returns --exec-timeout. Throws Failure if it is negative.
  const std::optional<std::chrono::nanoseconds>& exec_timeout() const;
  const std::string& layers() const { return layers_; }
  bool HasCache() const { return !cache_dir_.empty(); }
  void DisableCache() { cache_dir_.clear(); }

 private:
  class Adapter;
  // The reader reads the facts on the I/O thread, also after the command has returned.
  struct SharedFacts {
    mutable std::mutex mutex;
    config::ServiceFacts value;
  };

  int ApplyOnce(const internal::ConfigHandle& reader, const std::string& name,
                const Signals& signals);

  const std::shared_ptr<SharedFacts> facts_ = std::make_shared<SharedFacts>();
  std::string layers_;
  std::string instance_;
  std::string labels_;
  std::string cache_dir_;
  HealthFlags health_ = SidecarHealthFlags();
  std::optional<std::chrono::nanoseconds> exec_timeout_;
};

}  // namespace conclave::ctl
