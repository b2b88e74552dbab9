#include "server/stages/store_machine.h"

#include <fmt/format.h>

#include <optional>
#include <string>

#include "base/seeded_bug.h"
#include "kvstore/command_check.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/snapshot.h"
#include "kvstore/mvcc/keys.h"
#include "server/stages/command_proposer.h"

namespace conclave::server {

namespace {

// Closing a replaced engine may block, so the main event loop must not be its last owner.
class OutgoingEngine : public OutgoingSnapshot {
 public:
  explicit OutgoingEngine(std::shared_ptr<kv::Engine> engine)
      : engine_(std::move(engine)), reader_(engine_->NewView()) {}

  uint64_t SizeBytes() const override { return engine_->SizeBytes(); }

  // The encoding is the receiver's EngineLoader::pointer_bytes_min.
  void SetEncoding(uint64_t encoding) override {
    if (encoding != 0) reader_.SendPointers({&kv::kHistoryPrefix, 1}, encoding);
  }

  absl::StatusOr<std::string> Read(std::string_view after_key, size_t bytes_max) override {
    std::optional<Ahead> ahead = std::exchange(ahead_, std::nullopt);
    const bool fits = ahead && ahead->after_key == after_key && ahead->bytes_max <= bytes_max;
    if (!status_.ok()) return status_;
    if (fits) return std::move(ahead->chunk);
    std::string chunk = Next(after_key, bytes_max);
    if (!status_.ok()) return status_;
    return chunk;
  }

  void ReadAhead(size_t bytes_max) override {
    const std::string after_key = reader_.last_key();
    ahead_ = Ahead{after_key, bytes_max, Next(after_key, bytes_max)};
  }

 private:
  struct Ahead {
    std::string after_key;
    size_t bytes_max = 0;
    std::string chunk;
  };

  std::string Next(std::string_view after_key, size_t bytes_max) {
    kv::CorruptionGuard guard;
    std::string chunk = reader_.Next(after_key, bytes_max);
    status_.Update(guard.status());
    return chunk;
  }

  const std::shared_ptr<kv::Engine> engine_;  // outlives the reader's view
  kv::SnapshotReader reader_;
  std::optional<Ahead> ahead_;
  absl::Status status_;  // final, because the reader's totals include the corrupt rows
};

// The last write of a healthy store. A later state of the same history has it too, unless it is
// compacted. This finds a rolled-back majority for which RollbackGuard has no marks.
struct LastWrite {
  // Returns nothing if the event is compacted or corrupt.
  std::optional<std::string> ReadIn(const kv::EngineReader& reader) const {
    kv::CorruptionGuard guard;
    std::optional<std::string> row = reader.Get(kv::HistoryKey({.main = revision}));
    return guard.status().ok() ? row : std::nullopt;
  }
  bool IsMissingIn(const kv::Store& store, const kv::Engine& engine) const {
    const std::optional<std::string> theirs = ReadIn(engine);
    return store.revision() < revision || (event && theirs && *event != *theirs);
  }

  int64_t revision = 0;
  std::optional<std::string> event = {};
};

class IncomingEngine : public IncomingSnapshot {
 public:
  explicit IncomingEngine(const StoreMachine::Parts& parts)
      : home_(parts.home), installed_(parts.installed), contradicted_(parts.contradicted) {
    if (parts.is_quarantined() || SEEDED_BUG(kContradictionIgnored) ||
        SEEDED_BUG(kHistoriesNotCompared)) {
      return;
    }
    last_write_.revision = parts.store->revision();
    present_ = *parts.engine;
  }

  uint64_t encoding() const override { return home_->pointer_bytes_min(); }

  void Start() override {
    if (present_ != nullptr) last_write_.event = last_write_.ReadIn(*present_->NewView());
    present_ = nullptr;
    absl::StatusOr<std::unique_ptr<kv::EngineLoader>> loader = home_->StartLoading();
    started_ = loader.status();
    if (!started_.ok()) return;
    loader_ = *std::move(loader);
    writer_ = std::make_unique<kv::SnapshotWriter>(loader_.get());
  }

  absl::StatusOr<Progress> Write(std::string_view chunk, const raft::LogStart& expected) override {
    if (!started_.ok()) return started_;
    if (absl::Status status = writer_->Write(chunk); !status.ok()) return status;
    Progress progress{.last_key = writer_->last_key(), .finished = writer_->finished()};
    if (!progress.finished) return progress;
    if (absl::Status status = Finish(expected); !status.ok()) return status;
    return progress;
  }

  absl::Status Discard() override {
    Close();
    return home_->DropIncoming();
  }

  absl::Status Commit() override {
    if (absl::Status status = home_->Adopt(); !status.ok()) return status;
    absl::StatusOr<std::unique_ptr<kv::Engine>> engine = home_->Open();
    if (!engine.ok()) return engine.status();
    engine_ = *std::move(engine);
    return absl::OkStatus();
  }

  void Activate(const raft::LogStart& start) override { installed_(start, std::move(engine_)); }

 private:
  // Verifies the engine, makes it durable and closes it.
  absl::Status Finish(const raft::LogStart& expected) {
    const absl::StatusOr<kv::Engine*> loaded = loader_->Finish();
    if (!loaded.ok()) return loaded.status();
    kv::Engine& engine = **loaded;
    const absl::StatusOr<kv::LogPosition> position =
        kv::Store::MarkInstalled(&engine, raft::EncodeConfiguration(expected.configuration));
    if (!position.ok()) return position.status();
    const bool matches =
        position->index == expected.index.value() && position->term == expected.term.value();
    if (!matches && !SEEDED_BUG(kSnapshotPositionLate)) {
      return absl::DataLossError(fmt::format("its applied index is {}, expected {}",
                                             position->index, expected.index.value()));
    }
    if (absl::Status opens = CheckStore(engine); !opens.ok()) return opens;
    if (!SEEDED_BUG(kSnapshotNotFlushed)) engine.Flush();
    // A lack of space shows only now, because earlier writes may have stayed in memory.
    absl::Status space = engine.CheckSpace();
    if (space.ok()) Close();
    return space;
  }

  // Checks that this member can start on the engine, because installing it cannot be undone.
  absl::Status CheckStore(kv::Engine& engine) {
    kv::StoreOptions options;
    options.record_cache_bytes = 0;
    const absl::StatusOr<std::unique_ptr<kv::Store>> store = kv::Store::Open(&engine, options, {});
    if (!store.ok()) return store.status();
    if (last_write_.IsMissingIn(**store, engine)) {
      contradicted_();
      return absl::DataLossError(
          fmt::format("it lacks this member's write of revision {}", last_write_.revision));
    }
    const std::string configuration = (*store)->position().configuration;
    if (configuration.empty()) return absl::OkStatus();
    return raft::DecodeConfiguration(configuration).status();
  }

  void Close() {
    writer_ = nullptr;
    loader_ = nullptr;
    engine_ = nullptr;
  }

  kv::EngineHome* const home_;
  const StoreMachine::Installed installed_;
  const std::function<void()> contradicted_;
  std::shared_ptr<kv::Engine> present_;  // until Start has read its last write
  LastWrite last_write_;
  absl::Status started_;
  std::unique_ptr<kv::Engine> engine_;  // once it is committed
  std::unique_ptr<kv::EngineLoader> loader_;
  std::unique_ptr<kv::SnapshotWriter> writer_;
};

}  // namespace

StatePosition PositionOf(const kv::Store& store) {
  kv::LogPosition position = store.position();
  return {raft::LogIndex(position.index), raft::Term(position.term),
          std::move(position.configuration)};
}

absl::Status StoreMachine::Check(std::string_view command) const {
  return kv::CheckCommand(command);
}

bool StoreMachine::IsControl(std::string_view command) const {
  const absl::StatusOr<kv::Command> decoded = kv::DecodeCommand(command);
  return decoded.ok() && IsControlCommand(decoded->header.kind, decoded->request);
}

StateMachine::Work StoreMachine::Flush() {
  return [engine = *parts_.engine] {
    engine->Flush();
    return absl::OkStatus();
  };
}

std::unique_ptr<OutgoingSnapshot> StoreMachine::ReadSnapshot() {
  return std::make_unique<OutgoingEngine>(*parts_.engine);
}

std::unique_ptr<IncomingSnapshot> StoreMachine::ReceiveSnapshot() {
  return std::make_unique<IncomingEngine>(parts_);
}

}  // namespace conclave::server
