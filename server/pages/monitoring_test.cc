// Whether the queries of the alerts and the dashboard ask for series that a member has:
// Prometheus takes a query for a name that nobody has, and an alert on it stays quiet for ever.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <regex>
#include <set>
#include <string>

#include "base/source_path.h"
#include "server/pages/metrics_page.h"

namespace conclave::server {
namespace {

using ::testing::IsEmpty;

// As queries name them.
std::set<std::string> AllSeries() {
  std::set<std::string> names;
  for (const MetricFamily& family : AllMetricFamilies()) {
    if (family.kind != "histogram") {
      names.insert(family.name);
      continue;
    }
    for (const char* part : {"_bucket", "_sum", "_count"}) names.insert(family.name + part);
  }
  return names;
}

// Names in the file that look like one of a member's series, whatever surrounds them.
std::set<std::string> SeriesNamedIn(const std::string& file) {
  std::ifstream stream(SourcePath(file));
  const std::string text(std::istreambuf_iterator<char>(stream), {});
  const std::regex series(R"(\b(conclave|etcd|grpc_server|process|os_fd)_[a-z0-9_]+\b)");
  return {std::sregex_token_iterator(text.begin(), text.end(), series),
          std::sregex_token_iterator()};
}

TEST(MonitoringTest, QueriesNameSeriesThatAMemberHas) {
  const std::set<std::string> known = AllSeries();
  for (const char* file : {"packaging/helm/rules/conclave.rules.yml",
                           "docs/operations/monitoring/conclave-dashboard.json"}) {
    std::set<std::string> named = SeriesNamedIn(file);
    EXPECT_GT(named.size(), 10u) << file;
    std::erase_if(named, [&known](const std::string& name) { return known.contains(name); });
    EXPECT_THAT(named, IsEmpty()) << file;
  }
}

}  // namespace
}  // namespace conclave::server
