#include "client/documents/texts.h"

namespace conclave::config {

bool SameVersion(const Texts& a, const Texts& b) {
  const bool same_number = a.version == b.version && (a.version != 0 || a.revision == b.revision);
  return same_number && a.name == b.name && a.document == b.document && a.layers == b.layers &&
         a.schema == b.schema && a.format == b.format;
}

}  // namespace conclave::config
