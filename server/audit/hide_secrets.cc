#include "server/audit/audit_record.h"

#include <algorithm>
#include <set>

#include "base/text.h"
#include "kvstore/errors.h"

namespace conclave::server {
namespace {

constexpr std::string_view kDigits = "0123456789";
constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

bool IsInWord(char c) {
  return kLetters.find(c) != std::string_view::npos || kDigits.find(c) != std::string_view::npos ||
         std::string_view("._$/+-").find(c) != std::string_view::npos;
}

// "IaZDoQnPPgQrNkNi.1234", as --auth-token=simple makes them.
bool IsSimpleToken(std::string_view word) {
  constexpr size_t kRandomSize = 16;
  return word.size() > kRandomSize + 1 && word[kRandomSize] == '.' &&
         word.find_first_not_of(kLetters) == kRandomSize &&
         kDigits.find(word[kRandomSize + 1]) != std::string_view::npos;
}

bool IsSecret(std::string_view word) {
  // The text may have been cut anywhere.
  const bool signed_token = word.starts_with("eyJ") && word.find('.') != std::string_view::npos;
  const bool hash = word.starts_with("$2") && std::count(word.begin(), word.end(), '$') > 2;
  return signed_token || hash || IsSimpleToken(word);
}

}  // namespace

std::string WithoutSecrets(std::string_view text) {
  std::string clean;
  while (!text.empty()) {
    const auto end = std::find_if_not(text.begin(), text.end(), IsInWord);
    const std::string_view word = text.substr(0, end - text.begin());
    clean += IsSecret(word) ? "(hidden)" : word;
    text.remove_prefix(word.size());
    if (text.empty()) break;
    clean += text.front();
    text.remove_prefix(1);
  }
  return clean;
}

bool IsFixedText(std::string_view text) {
  static const auto* const texts = [] {
    auto* all = new std::set<std::string, std::less<>>;
    for (const absl::Status& status : {kv::ErrAuthFailed(),
                                       kv::ErrAuthNotEnabled(),
                                       kv::ErrAuthOldRevision(),
                                       kv::ErrInvalidAuthManagement(),
                                       kv::ErrInvalidAuthToken(),
                                       kv::ErrNoPasswordUser(),
                                       kv::ErrPasswordTooLong(),
                                       kv::ErrPermissionDenied(),
                                       kv::ErrPermissionNotGiven(),
                                       kv::ErrRootUserMissing(),
                                       kv::ErrUserExists(),
                                       kv::ErrUserNameEmpty(),
                                       kv::ErrUserNotFound(),
                                       kv::ErrCorrupt(),
                                       kv::ErrLeaderChanged(),
                                       kv::ErrNoLeader(),
                                       kv::ErrNoSpace(),
                                       kv::ErrNotCapable(),
                                       kv::ErrNotLeader(),
                                       kv::ErrNotSupportedForLearner(),
                                       kv::ErrRequestTooLarge(),
                                       kv::ErrStopped(),
                                       kv::ErrTimeout(),
                                       kv::ErrTimeoutDueToConnectionLost(),
                                       kv::ErrTimeoutDueToLeaderFail(),
                                       kv::ErrTooManyRequests()}) {
      all->insert(std::string(MessageOf(status)));
    }
    return all;
  }();
  // That of a refused call is made of who called.
  return texts->contains(text) || text.starts_with("conclave: rate limit of ");
}

}  // namespace conclave::server
