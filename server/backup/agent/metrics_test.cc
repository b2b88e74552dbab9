// Checks the last section of docs/reference/metrics.md against the agent's /metrics. With
// CONCLAVE_UPDATE_PAGES=1 in the environment, it rewrites the section instead.
#include "server/backup/agent/metrics.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "base/source_path.h"
#include "fmt/format.h"

namespace conclave::backup {
namespace {

constexpr char kHeading[] = "\n## Backup agent\n";

std::string ReferenceSection() {
  std::string section = fmt::format(
      "{}\n`conclavectl backup run` serves these on `--listen-metrics`.\n\n"
      "| Metric | Description |\n|---|---|\n",
      kHeading);
  std::istringstream page(MetricsPage(Agent(), /*started_ms=*/0));
  for (std::string word; page >> word;) {
    if (word != "HELP") continue;
    std::string name;
    std::string help;
    std::getline(page >> name >> std::ws, help);
    section += fmt::format("| `{}` | {} |\n", name, help);
  }
  return section;
}

TEST(AgentMetricsTest, TheReferenceEndsWithAllOfThem) {
  const std::string path = SourcePath("docs/reference/metrics.md");
  std::stringstream file;
  file << std::ifstream(path).rdbuf();
  const std::string page = file.str();
  const size_t section = page.find(kHeading);
  ASSERT_NE(section, std::string::npos);
  if (std::getenv("CONCLAVE_UPDATE_PAGES") != nullptr) {
    std::ofstream(path) << page.substr(0, section) << ReferenceSection();
    return;
  }
  EXPECT_EQ(page.substr(section), ReferenceSection())
      << "To regenerate it, run: CONCLAVE_UPDATE_PAGES=1 build/release/bin/backup_metrics_test";
}

}  // namespace
}  // namespace conclave::backup
