// The flags that only `config render` has, and the plan that they describe. The flags are for one
// thread. A plan is a plain value, which any thread may read.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/ctl/options.h"
#include "client/ctl/render/sources.h"
#include "client/ctl/render/target_file.h"
#include "client/ctl/render/template.h"

namespace conclave::ctl {

struct RenderOutput {
  std::string path = {};
  std::optional<Template> layout = {};  // none: the file gets the document itself
  FileAttributes attributes = {};
  std::string template_path = {};
};

struct RenderPlan {
  enum class Action { kFollow, kOnce, kDryRun, kPrint };

  bool HasCommand() const { return !check.empty() || !check_in_place.empty() || !reload.empty(); }
  // Returns true if any output has a template.
  bool HasTemplate() const;

  Action action = Action::kFollow;
  std::string configuration = {};  // empty if only sources are rendered
  std::vector<RenderSource> sources = {};
  std::vector<RenderOutput> outputs = {};
  nlohmann::json environment = {};  // as in TemplateContext
  std::string check = {};
  std::string check_in_place = {};
  std::string reload = {};
  std::chrono::nanoseconds debounce{0};
  std::chrono::nanoseconds debounce_max{0};
  bool show_secrets = false;
};

// Returns the outputs with their templates read again, except from pipes. Throws Failure.
std::vector<RenderOutput> WithCurrentTemplates(std::vector<RenderOutput> outputs);

class RenderFlags {
 public:
  // Adds the flags, which must be parsed before Plan is called.
  void AddTo(Flags& flags);
  // Reads the templates, and returns the plan. Throws Failure for a flag that is invalid or would
  // have no effect.
  RenderPlan Plan(const std::vector<std::string>& words) const;

 private:
  std::vector<RenderSource> Sources() const;
  std::vector<RenderOutput> Outputs() const;
  void SetEnvironment(RenderPlan& plan) const;
  void SetAction(RenderPlan& plan) const;
  void SetDebounce(RenderPlan& plan) const;

  RenderPlan plan_;  // the fields that flags set directly
  std::string to_;
  std::string template_;
  std::string mode_;
  std::string owner_;
  std::vector<std::string> files_;
  std::vector<std::string> prefixes_;
  std::vector<std::string> groups_;
  std::vector<std::string> leaders_;
  std::vector<std::string> variables_;
  std::optional<std::chrono::nanoseconds> debounce_;
  std::optional<std::chrono::nanoseconds> debounce_max_;
  bool once_ = false;
  bool dry_run_ = false;
};

}  // namespace conclave::ctl
