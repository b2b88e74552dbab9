#include "client/config/last_good.h"

#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "client/documents/json_text.h"

namespace conclave::config {
namespace {

using nlohmann::json;

constexpr int kFormat = 1;
// The same content. Earlier releases reject this number, and would ignore "document_format".
constexpr int kFormatWithDocumentFormat = 2;
constexpr std::int64_t kDeathsMax = 2;

std::string Sha256Of(const std::string& text) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest);
  std::string hex;
  for (const unsigned char byte : digest) hex += fmt::format("{:02x}", byte);
  return hex;
}

json JsonOf(const std::optional<SavedTexts>& saved) {
  if (!saved.has_value()) return nullptr;
  const Texts& texts = saved->texts;
  json object{{"name", texts.name},
              {"document", texts.document},
              {"layers", texts.layers},
              {"version", texts.version},
              {"revision", texts.revision},
              {"staged", texts.staged},
              {"confirmed_ms", saved->confirmed_ms}};
  if (texts.schema.has_value()) object["schema"] = *texts.schema;
  if (!texts.format.empty()) object["document_format"] = texts.format;
  return object;
}

std::optional<SavedTexts> SavedOf(const json& object) {
  if (object.is_null()) return std::nullopt;
  SavedTexts saved{.texts = {.name = object.at("name"),
                             .document = object.at("document"),
                             .layers = object.at("layers").get<decltype(Texts::layers)>(),
                             .version = object.at("version"),
                             .revision = object.at("revision"),
                             .staged = object.at("staged"),
                             .format = object.value("document_format", "")},
                   .confirmed_ms = object.at("confirmed_ms")};
  if (object.contains("schema")) saved.texts.schema = object.at("schema").get<std::string>();
  return saved;
}

// Earlier releases read a document as YAML if its name says so, and otherwise as JSON.
bool NeedsDocumentFormat(const std::optional<SavedTexts>& saved) {
  if (!saved.has_value() || saved->texts.format.empty()) return false;
  const std::string& name = saved->texts.name;
  return saved->texts.format !=
         (name.ends_with(".yaml") || name.ends_with(".yml") ? "yaml" : "json");
}

// A slash, and what shells and other systems' file names have a meaning for.
std::string FileNameOf(std::string_view name) {
  std::string file;
  for (const char c : name) {
    const bool plain = std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' ||
                       (c == '.' && !file.empty());
    file += plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return file;
}

}  // namespace

// ---- Trials. ----

void Trials::Start() {
  if (std::exchange(running_, false)) ++deaths_;
}

const SavedTexts& Trials::Chosen() {
  if (deaths_ >= kDeathsMax) {
    deaths_ = 0;
    phase_ = phase_ == Phase::kTrial && passed_.has_value() ? Phase::kFellBack : Phase::kGivenUp;
  }
  return phase_ == Phase::kFellBack ? *passed_ : *newest_;
}

const SavedTexts& Trials::Choose(SavedTexts from_store) {
  if (!newest_.has_value() || !SameVersion(newest_->texts, from_store.texts)) {
    newest_ = std::move(from_store);
    phase_ = Phase::kTrial;
    deaths_ = 0;
  }
  return Chosen();
}

const SavedTexts* Trials::Choose() { return newest_.has_value() ? &Chosen() : nullptr; }

void Trials::Begin() {
  const bool proven =
      phase_ == Phase::kTrial && passed_.has_value() && SameVersion(passed_->texts, newest_->texts);
  running_ = phase_ != Phase::kGivenUp && !proven;
}

void Trials::Pass() {
  running_ = false;
  deaths_ = 0;
  if (phase_ == Phase::kFellBack) return;
  passed_ = newest_;
  phase_ = Phase::kTrial;
}

void Trials::Forget(const Texts& withdrawn) {
  const auto is_it = [&withdrawn](const std::optional<SavedTexts>& saved) {
    return saved.has_value() && SameVersion(saved->texts, withdrawn);
  };
  if (is_it(passed_)) {
    DoNotFallBackTo(withdrawn);
    passed_.reset();
  }
  if (!is_it(newest_)) return;
  Trials kept;
  kept.newest_ = kept.passed_ = passed_;
  *this = std::move(kept);
}

void Trials::DoNotFallBackTo(const Texts& texts) {
  if (!may_fall_back() || !SameVersion(passed_->texts, texts)) return;
  phase_ = Phase::kGivenUp;
  deaths_ = 0;
}

std::vector<Texts> Trials::versions() const {
  std::vector<Texts> all;
  if (newest_.has_value()) all.push_back(newest_->texts);
  if (passed_.has_value() && (all.empty() || !SameVersion(all[0], passed_->texts))) {
    all.push_back(passed_->texts);
  }
  return all;
}

bool Trials::may_fall_back() const {
  return passed_.has_value() &&
         phase_ == (deaths_ >= kDeathsMax ? Phase::kTrial : Phase::kFellBack);
}

void Trials::KeepOnly(const std::vector<std::string>& layers) {
  const auto fits = [&](const std::optional<SavedTexts>& saved) {
    return !saved.has_value() ||
           std::equal(
               layers.begin(), layers.end(), saved->texts.layers.begin(), saved->texts.layers.end(),
               [](const std::string& name, const auto& layer) { return name == layer.first; });
  };
  if (fits(newest_) && fits(passed_)) return;
  Trials kept;
  if (fits(passed_)) kept.passed_ = passed_;
  kept.newest_ = fits(newest_) ? newest_ : kept.passed_;
  *this = std::move(kept);
}

std::string Trials::ToJson() const {
  const int format = NeedsDocumentFormat(newest_) || NeedsDocumentFormat(passed_)
                         ? kFormatWithDocumentFormat
                         : kFormat;
  const json content{{"newest", JsonOf(newest_)},
                     {"passed", JsonOf(passed_)},
                     {"phase", static_cast<int>(phase_)},
                     {"deaths", deaths_},
                     {"running", running_}};
  return JsonText(
      {{"format", format}, {"sha256", Sha256Of(JsonText(content))}, {"content", content}},
      /*indent=*/1);
}

absl::StatusOr<Trials> Trials::Parse(std::string_view text) {
  try {
    const json file = json::parse(text);
    if (file.at("format") != kFormat && file.at("format") != kFormatWithDocumentFormat) {
      return absl::FailedPreconditionError(
          fmt::format("it has format {}, and this program reads formats up to {}",
                      JsonText(file.at("format")), kFormatWithDocumentFormat));
    }
    const json& content = file.at("content");
    if (file.at("sha256") != Sha256Of(JsonText(content))) {
      return absl::DataLossError("checksum mismatch");
    }
    Trials trials;
    trials.newest_ = SavedOf(content.at("newest"));
    trials.passed_ = SavedOf(content.at("passed"));
    trials.phase_ = static_cast<Phase>(content.at("phase").get<int>());
    trials.deaths_ = content.at("deaths");
    trials.running_ = content.at("running");
    if (trials.phase_ == Phase::kFellBack && !trials.passed_.has_value()) {
      return absl::DataLossError("it does not contain the version that it names");
    }
    return trials;
  } catch (const json::exception& error) {  // tidy: allow(exceptions) nlohmann/json reports so
    return absl::DataLossError(error.what());
  }
}

// ---- The file. ----

LastGoodFile::LastGoodFile(FileSystem* files, std::string directory, std::string_view name,
                           std::vector<std::string> layers, std::string_view key_namespace)
    : files_(files), directory_(std::move(directory)), layers_(std::move(layers)) {
  if (directory_.empty()) return;
  const std::string stem = directory_ + "/" + FileNameOf(name);
  if (key_namespace.empty()) path_ = shared_path_ = stem + ".json";
  if (key_namespace.empty() && layers_.empty()) return;
  std::string scope = FileNameOf(key_namespace);
  for (const std::string& layer : layers_) scope += "," + FileNameOf(layer);
  path_ = fmt::format("{}@{}.json", stem, Sha256Of(scope).substr(0, 16));
}

void LastGoodFile::Fail(const absl::Status& error) {
  // The lock may be that of a deleted directory, and another process may be able to write.
  lock_.reset();
  role_ = Role::kFailing;
  trouble_ = "cannot write the cache: " + std::string(error.message());
}

void LastGoodFile::Lock() {
  // The lock is a directory's, and other configurations have files in this one.
  const std::string claim = path_ + ".lock";
  absl::Status made = files_->CreateDirectory(directory_);
  if (made.ok()) made = files_->CreateDirectory(claim);
  if (!made.ok()) return Fail(made);
  absl::StatusOr<std::unique_ptr<DirectoryLock>> lock = files_->Lock(claim);
  if (!lock.ok() && !absl::IsFailedPrecondition(lock.status())) return Fail(lock.status());
  role_ = lock.ok() ? Role::kWriter : Role::kStandby;
  if (lock.ok()) lock_ = *std::move(lock);
  trouble_.clear();
}

absl::Status LastGoodFile::Open() {
  if (path_.empty()) return absl::NotFoundError("no cache_dir is set");
  Lock();
  const bool shared =
      !shared_path_.empty() &&
      (path_ == shared_path_ || (!files_->Exists(path_) && files_->Exists(shared_path_)));
  const std::string& path = shared ? shared_path_ : path_;
  const absl::StatusOr<std::string> text = ReadFile(*files_, path);
  if (!text.ok()) return text.status();
  absl::StatusOr<Trials> trials = Trials::Parse(*text);
  if (!trials.ok()) {
    return absl::DataLossError(fmt::format("{} is corrupt and not used: {}", path,
                                           std::string(trials.status().message())));
  }
  trials_ = *std::move(trials);
  if (shared && !trials_.empty()) {
    trials_.KeepOnly(layers_);
    if (trials_.empty()) return absl::NotFoundError(path + " was saved with other layers");
  }
  if (role_ == Role::kWriter) {
    trials_.Start();
  } else {
    trials_.End();  // the trial in the file is the writer's
  }
  return absl::OkStatus();
}

absl::Status LastGoodFile::Save() {
  unsaved_ = true;
  if (role_ == Role::kFailing) Lock();
  if (role_ == Role::kFailing) return absl::UnavailableError(trouble_);
  if (role_ != Role::kWriter) return absl::OkStatus();
  absl::Status written = ReplaceFile(*files_, path_, trials_.ToJson());
  if (!written.ok()) Fail(written);
  unsaved_ = !written.ok();
  return written;
}

void LastGoodFile::TakeOver() {
  if (role_ == Role::kStandby || role_ == Role::kFailing) Lock();
  if (role_ == Role::kWriter && unsaved_) static_cast<void>(Save());  // trouble_ has the error
}

}  // namespace conclave::config
