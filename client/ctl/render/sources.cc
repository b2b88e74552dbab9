#include "client/ctl/render/sources.h"

#include <fmt/format.h>
#include <sys/eventfd.h>

#include <chrono>
#include <map>
#include <mutex>
#include <utility>

#include "base/posix_scoped_fd.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/tool.h"
#include "client/recipes/step_down.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;
using SourceKind = RenderSource::Kind;

constexpr std::size_t kSourceBytesMax = std::size_t{64} << 20;
constexpr std::chrono::milliseconds kSourceSignalPoll{50};

std::string PrefixOfSource(const RenderSource& source) {
  return source.kind == SourceKind::kPrefix ? source.place : source.place + "/";
}

json NoPairs(const RenderSource& source) {
  return source.kind == SourceKind::kGroup ? json::array() : json::object();
}

// `name` is the key without the source's prefix.
void AddSourcePair(json& pairs, const std::string& name, std::string value) {
  if (pairs.is_array()) {
    pairs.push_back(json{{"id", name}, {"value", std::move(value)}});
  } else {
    pairs[name] = std::move(value);
  }
}

// The keys of one source, according to its watch.
struct WatchedPairs {
  void Apply(const Changes& changes) {
    if (changes.reset) *this = {};
    for (const Event& event : changes.events) {
      const KeyValue& pair = event.pair;
      if (const auto old = values.extract(pair.key)) bytes -= pair.key.size() + old.mapped().size();
      if (event.deleted) continue;
      values.emplace(pair.key, pair.value);
      bytes += pair.key.size() + pair.value.size();
    }
    revision = changes.revision;
  }

  std::map<std::string, std::string> values = {};
  std::size_t bytes = 0;
  std::int64_t revision = 0;  // 0 before the first result
};

// Needs no callback thread, which may be busy with a check, and leaves a signal pending.
template <typename T>
Result<T> WaitUnlessInterrupted(Future<T> future, const Signals& signals) {
  while (!future.WaitFor(kSourceSignalPoll)) {
    if (IsInterrupted(signals)) return absl::CancelledError("interrupted");
  }
  return future.Wait();
}

class SourceReader {
 public:
  SourceReader(const Client& client, const Signals& signals) : client_(client), signals_(signals) {}

  absl::StatusOr<json> Read(const RenderSource& source) {
    return source.kind == SourceKind::kLeader ? ReadLeader(source) : ReadPairs(source);
  }

  std::int64_t revision() const { return revision_; }

 private:
  // As in `elect --status`, an oldest key that is no candidate's means that there is no leader.
  absl::StatusOr<json> ReadLeader(const RenderSource& source) {
    const ListOptions oldest{.revision = revision_, .limit = 1, .order = Order::kByCreation};
    const absl::StatusOr<Listing> listing =
        WaitUnlessInterrupted(client_.List(Keys::Prefix(PrefixOfSource(source)), oldest), signals_);
    if (!listing.ok()) return listing.status();
    if (revision_ == 0) revision_ = listing->revision;
    if (listing->pairs.empty()) return json();
    const KeyValue& pair = listing->pairs.front();
    if (pair.lease == 0 || !core::IsCandidateKey(source.place, pair.key)) return json();
    return json{{"value", pair.value}, {"token", pair.create_revision}};
  }

  absl::StatusOr<json> ReadPairs(const RenderSource& source) {
    const std::string prefix = PrefixOfSource(source);
    json pairs = NoPairs(source);
    Pager pager = client_.ListPages(Keys::Prefix(prefix), {.revision = revision_});
    while (true) {
      absl::StatusOr<std::optional<Listing>> page = WaitUnlessInterrupted(pager.Next(), signals_);
      if (!page.ok()) return page.status();
      if (!page->has_value()) return pairs;
      if (revision_ == 0) revision_ = (*page)->revision;
      for (KeyValue& pair : (*page)->pairs) {
        bytes_ += pair.key.size() + pair.value.size();
        if (bytes_ > kSourceBytesMax) {
          return absl::InvalidArgumentError("the sources exceed 64 MiB; choose a longer prefix");
        }
        AddSourcePair(pairs, pair.key.substr(prefix.size()), std::move(pair.value));
      }
    }
  }

  const Client& client_;
  const Signals& signals_;
  std::int64_t revision_ = 0;  // of the first response
  std::size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<SourceValues> ReadSources(const Client& client,
                                         const std::vector<RenderSource>& sources,
                                         const Signals& signals) {
  SourceReader reader(client, signals);
  SourceValues values;
  for (const RenderSource& source : sources) {
    absl::StatusOr<json> value = reader.Read(source);
    if (!value.ok()) {
      return absl::Status(value.status().code(),
                          fmt::format("cannot read the keys under {}: {}", PrefixOfSource(source),
                                      Tool::TextOf(value.status())));
    }
    values.by_name[source.name] = *std::move(value);
  }
  values.revision = reader.revision();
  return values;
}

struct SourceWatch::Shared {
  const ScopedFd wake{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::mutex mutex;
  Events events;
  std::optional<WatchedPairs> pairs;  // unset if the sources must be read from the store
};

SourceWatch::SourceWatch(const Client& client, const std::vector<RenderSource>& sources)
    : client_(client),
      sources_(sources),
      shared_(std::make_shared<Shared>()),
      connection_(client.ObserveConnection()) {
  if (sources.size() == 1 && sources.front().kind != SourceKind::kLeader) shared_->pairs.emplace();
  for (const RenderSource& source : sources) {
    watchers_.push_back(client.Watch(Keys::Prefix(PrefixOfSource(source))));
    watchers_.back().Each([shared = shared_](const absl::StatusOr<Changes>& changes) {
      const std::lock_guard lock(shared->mutex);
      (changes.ok() ? shared->events.changed : shared->events.ended) = true;
      if (changes.ok() && shared->pairs) shared->pairs->Apply(*changes);
      // A read reports both errors.
      if (!changes.ok() || (shared->pairs && shared->pairs->bytes > kSourceBytesMax)) {
        shared->pairs.reset();
      }
      eventfd_write(shared->wake.get(), 1);
    });
  }
  connection_.Each([shared = shared_](const absl::StatusOr<ConnectionStatus>& now) {
    if (!now.ok() || now->state == ConnectionState::kInDoubt) return;
    const std::lock_guard lock(shared->mutex);
    shared->events.connection = now->reason;
    eventfd_write(shared->wake.get(), 1);
  });
}

int SourceWatch::fd() const { return shared_->wake.get(); }

SourceWatch::Events SourceWatch::Take() {
  const std::lock_guard lock(shared_->mutex);
  eventfd_t count = 0;
  eventfd_read(shared_->wake.get(), &count);
  return std::exchange(shared_->events, {});
}

std::optional<SourceValues> SourceWatch::ValuesOfEvents() const {
  const std::lock_guard lock(shared_->mutex);
  const std::optional<WatchedPairs>& watched = shared_->pairs;
  if (!watched || watched->revision == 0 || watched->revision < read_revision_) return std::nullopt;
  const RenderSource& source = sources_.front();
  const std::size_t prefix_size = PrefixOfSource(source).size();
  SourceValues values{.revision = watched->revision};
  json& pairs = values.by_name[source.name] = NoPairs(source);
  for (const auto& [key, value] : watched->values) {
    AddSourcePair(pairs, key.substr(prefix_size), value);
  }
  return values;
}

absl::StatusOr<SourceValues> SourceWatch::Read(const Signals& signals) {
  if (std::optional<SourceValues> values = ValuesOfEvents()) return *std::move(values);
  absl::StatusOr<SourceValues> values = ReadSources(client_, sources_, signals);
  if (values.ok()) read_revision_ = values->revision;
  return values;
}

}  // namespace conclave::ctl
