#include "server/kerberos/keytab.h"

#include <krb5.h>

#include <cstddef>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "fmt/format.h"

namespace conclave::server::kerberos {
namespace {

constexpr size_t kDescribedPrincipalsMax = 4;

std::string TextOfCode(krb5_context library, krb5_error_code code) {
  const char* const message = krb5_get_error_message(library, code);
  std::string text = message;
  krb5_free_error_message(library, message);
  return text;
}

krb5_error_code ListKeys(krb5_context library, const std::string& path, Keytab& keytab) {
  krb5_keytab file = nullptr;
  krb5_error_code code = krb5_kt_resolve(library, ("FILE:" + path).c_str(), &file);
  if (code != 0) return code;
  const absl::Cleanup close_file = [&] { krb5_kt_close(library, file); };
  krb5_kt_cursor cursor = nullptr;
  code = krb5_kt_start_seq_get(library, file, &cursor);
  if (code != 0) return code;
  krb5_keytab_entry entry{};
  while ((code = krb5_kt_next_entry(library, file, &entry, &cursor)) == 0) {
    char* name = nullptr;
    if (krb5_unparse_name(library, entry.principal, &name) == 0) {
      keytab.versions[name].insert(entry.vno);
      krb5_free_unparsed_name(library, name);
    }
    if (keytab.default_realm.empty()) {
      keytab.default_realm.assign(entry.principal->realm.data, entry.principal->realm.length);
    }
    krb5_free_keytab_entry_contents(library, &entry);
  }
  krb5_kt_end_seq_get(library, file, &cursor);
  return code == KRB5_KT_END ? 0 : code;
}

}  // namespace

absl::StatusOr<Keytab> ReadKeytab(const std::string& path) {
  krb5_context library = nullptr;
  if (const krb5_error_code code = krb5_init_context(&library); code != 0) {
    return absl::InvalidArgumentError("cannot read krb5.conf: " + TextOfCode(nullptr, code));
  }
  const absl::Cleanup free_library = [library] { krb5_free_context(library); };
  Keytab keytab;
  if (char* realm = nullptr; krb5_get_default_realm(library, &realm) == 0) {
    keytab.default_realm = realm;
    krb5_free_default_realm(library, realm);
  }
  const krb5_error_code code = ListKeys(library, path, keytab);
  if (code == 0 && !keytab.versions.empty()) return keytab;
  return absl::InvalidArgumentError(
      fmt::format("cannot read the keytab {}: {}", path,
                  code != 0 ? TextOfCode(library, code) : "it is empty"));
}

std::string Describe(const Keytab& keytab) {
  std::string text;
  size_t count = 0;
  for (const auto& [principal, versions] : keytab.versions) {
    if (count++ == kDescribedPrincipalsMax) {
      return fmt::format("{} and {} more", text, keytab.versions.size() - kDescribedPrincipalsMax);
    }
    text += fmt::format("{}{} (kvno {})", text.empty() ? "" : ", ", principal,
                        absl::StrJoin(versions, ", "));
  }
  return text;
}

}  // namespace conclave::server::kerberos
