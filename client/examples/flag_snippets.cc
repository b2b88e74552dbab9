// Runs the code of docs/guides/feature-flags.md. .ci/tidy checks that each C++ block of the page
// equals a snippet between `// [name]` and `// [end]`.
#include <conclave/flags.h>

#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <string>
#include <vector>

namespace {

void Expect(const absl::Status& status, const char* what) {
  std::cout << what << ": " << status << "\n";
  if (!status.ok()) std::exit(1);
}

absl::Status Evaluate(const conclave::Client& client, const std::string& user) {
  // [evaluate]
  auto flags = conclave::Flags::Open(client);
  if (!flags.ok()) return flags.status();
  const conclave::EvaluationContext context{
      .targeting_key = user, .attributes = {{"country", "de"}, {"version", "2.4.1"}}};
  if (flags->GetBooleanValue("new-checkout", false, context)) std::cout << "the new checkout\n";
  const auto color = flags->GetStringDetails("button-color", "gray", context);
  std::cout << color.value << " because of " << color.reason << " " << color.error_code << "\n";
  // [end]
  return color.reason == "TARGETING_MATCH" ? absl::OkStatus() : absl::InternalError("no color");
}

// Checks that a change of the document calls on_change.
absl::Status Follow(const conclave::Client& client) {
  std::promise<std::string> changed;
  auto flags = conclave::Flags::Open(client, "flags",
                                     {.on_change = [&](const std::vector<std::string>& names) {
                                       changed.set_value(names.front());
                                     }});
  if (!flags.ok()) return flags.status();
  const char* const document = R"({"flags": {"new": {"variants": {"on": true}}}})";
  if (auto put = client.Put("config/flags", document).Wait(); !put.ok()) return put.status();
  std::cout << changed.get_future().get() << " has changed\n";
  return absl::OkStatus();
}

absl::Status Test() {
  // [test]
  auto flags = conclave::Flags::FromJson(R"({"flags": {
    "new-checkout": {"state": "ENABLED", "variants": {"on": true}, "defaultVariant": "on"}}})");
  // [end]
  return flags.status();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const auto client = conclave::Client(argv[1]).WithTimeout(std::chrono::seconds(60));
  const char* const document = R"({"flags": {
    "new-checkout": {"variants": {"on": true, "off": false}, "defaultVariant": "on"},
    "button-color": {"variants": {"blue": "#00f", "red": "#f00"},
                     "targeting": {"fractional": [["blue", 50], ["red", 50]]}}}})";
  Expect(client.Put("config/flags", document).Wait().status(), "put");
  Expect(Evaluate(client, "ada"), "evaluate");
  Expect(Follow(client), "follow");
  Expect(Test(), "test");
  return 0;
}
