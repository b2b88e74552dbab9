// The content of the files of `config render`, and the differences that a dry run shows. Any
// thread.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/render/render_flags.h"
#include "client/documents/schema/secrets.h"
#include "client/documents/texts.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// One version of the configuration, with its layers merged.
struct RenderedVersion {
  config::Texts texts = {};
  nlohmann::json value = {};
  config::Secrets secrets = {};
};

struct RenderedFile {
  FileContent content = {};
  // The content with masks for the secrets. It is set if the schema marks any, and is empty if the
  // template cannot be rendered with masks.
  std::optional<std::string> masked = {};
};

// Returns the content of each output of the plan, and adds likely mistakes to `warnings`. `version`
// is null if the plan has no configuration. InvalidArgument: a template or a conversion failed.
absl::StatusOr<std::vector<RenderedFile>> RenderOutputs(const RenderPlan& plan,
                                                        const RenderedVersion* version,
                                                        const nlohmann::json& sources,
                                                        std::vector<std::string>& warnings);

// Returns a unified diff in which each line is cut where it stops matching the lines of `masked`.
// That also hides the secrets of the old file, which no longer are in the configuration.
std::string MaskRenderedDiff(const std::string& diff, const std::string& masked);

// Prints how the files would change. Throws Failure if one cannot be read.
void PrintDryRun(const RenderPlan& plan, const std::vector<RenderedFile>& files);

// Returns the parts of the files on disk that a dry run would mask. They may be earlier secrets,
// which the current version no longer knows.
std::set<std::string> PossibleOldSecrets(const RenderPlan& plan,
                                         const std::vector<RenderedFile>& files);

}  // namespace conclave::ctl
