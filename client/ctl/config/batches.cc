#include "client/ctl/config/folder_plan.h"

#include <cstddef>

#include "client/documents/json_text.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

// These are below the limits of config::FitTxn.
constexpr std::size_t kBatchBytesMax = 1'400'000;
constexpr std::size_t kBatchKeysMax = 3'000;

struct BatchCost {
  std::size_t bytes = 0;
  std::size_t keys = 0;
};

// A text is written to its key, as a JSON string to the log, and as a hash to the record of apply.
void AddTextCost(const std::string& document, const std::string& text, BatchCost& cost) {
  cost.bytes += 3 * document.size() + text.size() + config::JsonText(text).size() + 100;
  ++cost.keys;
}

// Returns an upper bound of what the update writes for each configuration. Stored texts count too,
// because the log gets the unchanged ones, and those that were put by hand.
std::map<std::string, BatchCost> CostsOfUpdate(
    const ConfigUpdate& update, const std::map<std::string, config::Reading>& stored) {
  std::map<std::string, BatchCost> costs;
  for (const auto& [document, text] : update.texts) {
    AddTextCost(document, text.value_or(""), costs[config::SplitLayer(document).name]);
  }
  for (const auto& [name, schema] : update.schemas) costs[name].bytes += schema.value_or("").size();
  const std::size_t signature =
      config::JsonText(update.change.author + update.change.reason).size();
  for (auto& [name, cost] : costs) {
    constexpr std::size_t kOtherKeys = 10;
    cost.keys += kOtherKeys;
    cost.bytes += kOtherKeys * (name.size() + 100) + 2 * signature;
    const config::Reading& reading = stored.at(name);
    for (const auto& [document, text] : config::TextsOf(reading)) AddTextCost(document, text, cost);
    // An emergency change also logs the version that it abandons, whose size is unknown here.
    if (update.emergency) cost.bytes *= 2;
  }
  return costs;
}

}  // namespace

std::vector<ConfigUpdate> SplitUpdate(const ConfigUpdate& update,
                                      const std::map<std::string, config::Reading>& stored) {
  ConfigUpdate empty = update;
  empty.texts.clear();
  empty.formats.clear();
  empty.schemas.clear();
  std::vector<ConfigUpdate> batches;
  std::map<std::string, std::size_t> batch_of;
  BatchCost used;
  for (const auto& [name, cost] : CostsOfUpdate(update, stored)) {
    used = {used.bytes + cost.bytes, used.keys + cost.keys};
    if (batches.empty() || used.bytes > kBatchBytesMax || used.keys > kBatchKeysMax) {
      batches.push_back(empty);
      used = cost;
    }
    batch_of[name] = batches.size() - 1;
  }
  const auto distribute = [&](auto member) {
    for (const auto& entry : update.*member) {
      const auto batch = batch_of.find(config::SplitLayer(entry.first).name);
      if (batch != batch_of.end()) (batches[batch->second].*member).insert(entry);
    }
  };
  distribute(&ConfigUpdate::texts);
  distribute(&ConfigUpdate::formats);
  distribute(&ConfigUpdate::schemas);
  return batches;
}

}  // namespace conclave::ctl
