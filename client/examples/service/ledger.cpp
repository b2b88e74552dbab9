// A complete service. Its copies elect a leader, which appends entries to a shared SQLite ledger.
// The settings can change while it runs. SIGTERM lets it finish the current entry and resign.
#include <conclave/config.h>
#include <conclave/election.h>
#include <conclave/options.h>
#include <conclave/signals.h>
#include <sqlite3.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

// After Conclave's headers, which silence a warning of GCC 15 about Debian 12's Abseil.
#include <absl/strings/str_format.h>

namespace {

using namespace std::chrono_literals;
using Database = std::unique_ptr<sqlite3, decltype(&sqlite3_close)>;

constexpr auto kWatchdog = 30s;  // a leader that makes no progress for this long is replaced

// The trigger runs in the transaction of each INSERT, so no write can follow one of a later leader.
constexpr char kSchema[] = R"(
  CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, token INTEGER, amount INTEGER);
  CREATE TRIGGER IF NOT EXISTS fence BEFORE INSERT ON entries
    WHEN NEW.token < (SELECT token FROM entries ORDER BY id DESC LIMIT 1)
    BEGIN SELECT RAISE(ABORT, 'stale fencing token'); END;
)";

struct Settings {
  int amount = 1;
  int pause_ms = 10;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Settings, amount, pause_ms)

absl::Status Validate(const Settings& settings) {
  if (settings.pause_ms >= 0 && settings.pause_ms <= 10000) return absl::OkStatus();
  return absl::InvalidArgumentError("pause_ms must be between 0 and 10000");  // below kWatchdog
}

void Log(const std::string& line) { std::clog << line + "\n"; }

int Fail(const absl::Status& status) {
  Log(status.ToString());
  return 1;
}

absl::StatusOr<Database> OpenLedger(const std::string& path) {
  sqlite3* handle = nullptr;
  int result = sqlite3_open(path.c_str(), &handle);
  Database ledger(handle, sqlite3_close);
  if (result == SQLITE_OK) result = sqlite3_busy_timeout(handle, 5000);
  if (result == SQLITE_OK) result = sqlite3_exec(handle, kSchema, nullptr, nullptr, nullptr);
  if (result == SQLITE_OK) return ledger;
  return absl::UnavailableError("cannot open " + path + ": " + sqlite3_errmsg(handle));
}

// Appends entries until the leadership must end or the ledger fails. Returning resigns.
void Lead(conclave::Hold& lead, sqlite3* ledger, const conclave::Config<Settings>& config) {
  while (!lead.ShouldStop()) {
    // Writes to Conclave need no trigger, because the store fences those of a Hold.
    const auto put = lead.Put("ledger/writer", std::to_string(lead.fence().token)).Wait();
    if (!put.ok()) Log("cannot report progress: " + put.status().ToString());

    const std::shared_ptr<const Settings> settings = config.Get();  // one version for each round
    std::this_thread::sleep_for(500ms);                             // your work goes here

    // The process may have been paused and replaced since ShouldStop, so the write has the token.
    // Only integers are formatted here. Pass strings with sqlite3_bind_text.
    const std::string insert =
        absl::StrFormat("INSERT INTO entries (token, amount) VALUES (%d, %d)", lead.fence().token,
                        settings->amount);
    if (sqlite3_exec(ledger, insert.c_str(), nullptr, nullptr, nullptr) != SQLITE_OK) {
      Log(std::string("cannot append to the ledger: ") + sqlite3_errmsg(ledger));
      return;
    }

    lead.ResetWatchdog(kWatchdog);
    lead.Wait(std::chrono::milliseconds(settings->pause_ms));  // returns early to stop
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return Fail(absl::InvalidArgumentError("usage: ledger NAME DATABASE CACHE_DIR"));
  const std::string name = argv[1];
  const std::stop_token shutdown = conclave::StopOnSignals();
  const absl::StatusOr<Database> ledger = OpenLedger(argv[2]);
  if (!ledger.ok()) return Fail(ledger.status());

  const auto options = conclave::OptionsFromEnvironment();  // ETCDCTL_ENDPOINTS, TLS and the user
  if (!options.ok()) return Fail(options.status());
  const conclave::Client client(*options);
  client.SetLogger([](const conclave::LogMessage& message) { Log(message.text); });
  if (const absl::Status fast = client.EnableFastFailover(); !fast.ok()) {
    Log("warning: a failover after a crash will wait for the TTL: " + fast.ToString());
  }

  const auto config = conclave::Config<Settings>::Open(
      client, "ledger",
      {.instance = name, .cache_dir = argv[3], .fallback = Settings{}, .validate = Validate});
  if (!config.ok()) return Fail(config.status());
  config->OnChange([](const Settings& /*before*/, const Settings& now) {
    Log("new settings: " + nlohmann::json(now).dump());
  });

  const conclave::Election election(client, "ledger/leader", {.value = name, .ttl = 5s});
  const auto work = [&](conclave::Hold& lead, const std::stop_token& /*stop*/) {
    Lead(lead, ledger->get(), *config);
  };
  const absl::Status ended = election.RunWith(work, shutdown, {.watchdog = kWatchdog});
  return ended.ok() ? 0 : Fail(ended);
}
