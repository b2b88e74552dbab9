// The file that holds the last good texts of a configuration, so that a service starts when no
// server answers, and so that it gets away from a document that crashes it.
//
// A new version is on trial until a process has run with it for kTrialTime. If two processes in a
// row die before that, the next one takes the version that passed last, and refuses the other until
// something newer is published. If that does not help either, the configuration is not the cause:
// then the store's is taken again, and deaths count once a process has run for kTrialTime.
//
// The reader removes a version that the store has withdrawn (last_good_review.h).
//
// Of several processes with one file only the one that holds its lock counts and writes. Another
// one takes over when it has exited. All calls block; one at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "base/time.h"
#include "client/documents/texts.h"

namespace conclave::config {

inline constexpr Duration kTrialTime = Seconds(10);

struct SavedTexts {
  Texts texts = {};
  std::int64_t confirmed_ms = 0;  // when the store last had them, by the wall clock

  friend bool operator==(const SavedTexts&, const SavedTexts&) = default;
};

// What is known of the versions, and what follows from it. A plain value.
class Trials {
 public:
  enum class Phase {
    kTrial,     // the newest version is used
    kFellBack,  // two processes have died with it: the one that passed is used
    kGivenUp,   // two have died with that one as well, or there was none
  };

  // A process begins: one that ended without a word has died.
  void Start();
  // What a process should use while the store has these texts.
  const SavedTexts& Choose(SavedTexts from_store);
  // Likewise while no server answers; null if nothing was saved.
  const SavedTexts* Choose();
  // The last version that passed; null if none did.
  const SavedTexts* passed() const { return passed_.has_value() ? &*passed_ : nullptr; }
  // The texts that were chosen are used from now on; they have been for kTrialTime; or the process
  // ends in good order.
  void Begin();
  void Pass();
  void End() { running_ = false; }
  // The store has the newest texts now.
  void Confirm(std::int64_t now_ms) { newest_->confirmed_ms = now_ms; }

  // Forgets the versions that were not saved with exactly these layers, in this order.
  void KeepOnly(const std::vector<std::string>& layers);

  // Forgets a version, so that no process starts with it.
  void Forget(const Texts& withdrawn);
  // Gives up a fallback to this version that is due or under way, but keeps the version.
  void DoNotFallBackTo(const Texts& texts);

  // Returns the saved versions, of which there are at most two.
  std::vector<Texts> versions() const;
  // Returns true if Choose would return the version that passed in place of the newest.
  bool may_fall_back() const;
  bool empty() const { return !newest_.has_value(); }
  bool on_trial() const { return running_; }
  Phase phase() const { return phase_; }

  std::string ToJson() const;
  static absl::StatusOr<Trials> Parse(std::string_view json);

  friend bool operator==(const Trials&, const Trials&) = default;

 private:
  const SavedTexts& Chosen();

  std::optional<SavedTexts> newest_;
  std::optional<SavedTexts> passed_;
  Phase phase_ = Phase::kTrial;
  std::int64_t deaths_ = 0;  // in a row, in this phase
  bool running_ = false;     // a process is on trial; or it was, and has died
};

class LastGoodFile {
 public:
  enum class Role {
    kNone,     // nothing is kept
    kWriter,   // this process holds the lock
    kStandby,  // another process held it at the last attempt
    kFailing,  // the lock or the last write has failed, and each Save tries both again
  };

  // The file is DIRECTORY/NAME.json, with characters such as '/' written as %2F. With layers or a
  // key namespace it is NAME@HASH.json, so each combination has its own. An empty directory:
  // nothing is kept.
  LastGoodFile(FileSystem* files, std::string directory, std::string_view name,
               std::vector<std::string> layers = {}, std::string_view key_namespace = "");

  const std::string& path() const { return path_; }
  // Reads it and tries to lock it. NotFound if there is none; else what is wrong with the file,
  // which is not used then.
  absl::Status Open();
  Trials& trials() { return trials_; }
  // Writes the file, unless another process is its writer.
  absl::Status Save();
  // Tries to become the writer, and then writes what Save could not.
  void TakeOver();

  Role role() const { return role_; }
  // Returns why the role is kFailing, or an empty string.
  const std::string& trouble() const { return trouble_; }

 private:
  void Lock();
  void Fail(const absl::Status& error);

  FileSystem* const files_;
  const std::string directory_;
  const std::vector<std::string> layers_;
  std::string path_;
  // Earlier releases wrote NAME.json with any layers. Empty with a namespace, which they lacked.
  std::string shared_path_;
  std::unique_ptr<DirectoryLock> lock_;
  Role role_ = Role::kNone;
  std::string trouble_;
  bool unsaved_ = false;
  Trials trials_;
};

}  // namespace conclave::config
