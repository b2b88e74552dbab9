#include "client/config/last_good_review.h"

#include <algorithm>

#include "client/documents/keys.h"

namespace conclave::config {

HistoryReview::HistoryReview(Texts cached, std::vector<std::string> layers)
    : cached_(std::move(cached)),
      layers_(std::move(layers)),
      own_{{"", cached_.document}},
      number_(cached_.version),
      next_(std::max<std::int64_t>(cached_.version - 1, 0)) {
  own_.insert(own_.end(), cached_.layers.begin(), cached_.layers.end());
  in_force_ = own_;
}

HistoryReview::Content HistoryReview::ContentOf(const ConfigLogEntry& entry) const {
  const auto document = entry.documents.find(cached_.name);
  if (document == entry.documents.end()) return {};
  Content content{{"", document->second}};
  for (const std::string& layer : layers_) {
    const auto found = entry.documents.find(cached_.name + "@" + layer);
    if (found != entry.documents.end()) content.emplace_back(layer, found->second);
  }
  return content;
}

void HistoryReview::Add(const KeyValue& log_entry) {
  const std::int64_t number = VersionOfLogKey(log_entry.key);
  next_ = std::max(next_, number + 1);
  const absl::StatusOr<ConfigLogEntry> entry = ParseVersion(log_entry.value);
  if (!entry.ok()) {
    if (place_ == Place::kAfter) place_ = Place::kAfterGap;
    return;
  }
  if (place_ == Place::kBefore && number_ != 0 && number > number_) place_ = Place::kAfterGap;
  if (place_ == Place::kAfter || place_ == Place::kAfterGap) {
    return AddLater(*entry, IsEmergencyEntry(log_entry.value));
  }
  // The next publish records texts that were put by hand.
  const bool may_be_own = number_ != 0
                              ? number == number_
                              : entry->by_hand && log_entry.create_revision > cached_.revision;
  Content content = ContentOf(*entry);
  if (may_be_own && content == own_) {
    place_ = Place::kAfter;
    number_ = number;
    withdrawn_ = !entry->abandoned.empty();
  } else if (number == number_) {
    place_ = Place::kUnrelated;
  } else if (entry->abandoned.empty()) {
    before_ = std::move(content);
  }
}

void HistoryReview::AddLater(const ConfigLogEntry& entry, bool emergency) {
  Content content = ContentOf(entry);
  if (!entry.abandoned.empty() || content.empty()) return;
  const bool goes_back = (entry.restores != 0 && entry.restores < number_) || content == before_;
  if (content == own_) {
    withdrawn_ = false;
  } else if (content != in_force_ && (emergency || goes_back)) {
    withdrawn_ = true;
  }
  in_force_ = std::move(content);
}

Standing HistoryReview::standing() const {
  if (withdrawn_) return Standing::kWithdrawn;
  return place_ == Place::kAfter ? Standing::kGood : Standing::kUnknown;
}

}  // namespace conclave::config
