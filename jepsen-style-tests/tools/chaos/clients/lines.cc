#include "jepsen-style-tests/tools/chaos/clients/lines.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace conclave::chaos {

namespace {

using Json = nlohmann::ordered_json;

double SecondsOf(int64_t ns) { return static_cast<double>(ns) / 1e9; }

std::string LineOf(const Json& object) {
  return object.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

Json OperationOf(const checker::ProvingOperation& operation, int64_t began_ns) {
  Json returned;  // null: nobody knows
  if (operation.outcome != checker::Outcome::kInfo) {
    returned = SecondsOf(began_ns + operation.returned_ns);
  }
  const std::string process =
      operation.process == 0 ? "a client" : fmt::format("client {}", operation.process);
  return {{"process", process},
          {"called_at_s", SecondsOf(began_ns + operation.called_ns)},
          {"returned_at_s", returned},
          {"outcome", checker::ToString(operation.outcome)},
          {"text", operation.text}};
}

}  // namespace

std::string StartedLine(int64_t at_ns, const std::vector<std::string>& workloads) {
  return LineOf({{"is", "started"}, {"at_s", SecondsOf(at_ns)}, {"workloads", workloads}});
}

std::string SecondLine(int64_t at_ns, std::string_view workload, const SecondOfCalls& second) {
  return LineOf({{"is", "second"},
                 {"at_s", SecondsOf(at_ns)},
                 {"workload", workload},
                 {"ok", second.ok},
                 {"fail", second.fail},
                 {"info", second.info},
                 {"p50_us", second.p50_us},
                 {"p99_us", second.p99_us},
                 {"max_us", second.max_us}});
}

std::string ServedLine(int64_t at_ns, std::string_view workload) {
  return LineOf({{"is", "served"}, {"workload", workload}, {"at_s", SecondsOf(at_ns)}});
}

std::string VerdictLine(const JudgedWorkload& judged, int64_t began_ns) {
  const checker::Report& report = judged.report;
  Json operations = Json::array();
  for (const checker::ProvingOperation& operation : report.operations) {
    operations.push_back(OperationOf(operation, began_ns));
  }
  return LineOf({{"is", "verdict"},
                 {"workload", judged.workload},
                 {"checker", report.checker},
                 {"verdict", checker::ToString(report.verdict)},
                 {"anomaly", report.anomaly},
                 {"explanation", report.explanation},
                 {"checked", report.checked},
                 {"unit", report.unit},
                 {"operations", operations}});
}

std::string EndLine(int64_t at_ns, uint64_t operations) {
  return LineOf({{"is", "end"}, {"at_s", SecondsOf(at_ns)}, {"operations", operations}});
}

}  // namespace conclave::chaos
