// The lines of a zoo.cfg and its dynamic configuration file. It records which lines the conversion
// (zoo_cfg_conversion.h) has used, its notes on them, and the first error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace conclave::server::zoocfg {

struct Line {
  std::string place;  // "zoo.cfg:12"
  std::string key;
  std::string value;
  bool used = false;
  std::vector<std::string> notes = {};
};

class ZooCfg {
 public:
  // Adds a file in Java's properties syntax. The last line with a key wins. Fails with
  // InvalidArgument, which names the line.
  absl::Status AddFile(const std::string& path, std::string_view bytes);

  // These mark the line as used. A missing key gives null or the default. An invalid value gives
  // the default, and sets status().
  Line* Take(std::string_view key);
  std::vector<Line*> TakeWithPrefix(std::string_view prefix);
  std::string TakeText(std::string_view key, std::string_view otherwise = "");
  std::optional<int64_t> TakeInteger(std::string_view key, int64_t min, int64_t max);
  bool TakeBoolean(std::string_view key, bool otherwise = false);

  // Adds a note that continues the sentence "KEY ...", if the key has a line.
  void Note(std::string_view key, std::string text);
  // Sets status() to "PLACE: KEY: problem", unless it already has an error.
  void Fail(const Line& line, std::string_view problem);

  const absl::Status& status() const { return status_; }
  // Returns all lines in the order of the files.
  std::deque<Line>& lines() { return lines_; }

 private:
  std::deque<Line> lines_;
  std::map<std::string, Line*, std::less<>> by_key_;
  absl::Status status_;
};

// Returns the decimal number, or nullopt if the text is not one from `min` to `max`.
std::optional<int64_t> ParseInteger(std::string_view text, int64_t min, int64_t max);

// `[HOST:]PORT`. The port is 0 if the address is absent.
struct ClientAddress {
  std::string host = {};
  int64_t port = 0;

  bool operator==(const ClientAddress&) const = default;
};

// A line `server.ID=HOST:QUORUM_PORT:ELECTION_PORT[:ROLE][;[CLIENT][;SECURE_CLIENT]]`.
struct ServerLine {
  Line* line = nullptr;
  int64_t id = 0;
  std::string host = {};  // an IPv6 address has no brackets
  int64_t port = 0;       // the quorum port
  bool observer = false;
  ClientAddress client = {};
  ClientAddress secure_client = {};
};

// Takes the servers, ordered by their IDs. An invalid line sets the status of `cfg`.
std::vector<ServerLine> TakeServers(ZooCfg& cfg);

// Returns the note on a line that the conversion has not used.
std::string WhyNoCounterpart(const Line& line);

}  // namespace conclave::server::zoocfg
