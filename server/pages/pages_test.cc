// Holds the pages that are made from the program's own tables against them. With
// CONCLAVE_UPDATE_PAGES=1 in the environment it writes them anew instead.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "base/source_path.h"
#include "server/pages/flags_page.h"
#include "server/pages/metrics_page.h"

namespace conclave::server {
namespace {

void CompareOrWrite(const std::string& name, std::string page) {
  const std::filesystem::path path = SourcePath("docs/reference/" + name);
  std::stringstream written;
  written << std::ifstream(path).rdbuf();
  // server/backup/agent/metrics_test.cc generates this last section.
  if (const size_t agent = written.str().find("\n## Backup agent\n"); agent != std::string::npos) {
    page += written.str().substr(agent);
  }
  if (std::getenv("CONCLAVE_UPDATE_PAGES") != nullptr) {
    std::ofstream(path) << page;
    return;
  }
  EXPECT_EQ(written.str(), page) << "docs/reference/" << name
                                 << " is not current; this writes it anew:\n"
                                 << "    CONCLAVE_UPDATE_PAGES=1 build/release/bin/pages_test";
}

TEST(PagesTest, FlagsAreThoseOfTheProgram) { CompareOrWrite("flags.md", FlagsPage()); }

TEST(PagesTest, MetricsAreThoseOfTheProgram) { CompareOrWrite("metrics.md", MetricsPage()); }

}  // namespace
}  // namespace conclave::server
