#include "server/backup/agent/s3_credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <map>
#include <pugixml.hpp>
#include <sstream>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text.h"
#include "client/documents/text/encoding.h"

namespace conclave::backup {
namespace {

constexpr absl::Duration kRenewAgainAfter = absl::Minutes(1);

absl::StatusOr<std::string> ReadSecretFile(const std::string& path) {
  std::ifstream file(path);
  std::string cause = std::system_category().message(errno);
  if (file) {
    std::ostringstream bytes;
    bytes << file.rdbuf();
    absl::StatusOr<std::string> text = config::DecodeUnicode(bytes.str());
    if (text.ok()) return text;
    cause = MessageOf(text.status());
  }
  return absl::FailedPreconditionError(fmt::format("cannot read {}: {}", path, cause));
}

// Returns a value without its quotes, and without a comment that follows a space.
std::string IniValue(absl::string_view text) {
  text = absl::StripAsciiWhitespace(text);
  if (absl::StartsWith(text, "\"") || absl::StartsWith(text, "'")) {
    const size_t end = text.find(text[0], 1);
    if (end != absl::string_view::npos) return std::string(text.substr(1, end - 1));
  }
  for (const char* comment : {" #", " ;", "\t#", "\t;"}) text = text.substr(0, text.find(comment));
  return std::string(absl::StripAsciiWhitespace(text));
}

S3Credentials ParseCredentials(const std::string& text, const std::string& profile) {
  std::map<std::string, S3Credentials> profiles;
  std::string section;
  for (absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n"))) {
    line = absl::StripAsciiWhitespace(line);
    if (absl::ConsumePrefix(&line, "[")) {
      section = IniValue(line.substr(0, line.find(']')));
    } else if (const size_t end = line.find_first_of("=:"); end != absl::string_view::npos) {
      const std::string name = absl::AsciiStrToLower(IniValue(line.substr(0, end)));
      const std::string value = IniValue(line.substr(end + 1));
      if (name == "aws_access_key_id") profiles[section].key_id = value;
      if (name == "aws_secret_access_key") profiles[section].secret = value;
      if (name == "aws_session_token") profiles[section].token = value;
    }
  }
  if (profiles.contains(profile)) return profiles[profile];
  for (const auto& [name, credentials] : profiles) {
    if (absl::EqualsIgnoreCase(absl::StripPrefix(name, "profile "), profile)) return credentials;
  }
  return {};
}

bool AreUsable(const S3Credentials& credentials) {
  // The key ID and the token are sent in headers.
  const bool is_printable = std::ranges::all_of(credentials.key_id + credentials.token, [](char c) {
    return absl::ascii_isgraph(static_cast<unsigned char>(c));
  });
  return !credentials.key_id.empty() && !credentials.secret.empty() && is_printable;
}

}  // namespace

absl::StatusOr<S3Credentials> LoadS3Credentials(const S3Settings& settings) {
  S3Credentials credentials = settings.credentials;
  std::string origin = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  if (!settings.credentials_file.empty()) {
    const absl::StatusOr<std::string> text = ReadSecretFile(settings.credentials_file);
    if (!text.ok()) {
      return absl::FailedPreconditionError(
          fmt::format("no S3 credentials: {}; set {}, or AWS_ROLE_ARN and "
                      "AWS_WEB_IDENTITY_TOKEN_FILE, or pass --s3-credentials-file",
                      MessageOf(text.status()), origin));
    }
    credentials = ParseCredentials(*text, settings.profile);
    origin = fmt::format("aws_access_key_id and aws_secret_access_key under [{}] in {}",
                         settings.profile, settings.credentials_file);
  }
  if (AreUsable(credentials)) return credentials;
  return absl::FailedPreconditionError(
      fmt::format("invalid S3 credentials: expected {}, each on one line", origin));
}

absl::StatusOr<S3Credentials> CredentialProvider::Get(absl::Time now) {
  if (!settings_.web_identity) return LoadS3Credentials(settings_);
  const std::lock_guard lock(mutex_);
  if (now < renew_at_) return temporary_;
  const absl::Status status = AssumeRole(now);
  if (status.ok()) return temporary_;
  if (now < expires_at_) {
    renew_at_ = std::min(now + kRenewAgainAfter, expires_at_);
    return temporary_;
  }
  // Other codes would be taken for statements about an object.
  const bool keeps_code = absl::IsUnavailable(status) || absl::IsCancelled(status);
  return absl::Status(
      keeps_code ? status.code() : absl::StatusCode::kFailedPrecondition,
      fmt::format("cannot assume the role {} at {}: {}", settings_.web_identity->role_arn,
                  settings_.web_identity->sts_url, MessageOf(status)));
}

void CredentialProvider::Discard(const S3Credentials& rejected) {
  const std::lock_guard lock(mutex_);
  if (rejected.token == temporary_.token) renew_at_ = expires_at_ = absl::InfinitePast();
}

absl::Status CredentialProvider::AssumeRole(absl::Time now) {
  const WebIdentity& identity = *settings_.web_identity;
  // Kubernetes replaces the file before its token expires.
  absl::StatusOr<std::string> token = ReadSecretFile(identity.token_file);
  if (!token.ok()) return token.status();
  absl::StripAsciiWhitespace(&*token);
  if (token->empty()) {
    return absl::FailedPreconditionError(fmt::format("{} contains no token", identity.token_file));
  }
  const std::string form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}"
      "&WebIdentityToken={}",
      PercentEncoded(identity.role_arn), PercentEncoded(identity.session_name),
      PercentEncoded(*token));
  absl::StatusOr<HttpResponse> response =
      http_({.method = "POST",
             .url = identity.sts_url,
             .body = form,
             .headers = {{"content-type", "application/x-www-form-urlencoded"}}});
  if (!response.ok()) return response.status();
  if (response->status != 200) {
    absl::StrReplaceAll({{*token, "(the token)"}}, &response->body);
    return ResponseError(*response);
  }
  pugi::xml_document document;
  const bool is_xml = document.load_buffer(response->body.data(), response->body.size(),
                                           pugi::parse_default | pugi::parse_trim_pcdata);
  const pugi::xml_node issued =
      document.document_element().child("AssumeRoleWithWebIdentityResult").child("Credentials");
  const S3Credentials credentials{.key_id = issued.child_value("AccessKeyId"),
                                  .secret = issued.child_value("SecretAccessKey"),
                                  .token = issued.child_value("SessionToken")};
  absl::Time expiration;
  if (!is_xml || !AreUsable(credentials) ||
      !absl::ParseTime(absl::RFC3339_full, issued.child_value("Expiration"), &expiration,
                       nullptr)) {
    return absl::FailedPreconditionError(
        "the response contains no credentials; check AWS_ENDPOINT_URL_STS");
  }
  temporary_ = credentials;
  expires_at_ = expiration;
  renew_at_ = now + (expiration - now) / 2;
  return absl::OkStatus();
}

}  // namespace conclave::backup
