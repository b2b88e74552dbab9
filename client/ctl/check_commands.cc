#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <string_view>

#include "client/ctl/check/load.h"
#include "client/ctl/check/resident_memory.h"
#include "client/ctl/command.h"
#include "client/ctl/go_text.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/key_range.h"

namespace conclave::ctl {
namespace {

// A check tells of slow answers; it does not give them up.
constexpr std::chrono::seconds kPatience{60};

struct PerfLoad {
  std::int64_t per_second, clients;
};
struct ScaleLoad {
  std::int64_t pairs, clients;
};

constexpr PerfLoad kPerfLoads[] = {{150, 50}, {1000, 200}, {8000, 500}, {15000, 1000}};
constexpr ScaleLoad kScaleLoads[] = {{10000, 50}, {100000, 200}, {1000000, 500}, {3000000, 1000}};

// A place in the tables above.
std::size_t PlaceOf(const std::string& load) {
  static constexpr std::string_view kNames[][2] = {
      {"s", "small"}, {"m", "medium"}, {"l", "large"}, {"xl", "xLarge"}};
  for (std::size_t i = 0; i < std::size(kNames); ++i) {
    if (load == kNames[i][0] || load == kNames[i][1]) return i;
  }
  throw Failure(kBadFeature, "unknown load option " + load,
                "The loads are small, medium, large and xLarge.");
}

// On terminals only, as on the standard error.
class Progress {
 public:
  explicit Progress(std::int64_t all) : all_(all), shown_(isatty(STDERR_FILENO) == 1) {}
  ~Progress() {
    if (shown_) std::fputs("\r\x1b[K", stderr);
  }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  void Show(std::int64_t done) {
    if (!shown_ || done == last_) return;
    last_ = done;
    constexpr std::int64_t kWidth = 40;
    const std::int64_t full = std::min(kWidth, kWidth * done / all_);
    fmt::print(stderr, "\r{} / {} [{:-<{}}>{:{}}] {}%", done, all_, "", full, "", kWidth - full,
               std::min<std::int64_t>(100, 100 * done / all_));
  }

 private:
  const std::int64_t all_;
  const bool shown_;
  std::int64_t last_ = -1;
};

// What both checks do around their load.
class Check : public Command {
 public:
  explicit Check(std::string prefix) : prefix_(std::move(prefix)) {}

  void AddFlags(Flags& flags) override {
    flags.Text("--load", load_, "small, medium, large or xLarge, or their first letters");
    flags.Text("--prefix", prefix_, "prefix of the keys that the check writes");
    flags.Switch("--auto-compact", compact_, "compact the store afterwards");
    flags.Switch("--auto-defrag", defrag_, "defragment the store afterwards");
  }

  int Run(Tool& tool, const Words&) override {
    const Signals signals;
    signals_ = &signals;
    return RunCheck(tool);
  }

 protected:
  virtual int RunCheck(Tool& tool) = 0;

  const std::string& load() const { return load_; }
  const std::string& prefix() const { return prefix_; }

  void RefuseOldKeys(Tool& tool, std::string_view quote) const {
    wire::RangeRequest request;
    request.set_key(prefix_.empty() ? kNoLimit : prefix_);
    request.set_range_end(EndOfPrefix(prefix_));
    request.set_limit(1);
    if (tool.Call<wire::RangeResponse>("KV/Range", request).kvs().empty()) return;
    throw Failure(
        kInvalidInput,
        fmt::format("prefix {0} has keys. Delete with {2}etcdctl del --prefix {1}{2} first",
                    Quoted(prefix_), prefix_, quote));
  }

  // Ctrl-C ends the load, not the tool, which has to clean up.
  LoadResult RunUntilSignal(Tool& tool, const LoadPlan& plan,
                            const std::function<void(std::int64_t)>& show) {
    return RunLoad(tool.client().WithTimeout(kPatience), plan, [&](std::int64_t begun) {
      show(begun);
      if (!interrupted_) interrupted_ = signals_->Take();
      return !interrupted_;
    });
  }

  void CleanUp(Tool& tool) const {
    const Client client = tool.client().WithTimeout(kPatience);
    wire::DeleteRangeRequest request;
    request.set_key(prefix_.empty() ? kNoLimit : prefix_);
    request.set_range_end(EndOfPrefix(prefix_));
    const auto deleted = Tool::CallOn<wire::DeleteRangeResponse>(client, "KV/DeleteRange", request);
    if (!deleted.ok()) tool.Fail(deleted.status());
    if (interrupted_) throw Failure(kInterrupted, "interrupted; the keys it wrote are deleted");
    if (compact_) Compact(tool, client, deleted->header().revision());
    if (defrag_) {
      for (const std::string& endpoint : EndpointsOf(tool.options())) Defrag(tool, endpoint);
    }
  }

  static bool PrintErrors(const LoadResult& result) {
    if (result.errors.empty()) return false;
    std::string text = "FAIL: too many errors\n";
    for (const auto& [error, count] : result.errors) {
      text += fmt::format("FAIL: ERROR({}) -> {}\n", error, count);
    }
    Print(text);
    return true;
  }

 private:
  static void Compact(Tool& tool, const Client& client, std::int64_t revision) {
    Print(fmt::format("Compacting with revision {}\n", revision));
    wire::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(true);
    const auto done = Tool::CallOn<wire::CompactionResponse>(client, "KV/Compact", request);
    if (!done.ok()) tool.Fail(done.status());
    Print(fmt::format("Compacted with revision {}\n", revision));
  }

  static void Defrag(Tool& tool, const std::string& endpoint) {
    Print(fmt::format("Defragmenting {}\n", Quoted(endpoint)));
    const auto done =
        Tool::CallOn<wire::DefragmentResponse>(tool.ClientOf(endpoint).WithTimeout(kPatience),
                                               "Maintenance/Defragment", wire::DefragmentRequest());
    if (!done.ok()) tool.Fail(done.status());
    Print(fmt::format("Defragmented {}\n", Quoted(endpoint)));
  }

  std::string load_ = "s";
  std::string prefix_;
  bool compact_ = false;
  bool defrag_ = false;
  const Signals* signals_ = nullptr;
  std::optional<int> interrupted_;
};

class Perf : public Check {
 public:
  Perf() : Check("/etcdctl-check-perf/") {}

  void AddFlags(Flags& flags) override {
    Check::AddFlags(flags);
    flags.WholeSeconds("--duration", duration_s_, "how long to write");
    flags.Number("--clients", clients_, "number of concurrent writes; overrides --load");
    flags.Number("--limit", per_second_, "writes per second; overrides --load");
  }

  int RunCheck(Tool& tool) override {
    PerfLoad load = kPerfLoads[PlaceOf(this->load())];
    if (duration_s_ <= 0) throw Failure(kInvalidInput, "duration must be greater than 0");
    if (clients_ < 0) throw Failure(kInvalidInput, "clients must be greater than 0");
    if (per_second_ < 0) throw Failure(kInvalidInput, "limit must be greater than 0");
    if (clients_ > 0) load.clients = clients_;
    if (per_second_ > 0) load.per_second = per_second_;
    RefuseOldKeys(tool, "'");
    LoadResult result;
    {
      Progress progress(duration_s_);
      const auto began = std::chrono::steady_clock::now();
      result = RunUntilSignal(tool,
                              {.prefix = prefix(),
                               .key_bytes = 256,
                               .value_bytes = 1024,
                               .at_once = load.clients,
                               .per_second = load.per_second,
                               .duration = std::chrono::seconds(duration_s_)},
                              [&](std::int64_t) {
                                progress.Show(std::chrono::duration_cast<std::chrono::seconds>(
                                                  std::chrono::steady_clock::now() - began)
                                                  .count());
                              });
    }
    CleanUp(tool);
    return Judge(result, load.per_second) ? kDone : kError;
  }

 private:
  static bool Judge(const LoadResult& result, std::int64_t wanted) {
    bool good = !PrintErrors(result);
    const auto judge = [&good](bool pass, const std::string& passed, const std::string& failed) {
      Print((pass ? "PASS: " + passed : failed) + "\n");
      good = good && pass;
    };
    const std::string writes =
        fmt::format("{} writes/s", static_cast<std::int64_t>(result.writes_per_second) + 1);
    judge(result.writes_per_second / static_cast<double>(wanted) > 0.9, "Throughput is " + writes,
          "FAIL: Throughput too low: " + writes);
    judge(result.slowest_s <= 0.5, fmt::format("Slowest request took {:f}s", result.slowest_s),
          fmt::format("Slowest request took too long: {:f}s", result.slowest_s));
    judge(result.deviation_s <= 0.1, fmt::format("Stddev is {:f}s", result.deviation_s),
          fmt::format("Stddev too high: {:f}s", result.deviation_s));
    Print(good ? "PASS\n" : "FAIL\n");
    return good;
  }

  std::int64_t duration_s_ = 60;
  std::int64_t clients_ = 0;
  std::int64_t per_second_ = 0;
};

class Datascale : public Check {
 public:
  Datascale() : Check("/etcdctl-check-datascale/") {}

  int RunCheck(Tool& tool) override {
    const ScaleLoad& load = kScaleLoads[PlaceOf(this->load())];
    RefuseOldKeys(tool, "");
    const std::optional<double> before = MemoryOf(tool, "before");
    if (!before) return kError;
    Print(
        fmt::format("Start data scale check for work load [{} key-value pairs, 1024 bytes per "
                    "key-value, {} concurrent clients].\n",
                    load.pairs, load.clients));
    LoadResult result;
    {
      Progress progress(load.pairs);
      result = RunUntilSignal(tool,
                              {.prefix = prefix(),
                               .key_bytes = 512,
                               .value_bytes = 512,
                               .at_once = load.clients,
                               .writes = load.pairs},
                              [&](std::int64_t begun) { progress.Show(begun); });
    }
    const std::optional<double> after = MemoryOf(tool, "after");
    CleanUp(tool);
    if (!after) return kError;
    if (PrintErrors(result)) return kError;
    Print(fmt::format("PASS: Approximate system memory used : {:.2f} MB.\n",
                      (*after - *before) / (1024 * 1024)));
    return kDone;
  }

 private:
  static std::optional<double> MemoryOf(Tool& tool, std::string_view when) {
    const GlobalOptions& options = tool.options();
    TlsOptions tls;
    tls.ca_file = options.ca_file;
    tls.cert_file = options.cert_file;
    tls.key_file = options.key_file;
    try {
      return ResidentMemoryOf(AddressOf(options, EndpointsOf(options)[0]), tls);
    } catch (const Failure& failure) {
      Print(
          fmt::format("{}\nFAIL: Could not read process_resident_memory_bytes {} the put "
                      "operations.\n",
                      failure.what(), when));
      return std::nullopt;
    }
  }
};

}  // namespace

std::vector<CommandEntry> CheckCommands() {
  return {{"check perf", "", "Checks write throughput and latency under load", Make<Perf>},
          {"check datascale", "", "Measures the memory that keys use at the first endpoint",
           Make<Datascale>}};
}

}  // namespace conclave::ctl
