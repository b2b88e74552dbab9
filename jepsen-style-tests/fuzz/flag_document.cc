// A document of feature flags. Its member "context", which no flag reads, is for whom they are
// evaluated.
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "client/documents/flags/flag_document.h"
#include "client/documents/flags/flag_set.h"
#include "client/documents/flags/place.h"
#include "client/documents/flags/rule_compiler.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "nlohmann/json.hpp"

namespace conclave::fuzz::flag_document {
namespace {

using flags::FlagSet;
using flags::Resolution;
using Json = nlohmann::json;

void Evaluate(const FlagSet& set, const std::string& flag, const EvaluationContext& context) {
  const flags::Subject subject{.flag = flag, .context = context};
  const Resolution found = set.Evaluate(subject);
  CHECK(found.metadata != nullptr && !found.reason.empty());
  CHECK((found.value == nullptr) == found.variant.empty());
  CHECK((found.reason == "ERROR") == !found.error_code.empty());
  CHECK(found.error_code.empty() == found.error_message.empty());
  CHECK(set.Evaluate(subject).value == found.value);
}

void Run(std::string_view input) {
  const Json document = Json::parse(input, nullptr, /*allow_exceptions=*/false);
  if (document.is_discarded()) return;
  const absl::StatusOr<FlagSet> set = FlagSet::Parse(document);
  CHECK(set.ok() || absl::IsInvalidArgument(set.status()));
  if (!set.ok()) return;
  for (const flags::Warning& warning : flags::Warnings("flags", document)) {
    CHECK(warning.pointer.starts_with('/'));
  }
  CHECK(FlagSet::Changes(*set, *set).empty());

  EvaluationContext context;
  const auto given = document.find("context");
  const absl::StatusOr<FlagValue> attributes =
      flags::ValueOf(given != document.end() ? *given : Json(), flags::Place());
  if (attributes.ok() && attributes->As<FlagValue::Structure>() != nullptr) {
    context.attributes = *attributes->As<FlagValue::Structure>();
  }
  for (const auto& [flag, definition] : document["flags"].items()) Evaluate(*set, flag, context);
}

std::string Document(const std::string& variants, const std::string& targeting,
                     const std::string& context) {
  return R"({"flags":{"f":{"state":"ENABLED","variants":)" + variants + R"(,"targeting":)" +
         targeting + R"(}},"$evaluators":{"e":{"!!":{"var":"a.0"}}},"context":)" + context + "}";
}

std::vector<std::string> Seeds() {
  const std::string booleans = R"({"true":1,"false":2.5})";
  return {
      R"({"flags":{"f":{"variants":{"a":{"b":[null]}},"defaultVariant":"a","metadata":{"m":1}}}})",
      Document(booleans, R"({"sem_ver":[{"var":["v","v1"]},"^","1.2.3-rc.1+b"]})",
               R"({"v":"1.2"})"),
      Document(booleans, R"({"and":[{"in":["x",["x",{"var":"a"}]]},{"<":[1,{"var":"n"},"9"]}]})",
               R"({"n":1e2,"a":["x"]})"),
      Document(R"({"a":"A","b":"B"})",
               R"({"if":[{"$ref":"e"},{"fractional":[{"cat":["s",{"var":"a"}]},["a",1],["b"]]}]})",
               R"({"a":[1,[2.5,null]]})"),
      Document(booleans, R"({"==":[{"starts_with":[{"var":"$flagd.flagKey"},"f"]},{"var":"t"}]})",
               R"({"t":" 1 ","targetingKey":"k"})"),
      Document(
          booleans,
          R"({"some":[{"map":[{"merge":[{"missing":["a","b"]},1]},{"substr":[{"var":""},-1,2]}]},1]})",
          R"({"a":""})"),
      Document(
          booleans,
          R"({"fractional":[[true,{"reduce":[{"var":"a"},{"+":[{"var":"current"},1]},0]}],[false]]})",
          R"({"a":[1,"2x"],"targetingKey":"k"})"),
  };
}

const AddTarget added({.name = "flag_document", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::flag_document
