#include "client/ctl/config/folder_rollouts.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/config/core_backend.h"
#include "client/core/runtime.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"
#include "client/documents/store/publisher.h"

namespace conclave::ctl {
namespace {

// The mark is a part of the ID, because controllers of earlier releases drop unknown fields.
constexpr char kFolderIdPrefix[] = "apply-";

class FolderBackend final : public config::CoreBackend {
 public:
  using CoreBackend::CoreBackend;
  std::string NewUpdateId() override { return kFolderIdPrefix + CoreBackend::NewUpdateId(); }
};

Co<absl::StatusOr<std::vector<ConfigResult>>> PublishFolder(FolderBackend backend,
                                                            ConfigUpdate update) {
  auto publish = config::Publish(backend, std::move(update));
  auto results = co_await publish;
  co_return results;
}

// Returns `texts` with the changes that the update has for the configuration `name`.
ConfigTexts UpdatedTexts(ConfigTexts texts, const std::string& name, const ConfigUpdate& update) {
  for (const auto& [document, text] : update.texts) {
    if (config::SplitLayer(document).name != name) continue;
    texts.erase(document);
    if (text.has_value()) texts[document] = *text;
  }
  return texts;
}

}  // namespace

ConfigResult StartFolderRollout(const Client& client, ConfigUpdate update) {
  const auto start = [update = std::move(update), timeout = client.timeout()](
                         core::Core& core, internal::PendingBase::Impl* pending) {
    return PublishFolder(FolderBackend(&core, timeout, core::AsideFor(pending)), update);
  };
  const auto results = client.runtime()->Run<std::vector<ConfigResult>>(start).Wait();
  if (!results.ok()) FailConfig(results.status());
  return results->front();
}

bool RevertsFolderRollout(const config::Reading& stored, const ConfigUpdate& update) {
  const std::optional<config::Stage> stage = config::StageUnderWay(stored);
  if (!stage || !stage->id.starts_with(kFolderIdPrefix)) return false;
  const ConfigTexts in_force = config::TextsOf(stored);
  if (UpdatedTexts(in_force, stored.name, update) != in_force) return false;
  // The revert of a new layer leaves no file. Another text without a file is not this folder's.
  const ConfigTexts& staged = stage->version.documents;
  return UpdatedTexts(staged, stored.name, update) != staged ||
         std::ranges::any_of(staged,
                             [&](const auto& each) { return !in_force.contains(each.first); });
}

std::optional<config::Stage> TakeRepeatedRollout(const config::Reading& stored,
                                                 ConfigUpdate& update) {
  std::optional<config::Stage> stage = config::StageUnderWay(stored);
  if (!stage) return std::nullopt;
  const ConfigTexts in_force = config::TextsOf(stored);
  if (UpdatedTexts(in_force, stored.name, update) != stage->version.documents) return std::nullopt;
  for (const auto& [document, text] : stage->version.documents) update.texts.erase(document);
  for (const auto& [document, text] : in_force) update.texts[document] = text;
  return stage;
}

}  // namespace conclave::ctl
