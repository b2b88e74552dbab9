#include "client/documents/store/queries.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <string_view>
#include <utility>

#include "client/documents/store/background.h"
#include "client/documents/store/reading.h"

namespace conclave::config {
namespace {

constexpr std::size_t kSummariesMax = 50;
constexpr std::size_t kSummariesPerTxn = 25;  // each takes five of 128 operations
constexpr std::int64_t kListedKeysMax = 2000;
constexpr std::int64_t kReportsMax = 1000;

Listing& ListingAt(TxnResult& result, std::size_t index) {
  return std::get<Listing>(result.results.at(index));
}

std::optional<KeyValue> TakeFirst(Listing& listing) {
  if (listing.pairs.empty()) return std::nullopt;
  return std::move(listing.pairs.front());
}

// Returns the prefix of the reports of all configurations whose names start with `prefix`.
std::string ReportsOfNames(std::string_view prefix) {
  std::string key = ReportsPrefix(prefix);
  key.pop_back();  // the '@' that ends a name
  return key;
}

// Reads what tells the version and the rollout of each name, without the texts in force.
Co<absl::StatusOr<std::vector<Reading>>> ReadOutlines(Backend& backend,
                                                      std::vector<std::string> names) {
  std::vector<Reading> readings;
  while (readings.size() < names.size()) {
    const std::size_t end = std::min(names.size(), readings.size() + kSummariesPerTxn);
    Txn txn;
    for (std::size_t i = readings.size(); i < end; ++i) {
      txn.Then(GetOp(DocumentKey(names[i]), {.keys_only = true}));
      txn.Then(GetOp(LogKey(names[i])));
      txn.Then(GetOp(StageKey(names[i])));
      txn.Then(GetOp(FormatKey(names[i])));
      txn.Then(GetOp(Keys::Prefix(LayersPrefix(names[i])),
                     {.limit = 1, .keys_only = true, .order = Order::kByChangeDescending}));
    }
    Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
    absl::StatusOr<TxnResult> result = co_await read;
    if (!result.ok()) co_return result.status();
    for (std::size_t op = 0; readings.size() < end;) {
      Reading reading{.name = names[readings.size()]};
      reading.document = TakeFirst(ListingAt(*result, op++));
      reading.log = TakeFirst(ListingAt(*result, op++));
      reading.stage = TakeFirst(ListingAt(*result, op++));
      reading.format = TakeFirst(ListingAt(*result, op++));
      for (KeyValue& layer : ListingAt(*result, op++).pairs) {
        reading.layers.emplace(SplitLayer(layer.key).layer, layer);
      }
      readings.push_back(std::move(reading));
    }
  }
  co_return readings;
}

Summary SummaryOf(const Reading& reading, const Listing& reports) {
  Summary summary{.name = reading.name,
                  .version = VersionInForce(reading),
                  .revision = LastChange(reading),
                  .format = FormatOf(reading),
                  .stage = StageUnderWay(reading)};
  const Keys own = Keys::Prefix(ReportsPrefix(reading.name));
  std::set<std::string> names;  // the processes of one host share a name
  std::set<std::string> failing;
  for (const KeyValue& pair : reports.pairs) {
    if (!pair.key.starts_with(own.first())) continue;
    const InstanceReport report = ReportOf(reading.name, pair);
    names.insert(report.name);
    if (report.state == "rejected" || report.state == "failing") failing.insert(report.name);
  }
  summary.instances = static_cast<int>(names.size());
  summary.failing = static_cast<int>(failing.size());
  summary.more_instances = reports.more && reports.pairs.back().key < own.end();
  return summary;
}

}  // namespace

Co<absl::StatusOr<Summaries>> ReadSummaries(Backend& backend, std::string prefix) {
  if (absl::Status status = CheckName(prefix); !status.ok() && !prefix.empty()) co_return status;
  Txn txn;
  txn.Then(GetOp(Keys::Prefix(DocumentKey(prefix)), {.limit = kListedKeysMax, .keys_only = true}));
  txn.Then(GetOp(Keys::Prefix(ReportsOfNames(prefix)), {.limit = kListedKeysMax}));
  Co<absl::StatusOr<TxnResult>> list = backend.Commit(std::move(txn), Backend::Retry::kSafe);
  absl::StatusOr<TxnResult> listed = co_await list;
  if (!listed.ok()) co_return listed.status();
  std::vector<std::string> names;
  for (const KeyValue& pair : ListingAt(*listed, 0).pairs) {
    std::string name = pair.key.substr(DocumentKey("").size());
    if (CheckName(name).ok()) names.push_back(std::move(name));
  }
  const bool more = ListingAt(*listed, 0).more || names.size() > kSummariesMax;
  names.resize(std::min(names.size(), kSummariesMax));
  Co<absl::StatusOr<std::vector<Reading>>> read = ReadOutlines(backend, std::move(names));
  absl::StatusOr<std::vector<Reading>> outlines = co_await read;
  if (!outlines.ok()) co_return outlines.status();
  Co<absl::StatusOr<Summaries>> summarize = InBackground<Summaries>(
      backend, [more, readings = *std::move(outlines), reports = std::move(ListingAt(*listed, 1))] {
        Summaries all{.more = more};
        for (const Reading& reading : readings) {
          if (reading.document) all.configurations.push_back(SummaryOf(reading, reports));
        }
        return all;
      });
  absl::StatusOr<Summaries> summaries = co_await summarize;
  co_return summaries;
}

Co<absl::StatusOr<Reports>> ReadReports(Backend& backend, std::string name) {
  if (absl::Status status = CheckName(name); !status.ok()) co_return status;
  Txn txn;
  txn.Then(GetOp(Keys::Prefix(ReportsPrefix(name)), {.limit = kReportsMax}));
  txn.Then(GetOp(Keys::Prefix(ConductorsName(name) + "/"), {.count_only = true}));
  Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
  absl::StatusOr<TxnResult> result = co_await read;
  if (!result.ok()) co_return result.status();
  const bool conducted = ListingAt(*result, 1).count > 0;
  Co<absl::StatusOr<Reports>> parse =
      InBackground<Reports>(backend, [name, conducted, found = std::move(ListingAt(*result, 0))] {
        Reports all{.count = found.count, .conducted = conducted};
        for (const KeyValue& pair : found.pairs) all.instances.push_back(ReportOf(name, pair));
        return all;
      });
  absl::StatusOr<Reports> reports = co_await parse;
  co_return reports;
}

}  // namespace conclave::config
