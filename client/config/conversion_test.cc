// Config<T> rejects values that do not fit their members, and names the key.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "conclave/config.h"

namespace conclave::conversion_test {
namespace {

using nlohmann::json;
using testing::StartsWith;

enum class Mode { kPlain, kFast };
NLOHMANN_JSON_SERIALIZE_ENUM(Mode, {{Mode::kPlain, "plain"},
                                    {Mode::kPlain, "simple"},
                                    {Mode::kFast, "fast"}})

struct Pool {
  int size = 0;
  std::string host = {};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Pool, size, host)

struct Members {
  int i = 0;
  unsigned u = 0;
  std::uint8_t byte = 0;
  std::int64_t wide = 0;
  std::uint64_t size = 0;
  float f = 0;
  double d = 0;
  bool on = false;
  Mode mode = Mode::kPlain;
  std::vector<Pool> pools = {};
  std::map<std::string, std::uint16_t> ports = {};
  std::set<int> ids = {};
  json any = {};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Members, i, u, byte, wide, size, f, d, on, mode,
                                                pools, ports, ids, any)

// Its conversion normalises on purpose.
struct Normalised {
  int percent = 0;
  int rounded = 0;
  int timeout_ms = 0;
  std::string level = {};
};
void from_json(const json& from, Normalised& to) {
  to.percent = static_cast<int>(std::clamp(from.value("percent", 0.0), 0.0, 100.0));
  to.rounded = static_cast<int>(std::lround(from.value("rounded", 0.0)));
  to.timeout_ms = 1000 * std::stoi(from.value("timeout", "0s"));
  to.level = from.value("level", "") == "WARN" ? "warning" : "info";
}
void to_json(json& to, const Normalised& from) {
  to = {{"percent", from.percent},
        {"rounded", from.rounded},
        {"timeout", std::to_string(from.timeout_ms) + "ms"},
        {"level", from.level}};
}

// It reads `cert` only if `tls` is set, and writes its timeout with less precision than it keeps.
struct Listener {
  bool tls = false;
  std::string cert = {};
  std::int64_t timeout_ms = 0;
};
void from_json(const json& from, Listener& to) {
  to.tls = from.value("tls", false);
  if (to.tls) from.at("cert").get_to(to.cert);
  to.timeout_ms = std::llround(1000 * from.value("timeout", 0.0));
}
void to_json(json& to, const Listener& from) {
  to = {{"tls", from.tls}, {"cert", from.cert}, {"timeout", from.timeout_ms / 1000}};
}

// These have no to_json.
struct Comparable {
  int n = 0;
  float f = 0;
  std::string name = {};
  bool operator==(const Comparable&) const = default;
};
void from_json(const json& from, Comparable& to) {
  to = {from.value("n", 0), from.value("f", 0.0F), from.value("name", "")};
}
struct OnlyIntegers {
  int n = 0;
};
void from_json(const json& from, OnlyIntegers& to) { from.at("n").get_to(to.n); }
struct Opaque {
  std::string name = {};
};
void from_json(const json& from, Opaque& to) { from.at("name").get_to(to.name); }

template <typename T>
std::string ErrorOf(const std::string& text, ConfigOptions<T> options = {}) {
  return std::string(
      Config<T>::RequestOf("app", std::move(options)).accept(text).status().message());
}

TEST(ConversionTest, RejectsValuesThatDoNotFit) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"i": 5000000000})",
       "/i: 5000000000 is out of range for its type; it would become 705032704"},
      {R"({"i": 4294967299})", "/i: 4294967299 is out of range"},
      {R"({"i": -2147483649})", "/i: -2147483649 is out of range"},
      {R"({"i": 5e9})", "/i: 5000000000.0 is out of range"},
      {R"({"i": 1e300})", "/i: 1e+300 is out of range"},
      {R"({"i": 2.9})", "/i: must be a whole number, but is 2.9"},
      {R"({"i": -0.5})", "/i: must be a whole number"},
      {R"({"i": true})", "/i: must be a number, but is true"},
      {R"({"f": false})", "/f: must be a number, but is false"},
      {R"({"u": -1})", "/u: -1 is out of range"},
      {R"({"byte": 256})", "/byte: 256 is out of range"},
      {R"({"wide": 9223372036854775808})", "/wide: 9223372036854775808 is out of range"},
      {R"({"wide": 1e19})", "/wide: 1e+19 is out of range"},
      {R"({"size": -1})", "/size: -1 is out of range"},
      {R"({"f": 1e300})", "/f: 1e+300 is out of range for a float"},
      {R"({"f": -1e-60})", "/f: -1e-60 is out of range for a float"},
      {R"({"wide": 2.5})", "/wide: must be a whole number"},
      {R"({"pools": [{"size": 1, "host": ""}, {"size": 1.5, "host": ""}]})", "/pools/1/size: must"},
      {R"({"ports": {"a/b": 70000}})", "/ports/a~1b: 70000 is out of range"},
      {R"({"ids": [4294967297, 7, 3]})", "/ids/0: 4294967297 is out of range"}};
  for (const auto& [text, error] : cases) EXPECT_THAT(ErrorOf<Members>(text), StartsWith(error));
  EXPECT_THAT(ErrorOf<int>("2.5"), StartsWith("must be a whole number"));
}

TEST(ConversionTest, AcceptsValuesThatFit) {
  for (const char* text :
       {R"({"i": 2.0, "u": 4294967295, "byte": 255, "f": 0.1, "d": 1e300, "on": true})",
        R"({"i": -2147483648.0, "wide": 5e9, "size": 18446744073709551615, "d": 5000000000})",
        R"({"f": 16777217, "d": 2.5, "mode": "plain", "ids": [300, 44, 300, 1]})",
        R"({"mode": "fast", "unknown": [5000000000, 2.9, true, "x"], "any": [1e300, -1, "x"]})"}) {
    EXPECT_EQ(ErrorOf<Members>(text), "") << text;
  }
}

TEST(ConversionTest, AcceptsConversionsThatNormalise) {
  // 356 and -256 are clamped to what a cast to 8 bits would give.
  for (const char* text : {R"({"percent": 356})", R"({"percent": -256})", R"({"percent": 100.5})",
                           R"({"percent": -1e300})", R"({"rounded": 2.1})", R"({"rounded": 2.9})",
                           R"({"timeout": "5s", "level": "WARN"})"}) {
    EXPECT_EQ(ErrorOf<Normalised>(text), "") << text;
  }
  EXPECT_EQ(ErrorOf<int>("2.5", {.parse = [](const json& value) { return value.get<int>(); }}), "");
}

TEST(ConversionTest, AcceptsValuesThatToJsonDoesNotWriteBack) {
  EXPECT_EQ(ErrorOf<Members>(R"({"mode": "simple"})"), "");
  EXPECT_EQ(ErrorOf<Listener>(R"({"tls": false, "cert": "server.pem"})"), "");
  EXPECT_EQ(ErrorOf<Listener>(R"({"timeout": 2.5})"), "");
}

TEST(ConversionTest, ChecksTypesWithoutToJson) {
  EXPECT_THAT(ErrorOf<Comparable>(R"({"n": 5000000000})"), StartsWith("/n: 5000000000 is out"));
  EXPECT_THAT(ErrorOf<Comparable>(R"({"n": 2.9})"), StartsWith("/n: must be a whole number"));
  EXPECT_THAT(ErrorOf<Comparable>(R"({"n": true})"), StartsWith("/n: must be a number"));
  EXPECT_THAT(ErrorOf<Comparable>(R"({"f": 1e300})"), StartsWith("/f: 1e+300 is out"));
  EXPECT_EQ(ErrorOf<Comparable>(R"({"n": -300, "f": 2.9, "x": [5000000000, 2.9, true, 1e99]})"),
            "");
  EXPECT_EQ(ErrorOf<Comparable>(R"({"n": 70000.0, "f": 5000000000})"), "");
  EXPECT_EQ(ErrorOf<Comparable>(R"({"f": 2147483648.0})"), "");
  EXPECT_EQ(ErrorOf<Comparable>(R"({"f": 16777218.5})"), "");
  EXPECT_THAT(ErrorOf<OnlyIntegers>(R"({"n": 4294967299})"), StartsWith("/n: 4294967299 is out"));
  EXPECT_EQ(ErrorOf<std::vector<Opaque>>(R"([{"name": "a"}, {"name": 1}])"),
            "/1/name: type must be string, but is number");
}

TEST(ConversionTest, NamesTheKeyOfATypeError) {
  EXPECT_EQ(ErrorOf<Members>(R"({"a": "x", "mode": "fast", "u": "5"})"),
            "/u: type must be number, but is string");
  EXPECT_EQ(ErrorOf<Members>(R"({"i": 1, "on": 1})"), "/on: type must be boolean, but is number");
  EXPECT_EQ(ErrorOf<Members>(R"({"pools": "a"})"), "/pools: type must be array, but is string");
  EXPECT_EQ(ErrorOf<Members>(R"({"pools": [{"size": 1, "host": ""}, {"size": 1}]})"),
            "/pools/1: key 'host' not found");
}

TEST(ConversionTest, FindsOneBadValueInALongList) {
  json document{{"pools", std::vector<Pool>(300, {.size = 70000, .host = "a"})}};
  document["pools"][200]["size"] = "1";
  EXPECT_THAT(ErrorOf<Members>(document.dump()), StartsWith("/pools/200/size: type must be"));
  document["pools"][200]["size"] = 5000000000;
  EXPECT_THAT(ErrorOf<Members>(document.dump()), StartsWith("/pools/200/size: 5000000000 is"));
}

}  // namespace
}  // namespace conclave::conversion_test
