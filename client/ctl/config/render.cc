// `config render`: keeps files up to date with a configuration, keys, groups and elections, and
// reloads the service that reads them.
#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_split.h"
#include "client/core/follow_members.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/reading_command.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/render/refresher.h"
#include "client/ctl/render/run_command.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::seconds kDefaultExecTimeout{30};
// For reads without which the rendering can continue.
constexpr std::chrono::seconds kOptionalReadTimeout{1};

class Render : public ReadingCommand {
 public:
  void AddFlags(Flags& flags) override {
    flags_.AddTo(flags);
    ReadingCommand::AddFlags(flags);
  }

  int Run(Tool& tool, const Words& words) override {
    if (WantsJson(tool)) throw Failure(kBadFeature, "config render has no JSON output");
    plan_ = flags_.Plan(words.All());
    CheckFlags();
    if (plan_.action == Action::kDryRun) PrepareDryRun();
    const Signals signals(plan_.action == Action::kFollow ? Signals::Set::kReloadable
                                                          : Signals::Set::kInterrupts);
    const absl::Cleanup finish = [&] {
      refresher_.reset();
      writer_.reset();
      // A signal stays pending until now, so that running commands can see it.
      while (signals.Take()) continue;
    };
    writer_.emplace(plan_, exec_timeout().value_or(kDefaultExecTimeout), signals);
    client_ = &tool.client();
    if (plan_.action == Action::kFollow) return KeepRendering(tool, signals);
    RenderOnce(tool, signals);
    if (plan_.action == Action::kDryRun) PrintDryRun(plan_, writer_->TakeRendered());
    if (plan_.action == Action::kPrint) PrintText(writer_->TakeRendered().at(0).content.bytes);
    return kDone;
  }

 private:
  using Action = RenderPlan::Action;

  void CheckFlags() const {
    if (plan_.configuration.empty() && (HasIdentity() || HasCache() || !layers().empty())) {
      throw Failure(kBadArguments,
                    "--layers, --instance, --labels and --cache-dir need the name of a "
                    "configuration; they do not apply to --prefix, --group and --leader");
    }
    if (plan_.action != Action::kFollow && plan_.action != Action::kDryRun && HasIdentity()) {
      throw Failure(
          kBadArguments,
          fmt::format("{} takes no part in rollouts, so it takes no --instance or --labels",
                      plan_.action == Action::kOnce ? "--once" : "--to -"));
    }
    health().Validate(SidecarHealthFlags());
    const bool reports = plan_.action == Action::kFollow || plan_.action == Action::kDryRun;
    if (!health().commands.empty() && (!reports || plan_.configuration.empty())) {
      throw Failure(kBadArguments,
                    "--health-check reports to the status and the rollouts of a configuration, so "
                    "it needs a name, and neither --once nor --to -");
    }
    if (exec_timeout() && !plan_.HasCommand()) {
      throw Failure(kBadArguments, "--exec-timeout needs --check or --reload");
    }
  }

  // A dry run takes the command line of the real one, and says which parts it leaves out.
  void PrepareDryRun() {
    if (plan_.HasCommand() || !health().commands.empty()) {
      PrintNotice("--dry-run runs no check and no reload");
    }
    if (HasCache()) PrintNotice("--dry-run does not use --cache-dir");
    if (HasIdentity()) {
      PrintNotice("--dry-run shows the version in force, whatever --instance and --labels are");
    }
    DisableCache();
  }

  int KeepRendering(Tool& tool, const Signals& signals) {
    const bool has_configuration = !plan_.configuration.empty();
    if (!plan_.sources.empty()) core::FollowCheckedMembers(*client_);
    debounce_.emplace(plan_.debounce, plan_.debounce_max);
    refresher_.emplace(*client_, plan_, *writer_, signals);
    // The reader starts after the sources are known, so that it rejects no version for their lack.
    while (!has_configuration || !refresher_->has_sources()) {
      const Pause pause = Maintain();
      if (has_configuration && refresher_->has_sources()) break;
      std::array<pollfd, 2> events{{{signals.fd(), POLLIN, 0}, {pause.until_readable, POLLIN, 0}}};
      poll(events.data(), events.size(), static_cast<int>(pause.longest.count()));
      if (events[0].revents != 0) return kDone;
    }
    return Follow(tool, plan_.configuration, Mode::kInstance, signals);
  }

  void RenderOnce(Tool& tool, const Signals& signals) {
    const auto fail = [&signals](int status, const absl::Status& error) {
      throw Failure(IsInterrupted(signals) ? kInterrupted : status, std::string(error.message()));
    };
    absl::StatusOr<SourceValues> sources = ReadSources(*client_, plan_.sources, signals);
    // With a configuration this writes nothing, because no version is accepted yet.
    const absl::Status written = sources.ok() ? writer_->Refresh(*sources) : absl::OkStatus();
    if (sources.ok() && !plan_.configuration.empty()) {
      Follow(tool, plan_.configuration, Mode::kOnce, signals);
      return;
    }
    if (const absl::Status reloaded = writer_->Reload(""); !reloaded.ok()) fail(kError, reloaded);
    if (!written.ok()) fail(kInvalidInput, written);
    if (sources.ok()) return;
    const bool unreachable =
        absl::IsUnavailable(sources.status()) || absl::IsDeadlineExceeded(sources.status());
    fail(unreachable ? kBadConnection : kError, sources.status());
  }

  // A missing layer is no error, because a fleet may name layers that only some hosts have.
  void WarnOfMissingLayers(const config::Texts& texts) {
    std::vector<std::string> missing = absl::StrSplit(layers(), ',', absl::SkipEmpty());
    for (const auto& layer : texts.layers) std::erase(missing, layer.first);
    if (std::exchange(missing_layers_, missing) == missing || missing.empty()) return;
    const std::string prefix = config::LayersPrefix(texts.name);
    const Listing stored = client_->WithTimeout(kOptionalReadTimeout)
                               .List(Keys::Prefix(prefix), {.keys_only = true})
                               .Wait()
                               .value_or(Listing());
    ConfigTexts documents;
    for (const KeyValue& pair : stored.pairs) {
      documents[texts.name + "@" + pair.key.substr(prefix.size())];
    }
    for (const std::string& layer : missing) {
      documents.erase(texts.name + "@" + layer);  // a staged version may lack it
      Warn(NoSuchLayer(texts.name, layer, documents));
    }
  }

  // Returns the revisions of the document and its layers, or nothing if they cannot be read.
  std::optional<std::vector<std::int64_t>> ReadRevisions() const {
    Txn txn;
    txn.Then(GetOp(config::DocumentKey(plan_.configuration), {.keys_only = true}));
    const std::vector<std::string> names = absl::StrSplit(layers(), ',', absl::SkipEmpty());
    for (const std::string& layer : names) {
      txn.Then(GetOp(config::LayersPrefix(plan_.configuration) + layer, {.keys_only = true}));
    }
    const auto result = client_->WithTimeout(kOptionalReadTimeout).Commit(std::move(txn)).Wait();
    if (!result.ok()) return std::nullopt;
    std::vector<std::int64_t> revisions;
    for (const OpResult& each : result->results) {
      const std::vector<KeyValue>& pairs = std::get<Listing>(each).pairs;
      revisions.push_back(pairs.empty() ? 0 : pairs.front().mod_revision);
    }
    return revisions;
  }

  // Waits for --debounce, and returns true if a key of the reader has changed meanwhile. The reader
  // then reads again, so this version can be skipped.
  bool IsSuperseded(const Signals& signals) {
    const Debounce::Time due = debounce_->OnChange(std::chrono::steady_clock::now());
    const auto before = ReadRevisions();
    const auto left = due - std::chrono::steady_clock::now();
    pollfd signal{signals.fd(), POLLIN, 0};
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(left).count();
    if (poll(&signal, 1, static_cast<int>(std::max<std::int64_t>(0, wait))) > 0) return true;
    if (!before || debounce_->IsOverdue(std::chrono::steady_clock::now())) return false;
    const auto after = ReadRevisions();
    return after && after != before;
  }

  absl::StatusOr<std::string> Prepare(const config::Texts& texts, const nlohmann::json& value,
                                      const Signals& signals) override {
    // The first version and the steps of a rollout do not wait.
    const bool waits = debounce_ && plan_.debounce.count() > 0 && may_wait_ && !texts.staged;
    if (waits && IsSuperseded(signals)) return absl::CancelledError("superseded");
    if (debounce_) debounce_->Reset();
    WarnOfMissingLayers(texts);
    absl::StatusOr<std::string> accepted = writer_->Accept(texts, value);
    if (!accepted.ok()) return accepted;
    may_wait_ = !texts.staged;
    SetOverwritten("");
    return accepted;
  }

  absl::Status Apply(const std::string& version, const Signals&) override {
    return writer_->Reload(version);
  }

  bool MayHaveOwnSecrets() const override { return !plan_.environment.empty(); }

  Pause Maintain() override {
    const std::chrono::milliseconds longest = refresher_->Step();
    const std::string path = writer_->FindOverwritten();
    SetOverwritten(path.empty() ? ""
                                : path +
                                      " was changed by another program; send SIGHUP to `config "
                                      "render` to write it again");
    return {.longest = longest, .until_readable = refresher_->fd(), .note = refresher_->errors()};
  }

  RenderFlags flags_;
  RenderPlan plan_;
  const Client* client_ = nullptr;
  std::optional<FileWriter> writer_;
  std::optional<Refresher> refresher_;
  // Prepare uses these.
  std::optional<Debounce> debounce_;
  bool may_wait_ = false;
  std::vector<std::string> missing_layers_;
};

}  // namespace

std::unique_ptr<Command> MakeConfigRender() { return std::make_unique<Render>(); }

}  // namespace conclave::ctl
