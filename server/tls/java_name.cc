#include "server/tls/java_name.h"

#include <openssl/asn1.h>
#include <openssl/objects.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"

namespace conclave::server {
namespace {

// Returns null for the types that Java writes as an OID.
const char* JavaKeywordOf(const ASN1_OBJECT* type) {
  switch (const int nid = OBJ_obj2nid(type)) {
    case NID_commonName:
    case NID_countryName:
    case NID_localityName:
    case NID_stateOrProvinceName:
    case NID_organizationName:
    case NID_organizationalUnitName:
    case NID_domainComponent:
    case NID_userId:
      return OBJ_nid2sn(nid);
    case NID_streetAddress:
      return "STREET";
    default:
      return nullptr;
  }
}

std::string DottedOid(const ASN1_OBJECT* type) {
  std::string text(static_cast<size_t>(std::max(OBJ_obj2txt(nullptr, 0, type, 1), 0)), '\0');
  OBJ_obj2txt(text.data(), static_cast<int>(text.size()) + 1, type, 1);
  return text;
}

std::string HexOfDer(const ASN1_STRING* value) {
  std::string der(static_cast<size_t>(std::max(i2d_ASN1_PRINTABLE(value, nullptr), 0)), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  if (!der.empty()) i2d_ASN1_PRINTABLE(value, &out);
  return "#" + absl::BytesToHexString(der);
}

// Returns nullopt for the encodings that Java writes in hexadecimal. Older JDKs read the bytes of a
// T61String or a BMPString as UTF-8. That is not imitated: it gives different names the same text.
std::optional<std::string> JavaTextOf(const ASN1_STRING* value) {
  constexpr unsigned long kTextTypes = B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING |
                                       B_ASN1_IA5STRING | B_ASN1_BMPSTRING | B_ASN1_UTF8STRING;
  if ((ASN1_tag2bit(ASN1_STRING_type(value)) & kTextTypes) == 0) return std::nullopt;
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, value);
  if (size < 0) return std::nullopt;
  std::string text(reinterpret_cast<char*>(utf8), static_cast<size_t>(size));
  OPENSSL_free(utf8);
  return text;
}

std::string EscapeAsJava(std::string_view text) {
  constexpr std::string_view kSpecial = ",=+<>#;\"\\";
  constexpr std::string_view kBlank = " \r";
  const size_t first = text.find_first_not_of(kBlank);
  const size_t last = text.find_last_not_of(kBlank);
  std::string escaped;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\0') {
      escaped += "\\00";
      continue;
    }
    if (i < first || i > last || kSpecial.find(text[i]) != kSpecial.npos) escaped += '\\';
    escaped += text[i];
  }
  return escaped;
}

std::string JavaAttributeOf(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* const type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(entry);
  const char* const keyword = JavaKeywordOf(type);
  if (keyword == nullptr) return DottedOid(type) + "=" + HexOfDer(value);
  const std::optional<std::string> text = JavaTextOf(value);
  return std::string(keyword) + "=" + (text ? EscapeAsJava(*text) : HexOfDer(value));
}

}  // namespace

std::string JavaNameOf(const X509_NAME* name) {
  // Java reverses the order of the components, but not of the attributes within a component.
  std::vector<std::string> components;
  int previous = -1;
  for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(name, i);
    if (components.empty() || X509_NAME_ENTRY_set(entry) != previous) {
      components.push_back(JavaAttributeOf(entry));
    } else {
      components.back() += "+" + JavaAttributeOf(entry);
    }
    previous = X509_NAME_ENTRY_set(entry);
  }
  return absl::StrJoin(components.rbegin(), components.rend(), ",");
}

}  // namespace conclave::server
