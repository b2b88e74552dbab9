// What a service runs with: the texts of a document and of the layers that it takes. They come from
// the store or from the last good file. Plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace conclave::config {

struct Texts {
  std::string name = {};
  std::string document = {};
  std::vector<std::pair<std::string, std::string>> layers = {};  // by names, in their order
  std::optional<std::string> schema = {};
  std::int64_t version = 0;   // 0: put by hand
  std::int64_t revision = 0;  // of its last change; of the stage's beginning, if staged
  bool staged = false;
  std::string format = {};  // as recorded at publish (text/format.h); empty: there is no record

  friend bool operator==(const Texts&, const Texts&) = default;
};
// Whether they are the same version and say the same, published or still staged.
bool SameVersion(const Texts& a, const Texts& b);

}  // namespace conclave::config
