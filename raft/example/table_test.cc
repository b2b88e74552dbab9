// A table that saves its snapshots in the background, and its test in the simulator.
#include <conclave/raft_testing.h>
#include <gtest/gtest.h>

#include <iomanip>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace {

// "KEY=VALUE" sets a key, and "KEY" deletes it.
struct Table : conclave::raft::StateMachine {
  std::string Apply(uint64_t /*index*/, std::string_view command) override {
    const std::string key(command.substr(0, command.find('=')));
    if (key == command) return std::to_string(rows.erase(key));
    rows[key] = std::make_shared<const std::string>(command);
    return "OK";
  }

  absl::Status Restore(std::istream& in) override {
    rows.clear();
    for (std::string row; in >> std::quoted(row);) Apply(0, row);
    return absl::OkStatus();
  }

  // [view]
  std::function<absl::Status(std::ostream&)> SaveInBackground() const override {
    std::vector<std::shared_ptr<const std::string>> view;
    view.reserve(rows.size());
    for (const auto& [key, row] : rows) view.push_back(row);
    return [view = std::move(view)](std::ostream& out) {
      for (const auto& row : view) out << std::quoted(*row);
      return absl::OkStatus();
    };
  }

  absl::Status Save(std::ostream& out) const override { return SaveInBackground()(out); }

  std::map<std::string, std::shared_ptr<const std::string>> rows;  // Apply replaces whole rows
  // [end]
};

// [test]
TEST(TableTest, SurvivesFaults) {
  conclave::raft::Simulation<Table> simulation;
  simulation.command = [](std::mt19937_64& random) {
    const std::string key = std::to_string(random() % 10);
    return random() % 3 == 0 ? key : key + "=" + std::to_string(random() % 100);
  };
  simulation.digest = [](const Table& table) {
    std::string digest;
    for (const auto& [key, row] : table.rows) digest += *row + " ";
    return digest;
  };
  simulation.query = [](Table& table, std::mt19937_64& random) {
    const auto row = table.rows.find(std::to_string(random() % 10));
    return row == table.rows.end() ? "" : *row->second;
  };
  const absl::Status status = conclave::raft::Simulate(simulation);
  EXPECT_TRUE(status.ok()) << status;
}
// [end]

}  // namespace
