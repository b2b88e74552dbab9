// Texts that the client library reads back: fences, which other systems pass on, the last good file
// of a configuration, and the records beside its documents, which anybody may have put.
#include <string>

#include "base/check.h"
#include "client/config/last_good.h"
#include "client/documents/records.h"
#include "conclave/fence.h"
#include "jepsen-style-tests/fuzz/target.h"

namespace conclave::fuzz::client_texts {
namespace {

// What was read is written and read again: the same, or it was not understood.
template <typename Read, typename Write>
void ComesBack(std::string_view text, Read read, Write write) {
  const auto value = read(text);
  if (!value.ok()) return;
  const auto again = read(write(*value));
  CHECK(again.ok() && *again == *value);
}

void Run(std::string_view input) {
  const uint8_t kind = TakeByte(&input);
  const auto to_json = [](const auto& value) { return config::ToJson(value); };
  switch (kind % 5) {
    case 0:
      return ComesBack(input, Fence::Parse, [](const Fence& fence) { return fence.ToString(); });
    case 1:
      return ComesBack(input, config::Trials::Parse,
                       [](const config::Trials& trials) { return trials.ToJson(); });
    case 2:
      return ComesBack(input, config::ParseVersion, to_json);
    case 3:
      return ComesBack(input, config::ParseStage, to_json);
    default:
      return ComesBack(input, config::ParseInstance, to_json);
  }
}

std::vector<std::string> Seeds() {
  config::Trials trials;
  trials.Choose({.texts = {.name = "a", .document = "{}", .layers = {{"eu", "{}"}}, .version = 1}});
  trials.Begin();
  const ConfigVersion version{.documents = {{"a", "{}"}}, .author = "ada", .restores = 3};
  return {std::string(1, '\0') + "jobs/leader/3f2a@1842",
          '\x01' + trials.ToJson(),
          '\x02' + config::ToJson(ConfigLogEntry{version, "toml", "ada"}),
          '\x03' + config::ToJson(config::Stage{{.version = version, .steps = {10, 50}}}),
          '\x04' + config::ToJson(ConfigInstance{.version = 1, .state = "trying"}),
          '\x04' + std::string(R"({"version":3e72,"state":""})")};
}

const AddTarget added({.name = "client_texts", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::client_texts
