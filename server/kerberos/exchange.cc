#include "server/kerberos/exchange.h"

#include <gssapi/gssapi.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <krb5.h>

#include <cstddef>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "fmt/format.h"
#include "server/kerberos/keytab.h"

namespace conclave::server::kerberos {
namespace {

// A bit for each security layer, and three bytes for the size of its buffer.
constexpr char kNoLayer = 1;
constexpr std::string_view kOfferedLayers("\1\0\0\0", 4);
constexpr size_t kQuotedBytesMax = 400;
// Smaller minor codes are values of errno.
constexpr OM_uint32 kErrnoLimit = 256;

// The library does not write to an input.
gss_buffer_desc InputOf(std::string_view bytes) {
  return {bytes.size(), const_cast<char*>(bytes.data())};
}

// Returns the content of a buffer that the library has allocated, and releases it.
std::string TakeOutput(gss_buffer_desc& buffer) {
  std::string bytes;
  if (buffer.length > 0) bytes.assign(static_cast<const char*>(buffer.value), buffer.length);
  OM_uint32 ignored = 0;
  gss_release_buffer(&ignored, &buffer);
  return bytes;
}

// Returns the library's message. It may contain a name that the client has chosen.
std::string TextOfStatus(OM_uint32 major, OM_uint32 minor) {
  const bool has_detail =
      GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE || GSS_ROUTINE_ERROR(major) == GSS_S_NO_CRED;
  OM_uint32 ignored = 0;
  OM_uint32 more = 0;
  gss_buffer_desc text{};
  gss_display_status(&ignored, has_detail && minor != 0 ? minor : major,
                     has_detail && minor != 0 ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, GSS_C_NO_OID,
                     &more, &text);
  return absl::Utf8SafeCHexEscape(TakeOutput(text).substr(0, kQuotedBytesMax));
}

std::string RemedyFor(OM_uint32 minor) {
  switch (static_cast<krb5_error_code>(minor)) {
    case KRB5KRB_AP_ERR_SKEW:
    case KRB5KRB_AP_ERR_TKT_NYV:
      return "synchronize the clocks of the client, this member and the KDC";
    case KRB5KRB_AP_ERR_TKT_EXPIRED:
      return "renew the client's ticket, or synchronize the clocks";
    case KRB5KRB_AP_ERR_BADKEYVER:
    case KRB5KRB_AP_ERR_BAD_INTEGRITY:
      return "install a keytab with the KDC's current key, or renew the client's ticket";
    case KRB5KRB_AP_ERR_NOT_US:
    case KRB5KRB_AP_ERR_NOKEY:
    case KRB5KRB_AP_WRONG_PRINC:
      return "check the host name and zookeeper.sasl.client.username that the client uses, and "
             "this member's principal";
    default:
      return "";
  }
}

absl::Status ErrTicket(const ServiceKeys& service, OM_uint32 major, OM_uint32 minor) {
  std::string text = TextOfStatus(major, minor);
  if (GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE && minor != 0 && minor < kErrnoLimit) {
    return absl::UnavailableError(
        fmt::format("cannot use {} or {}: {}", service.keytab, service.replay_cache, text));
  }
  if (const std::string remedy = RemedyFor(minor); !remedy.empty()) {
    text += "; " + remedy;
    const absl::StatusOr<Keytab> keytab = ReadKeytab(service.keytab);
    if (keytab.ok()) text += "; the keytab has " + Describe(*keytab);
  }
  return absl::UnauthenticatedError(text);
}

// The credential is for Kerberos alone, so the library rejects the tokens of other mechanisms.
absl::StatusOr<gss_cred_id_t> AcquireCredential(const ServiceKeys& service) {
  OM_uint32 major = GSS_S_COMPLETE;
  OM_uint32 minor = 0;
  gss_name_t name = GSS_C_NO_NAME;
  const absl::Cleanup release_name = [&] { gss_release_name(&minor, &name); };
  if (!service.principal.empty()) {
    gss_buffer_desc text = InputOf(service.principal);
    major = gss_import_name(&minor, &text, GSS_KRB5_NT_PRINCIPAL_NAME, &name);
  } else if (!service.name.empty()) {
    gss_buffer_desc text = InputOf(service.name);
    major = gss_import_name(&minor, &text, GSS_C_NT_HOSTBASED_SERVICE, &name);
  }
  const std::string keytab = "FILE:" + service.keytab;
  const std::string replay_cache = "file2:" + service.replay_cache;
  gss_key_value_element_desc files[] = {{"keytab", keytab.c_str()},
                                        {"rcache", replay_cache.c_str()}};
  const gss_key_value_set_desc store{2, files};
  gss_OID_set_desc mechanisms{1, gss_mech_krb5};
  gss_cred_id_t credential = GSS_C_NO_CREDENTIAL;
  if (major == GSS_S_COMPLETE) {
    major = gss_acquire_cred_from(&minor, name, GSS_C_INDEFINITE, &mechanisms, GSS_C_ACCEPT, &store,
                                  &credential, nullptr, nullptr);
  }
  if (major == GSS_S_COMPLETE) return credential;
  return absl::UnavailableError(
      fmt::format("cannot use the keytab {}: {}", service.keytab, TextOfStatus(major, minor)));
}

}  // namespace

Exchange::~Exchange() {
  OM_uint32 ignored = 0;
  if (context_ != nullptr) gss_delete_sec_context(&ignored, &context_, GSS_C_NO_BUFFER);
}

absl::StatusOr<Step> Exchange::Continue(const ServiceKeys& service, std::string_view token) {
  switch (std::exchange(expected_, Expected::kNothing)) {
    case Expected::kTicket:
      return AcceptTicket(service, token);
    case Expected::kAcknowledgement:
      return OfferLayers();
    case Expected::kChosenLayer:
      return CheckChosenLayer(token);
    case Expected::kNothing:
      break;
  }
  return absl::UnauthenticatedError("the client sent a token after the end of its login");
}

absl::StatusOr<Step> Exchange::AcceptTicket(const ServiceKeys& service, std::string_view token) {
  absl::StatusOr<gss_cred_id_t> credential = AcquireCredential(service);
  if (!credential.ok()) return credential.status();
  OM_uint32 minor = 0;
  gss_name_t client = GSS_C_NO_NAME;
  const absl::Cleanup release = [&] {
    gss_release_name(&minor, &client);
    gss_release_cred(&minor, &*credential);
  };
  gss_buffer_desc input = InputOf(token);
  gss_buffer_desc output{};
  OM_uint32 major =
      gss_accept_sec_context(&minor, &context_, *credential, &input, GSS_C_NO_CHANNEL_BINDINGS,
                             &client, nullptr, &output, nullptr, nullptr, nullptr);
  std::string proof = TakeOutput(output);
  if (major == GSS_S_COMPLETE) major = gss_display_name(&minor, client, &output, nullptr);
  if (major != GSS_S_COMPLETE) return ErrTicket(service, major, minor);
  principal_ = TakeOutput(output);
  if (principal_.starts_with("WELLKNOWN/ANONYMOUS@")) {
    return absl::UnauthenticatedError("the ticket is anonymous; log in as a principal");
  }
  // Only a client that asks for mutual authentication gets a proof. Java's does not.
  if (proof.empty()) return OfferLayers();
  expected_ = Expected::kAcknowledgement;
  return Step{.challenge = std::move(proof)};
}

absl::StatusOr<Step> Exchange::OfferLayers() {
  OM_uint32 minor = 0;
  gss_buffer_desc input = InputOf(kOfferedLayers);
  gss_buffer_desc output{};
  const OM_uint32 major =
      gss_wrap(&minor, context_, /*conf_req_flag=*/0, GSS_C_QOP_DEFAULT, &input, nullptr, &output);
  std::string offer = TakeOutput(output);
  if (major != GSS_S_COMPLETE) return absl::UnauthenticatedError(TextOfStatus(major, minor));
  expected_ = Expected::kChosenLayer;
  return Step{.challenge = std::move(offer)};
}

absl::StatusOr<Step> Exchange::CheckChosenLayer(std::string_view token) {
  OM_uint32 minor = 0;
  gss_buffer_desc input = InputOf(token);
  gss_buffer_desc output{};
  const OM_uint32 major = gss_unwrap(&minor, context_, &input, &output, nullptr, nullptr);
  const std::string choice = TakeOutput(output);
  if (major != GSS_S_COMPLETE) return absl::UnauthenticatedError(TextOfStatus(major, minor));
  if (choice.size() < kOfferedLayers.size() || choice.front() != kNoLayer) {
    return absl::UnauthenticatedError("the client asks for a security layer; use qop=auth and TLS");
  }
  std::string user = choice.substr(kOfferedLayers.size());
  if (user.ends_with('\0')) user.pop_back();  // a client may send a C string
  return Step{.principal = principal_, .user = std::move(user)};
}

}  // namespace conclave::server::kerberos
