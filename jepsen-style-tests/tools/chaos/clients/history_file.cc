#include "jepsen-style-tests/tools/chaos/clients/history_file.h"

#include <fmt/format.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <concepts>
#include <istream>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <ostream>
#include <set>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

#include "base/crc32c.h"
#include "jepsen-style-tests/tools/chaos/clients/history_fields.h"
#include "jepsen-style-tests/tools/chaos/clients/load.h"

namespace conclave::chaos {

namespace {

using Json = nlohmann::ordered_json;
using Message = google::protobuf::Message;

constexpr int kFormat = 1;

// The names of an enum's values, in their order.
using Names = std::vector<std::string_view>;
Names NamesOf(checker::Outcome /*any*/) { return {"ok", "fail", "info"}; }
Names NamesOf(checker::RegisterKind /*any*/) { return {"read", "write", "cas", "delete"}; }
Names NamesOf(checker::MicroOp::Kind /*any*/) { return {"append", "read"}; }
Names NamesOf(AckedWrite::Kind /*any*/) { return {"put", "delete", "revoke"}; }

// Keys and values need not be UTF-8, so each byte is stored as the code point of the same number.
std::string TextOfBytes(std::string_view bytes) {
  std::string text;
  for (const char character : bytes) {
    const auto byte = static_cast<unsigned char>(character);
    if (byte >= 0x80) text += static_cast<char>(0xc0 | byte >> 6);
    text += static_cast<char>(byte & (byte >= 0x80 ? 0xbf : 0x7f));
  }
  return text;
}

// `text` is valid UTF-8, because the JSON parser has checked it.
std::string BytesOfText(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto lead = static_cast<unsigned char>(text[i]);
    if (lead > 0xc3) throw std::runtime_error("a string has a code point above 255");
    if (lead < 0x80) {
      bytes += text[i];
    } else {
      ++i;
      bytes += static_cast<char>((lead & 0x03) << 6 | (text[i] & 0x3f));
    }
  }
  return bytes;
}

// These are saved as the numbers of ZooKeeper's protocol.
template <typename T>
concept IsProtocolNumber = std::same_as<T, checker::zk::Op> ||
    std::same_as<T, checker::zk::Error> || std::same_as<T, checker::zk::EventType>;
template <typename T>
concept IsOptional = requires(T value) {
  value.has_value();
};
template <typename T>
concept IsMap = requires {
  typename T::mapped_type;
};
template <typename T>
concept IsSequence = requires(T value) {
  value.begin();
};

template <typename T>
Json Encode(const T& value) {
  if constexpr (std::is_integral_v<T> || IsProtocolNumber<T>) {
    return value;
  } else if constexpr (std::is_enum_v<T>) {
    return std::string(NamesOf(value).at(static_cast<size_t>(value)));
  } else if constexpr (std::same_as<T, std::string>) {
    return TextOfBytes(value);
  } else if constexpr (std::derived_from<T, Message>) {
    google::protobuf::TextFormat::Printer printer;
    printer.SetSingleLineMode(true);
    printer.SetHideUnknownFields(true);
    std::string text;
    printer.PrintToString(value, &text);
    return text;
  } else if constexpr (IsOptional<T>) {
    return value.has_value() ? Encode(*value) : Json();
  } else if constexpr (IsMap<T>) {
    // Pairs, because insertion into an ordered JSON object takes linear time.
    Json pairs = Json::array();
    for (const auto& [key, number] : value) pairs.push_back(Json::array({Encode(key), number}));
    return pairs;
  } else if constexpr (IsSequence<T>) {
    Json array = Json::array();
    for (const auto& element : value) array.push_back(Encode(element));
    return array;
  } else {
    Json object = Json::object();
    const auto field = [&](const char* name, const auto& member) { object[name] = Encode(member); };
    RecordFields<T>::Visit(value, field);
    return object;
  }
}

// Throws if `json` does not have the form of a T.
template <typename T>
T Decode(const Json& json) {
  T value{};
  if constexpr (std::is_integral_v<T> || IsProtocolNumber<T>) {
    json.get_to(value);
  } else if constexpr (std::is_enum_v<T>) {
    const Names names = NamesOf(value);
    const auto found = std::ranges::find(names, json.get<std::string>());
    if (found == names.end()) throw std::runtime_error("unknown name " + json.dump());
    value = static_cast<T>(found - names.begin());
  } else if constexpr (std::same_as<T, std::string>) {
    value = BytesOfText(json.get<std::string>());
  } else if constexpr (std::derived_from<T, Message>) {
    if (!google::protobuf::TextFormat::ParseFromString(json.get<std::string>(), &value)) {
      throw std::runtime_error("invalid " + std::string(value.GetTypeName()));
    }
  } else if constexpr (IsOptional<T>) {
    if (!json.is_null()) value = Decode<typename T::value_type>(json);
  } else if constexpr (IsMap<T>) {
    for (const Json& pair : json) {
      value.emplace(Decode<std::string>(pair.at(0)), Decode<int64_t>(pair.at(1)));
    }
  } else if constexpr (IsSequence<T>) {
    for (const Json& element : json) {
      value.insert(value.end(), Decode<typename T::value_type>(element));
    }
  } else {
    const auto field = [&](const char* name, auto& member) {
      member = Decode<std::remove_reference_t<decltype(member)>>(json.at(name));
    };
    RecordFields<T>::Visit(value, field);
  }
  return value;
}

std::string EndLineOf(uint64_t lines, uint32_t crc) {
  return fmt::format(R"({{"is":"end","lines":{},"crc32c":{}}})", lines, crc);
}

class HistoryWriter {
 public:
  explicit HistoryWriter(std::ostream* out) : out_(out) {}

  void Write(const char* kind, const Json& fields) {
    Json object = {{"is", kind}};
    object.update(fields);
    const std::string line = object.dump(-1, ' ', /*ensure_ascii=*/true) + "\n";
    crc_ = ExtendCrc32c(crc_, line);
    ++lines_;
    *out_ << line;
  }
  void End() { *out_ << EndLineOf(lines_, crc_) << '\n' << std::flush; }

 private:
  std::ostream* const out_;
  uint64_t lines_ = 0;
  uint32_t crc_ = 0;
};

void WriteInstance(const InstanceHistory& instance, HistoryWriter& writer) {
  const auto list = [&](const char* kind, const auto& records) {
    for (const auto& record : records) writer.Write(kind, Encode(record));
  };
  writer.Write("instance", Encode(instance));
  const checker::zk::History& zookeeper = instance.evidence.zookeeper;
  if (!zookeeper.root.empty()) writer.Write("zookeeper", Encode(zookeeper));
  VisitEvidenceLists(instance.evidence, list);
  for (const checker::WatcherHistory& watcher : instance.evidence.watchers) {
    writer.Write("watcher", Encode(watcher));
    for (const checker::WatchAttempt& attempt : watcher.attempts) {
      writer.Write("watch-attempt", Encode(attempt));
      list("watch-response", attempt.responses);
    }
  }
  if (!instance.store.has_value()) return;
  const StoreHistory& store = *instance.store;
  writer.Write("store", Encode(store));
  list("acknowledged-write", store.writes);
  for (int64_t revision = store.before + 1; revision <= store.log.last_revision(); ++revision) {
    const int64_t seen_ns = store.log.applied_ns(revision);
    if (seen_ns == checker::kNeverReturned) continue;
    writer.Write("revision", Encode(LoggedRevision{revision, seen_ns, store.log.At(revision)}));
  }
}

template <typename T>
T& LastOf(std::vector<T>& records) {
  if (records.empty()) throw std::runtime_error("the record that it belongs to is missing");
  return records.back();
}

// Adds one line to the instance that it follows. Throws if it is invalid.
void ReadIntoInstance(const std::string& kind, const Json& line, InstanceHistory& instance) {
  bool known = false;
  const auto list = [&](const char* name, auto& records) {
    if (kind != name) return;
    known = true;
    records.push_back(
        Decode<typename std::remove_reference_t<decltype(records)>::value_type>(line));
  };
  std::vector<checker::WatcherHistory>& watchers = instance.evidence.watchers;
  VisitEvidenceLists(instance.evidence, list);
  list("watcher", watchers);
  if (!watchers.empty()) list("watch-attempt", watchers.back().attempts);
  if (kind == "watch-response") list("watch-response", LastOf(LastOf(watchers).attempts).responses);
  if (instance.store.has_value()) list("acknowledged-write", instance.store->writes);
  if (known) return;
  if (kind == "zookeeper") {
    instance.evidence.zookeeper = Decode<checker::zk::History>(line);
  } else if (kind == "store") {
    instance.store = Decode<StoreHistory>(line);
    instance.store->log = checker::EventLog(instance.store->before);
  } else if (kind == "revision" && instance.store.has_value()) {
    auto logged = Decode<LoggedRevision>(line);
    checker::EventLog& log = instance.store->log;
    if (logged.revision <= log.last_revision()) throw std::runtime_error("revisions out of order");
    log.Add(logged.revision, std::move(logged.events), logged.seen_ns);
  } else {
    throw std::runtime_error("unexpected record " + line.at("is").dump());
  }
}

void ReadLine(const Json& line, RunHistory& history) {
  const auto kind = line.at("is").get<std::string>();
  if (kind == "history") {
    history.began_ns = Decode<int64_t>(line.at("began_ns"));
  } else if (kind == "instance") {
    history.instances.push_back(Decode<InstanceHistory>(line));
    if (FindWorkload(history.instances.back().workload) == nullptr) {
      throw std::runtime_error("unknown workload " + line.at("workload").dump());
    }
  } else if (kind != "end") {
    ReadIntoInstance(kind, line, LastOf(history.instances));
  }
}

// Checks the format and the checksum.
absl::Status VerifyFile(std::istream& in) {
  std::string line;
  if (!std::getline(in, line)) {
    return absl::DataLossError("the file is empty: the run ended before it saved its history");
  }
  const Json header = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (!header.contains("is") || header.at("is") != "history" || !header.contains("format")) {
    return absl::InvalidArgumentError("line 1 is not the header of a history");
  }
  if (header.at("format") != kFormat) {
    return absl::InvalidArgumentError(
        fmt::format("the file has format {}, but this release reads format {}",
                    header.at("format").dump(), kFormat));
  }
  uint64_t lines = 0;
  uint32_t crc = 0;
  for (std::string next; std::getline(in, next); line = next) {
    crc = ExtendCrc32c(ExtendCrc32c(crc, line), "\n");
    ++lines;
  }
  if (line == EndLineOf(lines, crc)) return absl::OkStatus();
  if (line.starts_with(R"({"is":"end")") && line.ends_with('}')) {
    return absl::DataLossError("the file is corrupt: checksum mismatch");
  }
  return absl::DataLossError(
      fmt::format("the file is truncated: line {} is not its end record", lines + 1));
}

}  // namespace

void SaveHistory(const RunHistory& history, std::ostream& out) {
  HistoryWriter writer(&out);
  writer.Write("history", {{"format", kFormat}, {"began_ns", history.began_ns}});
  for (const InstanceHistory& instance : history.instances) WriteInstance(instance, writer);
  writer.End();
}

absl::StatusOr<RunHistory> LoadHistory(std::istream& in) {
  if (absl::Status status = VerifyFile(in); !status.ok()) return status;
  in.clear();
  in.seekg(0);
  RunHistory history;
  std::string line;
  for (uint64_t number = 1; std::getline(in, line); ++number) {
    try {
      ReadLine(Json::parse(line), history);
    } catch (const std::exception& error) {
      return absl::DataLossError(fmt::format("line {} is invalid: {}", number, error.what()));
    }
  }
  if (!in.eof()) return absl::DataLossError("the file could not be read to its end");
  if (history.instances.empty()) return absl::DataLossError("the file holds no workload");
  return history;
}

}  // namespace conclave::chaos
