// The steps of a Reader that run beside the lane, because they call the user's code or use the
// cache file. They turn texts into the reader's value.
#include <fmt/format.h>

#include <utility>

#include "client/config/reader_state.h"
#include "client/documents/schema/secrets.h"

namespace conclave::config {

absl::StatusOr<std::shared_ptr<const void>> Reader::State::Accept(const Texts& texts) const {
  const Merged merged = Merge(texts);
  if (!merged.faults.empty()) return absl::InvalidArgumentError(TextOf(merged.faults));
  absl::StatusOr<std::shared_ptr<const void>> accepted = consumer != nullptr
                                                             ? consumer->Accept(texts, merged.value)
                                                             : request.accept(merged.value.dump());
  if (accepted.ok() || (consumer != nullptr && absl::IsCancelled(accepted.status())))
    return accepted;
  // The reason appears in reports and in the history.
  const std::string reason =
      Secrets(texts.schema).MaskCopies(std::string(accepted.status().message()), merged.value);
  return absl::InvalidArgumentError(fmt::format("{}: {}", texts.name, reason));
}

Verdict Reader::State::Judge(const Texts& texts) {
  const std::int64_t now_ms = core.clock().WallMilliseconds();
  const Trials before = file.trials();
  const SavedTexts& chosen = file.trials().Choose({.texts = texts, .confirmed_ms = now_ms});
  const bool fell_back = file.trials().phase() == Trials::Phase::kFellBack;
  // Before the user's code sees it, which may be what it kills.
  file.trials().Begin();
  Save();
  Verdict verdict{.refusal = "", .on_trial = file.trials().on_trial()};
  if (fell_back) {
    verdict.refusal = fmt::format("two consecutive processes died within {} s of applying it",
                                  kTrialTime / Seconds(1));
  }
  if (used.has_value() && SameVersion(*used, chosen.texts)) {
    const std::lock_guard lock(mutex);
    if (!fell_back) shown.source = ConfigSource::kStore;
    return verdict;
  }
  absl::StatusOr<std::shared_ptr<const void>> accepted = Accept(chosen.texts);
  if (!accepted.ok()) {
    file.trials() = before;
    Save();
    return {.refusal = std::string(accepted.status().message()),
            .on_trial = before.on_trial(),
            .cancelled = absl::IsCancelled(accepted.status())};
  }
  if (fell_back && !used.has_value()) verdict.cached_ms = chosen.confirmed_ms;
  used = chosen.texts;
  Use(*std::move(accepted), {.version = chosen.texts.version, .revision = chosen.texts.revision});
  return verdict;
}

absl::Status Reader::State::UseFile(const Texts&) {
  if (used.has_value()) return absl::OkStatus();
  const Trials before = file.trials();
  const SavedTexts* chosen = file.trials().Choose();
  if (chosen == nullptr && withdrawn_version.has_value()) {
    return absl::NotFoundError(fmt::format("its version {} was withdrawn", *withdrawn_version));
  }
  if (chosen == nullptr) return absl::NotFoundError("there is no last good version");
  file.trials().Begin();
  Save();
  absl::StatusOr<std::shared_ptr<const void>> accepted = Accept(chosen->texts);
  if (!accepted.ok()) {
    // This program wants more of it than the one that saved it. An older one may do.
    file.trials() = before;
    Save();
    chosen = file.trials().passed();
    if (chosen == nullptr) return accepted.status();
    accepted = Accept(chosen->texts);
    if (!accepted.ok()) return accepted.status();
  }
  used = chosen->texts;
  Use(*std::move(accepted), {.version = chosen->texts.version,
                             .revision = chosen->texts.revision,
                             .source = ConfigSource::kFile});
  const std::lock_guard lock(mutex);
  confirmed_ms = chosen->confirmed_ms;
  file_value_on_trial = file.trials().on_trial();
  return absl::OkStatus();
}

absl::Status Reader::State::UseFallback(const Texts&) {
  if (!used.has_value() && request.fallback != nullptr) {
    Use(request.fallback, {.source = ConfigSource::kFallback});
  }
  return absl::OkStatus();
}

void Reader::State::Use(std::shared_ptr<const void> now, const ConfigState& from) {
  std::shared_ptr<const void> before;  // its destructor is the user's, so it outlives the lock
  const std::lock_guard lock(mutex);
  before = std::exchange(value, now);
  shown.version = from.version;
  shown.revision = from.revision;
  shown.source = from.source;
  if (from.source == ConfigSource::kStore) shown.refused.reset();
  if (before == nullptr || !listener) return;
  tell = [call = listener, before = std::move(before), now = std::move(now)] { call(before, now); };
}

Reader::State::Activation Reader::State::Activate(const Texts&) {
  std::shared_ptr<const void> now = Value();
  absl::Status status = consumer->Activate(now.get());
  if (status.ok()) in_effect = now;
  static_cast<void>(Announce({}));
  return {std::move(now), std::move(status)};
}

absl::Status Reader::State::Announce(const Texts&) {
  std::optional<ConfigStaleness> now;
  std::string trouble_now;
  {
    const std::lock_guard lock(mutex);
    now = staleness;
    trouble_now = trouble;
  }
  if (std::exchange(announced_trouble, trouble_now) != trouble_now && consumer != nullptr) {
    consumer->OnTrouble(trouble_now);
  }
  // The service is not current before it has the current value.
  if (!now.has_value() && consumer != nullptr && in_effect != Value()) return absl::OkStatus();
  if (std::exchange(announced_staleness, now) == now) return absl::OkStatus();
  if (consumer != nullptr) consumer->OnStaleness(now);
  if (staleness_listener) tell = [call = staleness_listener, now] { call(now); };
  return absl::OkStatus();
}

}  // namespace conclave::config
