#include "client/ctl/key_requests.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <iostream>
#include <iterator>
#include <stdexcept>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/ctl/failure.h"
#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr unsigned kDeletePauseS = 2;

}  // namespace

void KeyChoice::AddFlags(Flags& flags, const std::string& verb) {
  flags.Switch("--prefix", prefix_, verb + " all keys that begin with <key>");
  flags.Switch("--from-key", from_key_, verb + " all keys from <key> on, in byte order");
}

std::pair<std::string, std::string> KeyChoice::RangeOf(
    const std::vector<std::string>& words) const {
  if (prefix_ && from_key_) {
    throw Failure(kBadArguments,
                  "`--prefix` and `--from-key` cannot be set at the same time, choose one");
  }
  if (words.size() > 1 && (prefix_ || from_key_)) {
    throw Failure(kBadArguments,
                  "too many arguments, only accept one argument when `--prefix` or `--from-key` "
                  "is set");
  }
  if (!prefix_ && !from_key_) return {words[0], words.size() > 1 ? words[1] : ""};
  return {words[0].empty() ? kNoLimit : words[0], prefix_ ? EndOfPrefix(words[0]) : kNoLimit};
}

void GetWords::AddFlags(Flags& flags) {
  keys_.AddFlags(flags, "get");
  flags.Text("--consistency", consistency_, "l: linearizable, s: serializable");
  flags.Text("--order", order_, "ASCEND or DESCEND");
  flags.Text("--sort-by", target_, "CREATE, KEY, MODIFY, VALUE or VERSION");
  flags.Number("--limit", limit_, "return at most this many keys");
  flags.Number("--rev", revision_, "read at this revision");
  flags.Switch("--keys-only", keys_only_, "print keys without values");
  flags.Switch("--count-only", count_only_,
               "print only the number of keys; needs --write-out=fields");
  flags.Number("--min-create-rev", least_create_, "only keys created at this revision or later");
  flags.Number("--max-create-rev", most_create_, "only keys created at this revision or before");
  flags.Number("--min-mod-rev", least_mod_, "only keys changed at this revision or later");
  flags.Number("--max-mod-rev", most_mod_, "only keys not changed after this revision");
  flags.Switch("--print-value-only", values_only_,
               "print values without keys; needs --write-out=simple");
  flags.Switch("--stream", stream_, "stream the response in chunks, for large ranges");
}

wire::RangeRequest GetWords::Request(const std::vector<std::string>& words) const {
  if (words.empty()) {
    throw Failure(kBadArguments,
                  "get command needs one argument as key and an optional argument as range_end");
  }
  if (keys_only_ && count_only_) {
    throw Failure(kBadArguments,
                  "`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  }
  if (consistency_ != "l" && consistency_ != "s") {
    throw Failure(kBadFeature, "unknown consistency flag " + Quoted(consistency_));
  }
  wire::RangeRequest request;
  keys_.Fill(words, request);
  request.set_serializable(consistency_ == "s");
  request.set_limit(limit_);
  if (revision_ > 0) request.set_revision(revision_);
  request.set_keys_only(keys_only_);
  request.set_count_only(count_only_);
  request.set_min_create_revision(least_create_);
  request.set_max_create_revision(most_create_);
  request.set_min_mod_revision(least_mod_);
  request.set_max_mod_revision(most_mod_);
  FillOrder(request);
  return request;
}

void GetWords::FillOrder(wire::RangeRequest& request) const {
  const std::string order = absl::AsciiStrToUpper(order_);
  if (order == "ASCEND") {
    request.set_sort_order(wire::RangeRequest::ASCEND);
  } else if (order == "DESCEND") {
    request.set_sort_order(wire::RangeRequest::DESCEND);
  } else if (!order.empty()) {
    throw Failure(kBadFeature, "bad sort order " + order_);
  }
  const std::string target = absl::AsciiStrToUpper(target_);
  if (target == "CREATE") {
    request.set_sort_target(wire::RangeRequest::CREATE);
  } else if (target == "MODIFY") {
    request.set_sort_target(wire::RangeRequest::MOD);
  } else if (target == "VALUE") {
    request.set_sort_target(wire::RangeRequest::VALUE);
  } else if (target == "VERSION") {
    request.set_sort_target(wire::RangeRequest::VERSION);
  } else if (!target.empty() && target != "KEY") {
    throw Failure(kBadFeature, "bad sort target " + target_);
  }
  // That is the order they come in; to say so costs the store a sort.
  if (order == "ASCEND" && request.sort_target() == wire::RangeRequest::KEY) {
    request.set_sort_order(wire::RangeRequest::NONE);
  }
}

void PutWords::AddFlags(Flags& flags) {
  flags.Text("--lease", lease_, "attach the key to this lease (hexadecimal)");
  flags.Switch("--prev-kv", previous_, "also print the previous key and value");
  flags.Switch("--ignore-value", ignore_value_, "keep the value");
  flags.Switch("--ignore-lease", ignore_lease_, "keep the lease");
}

wire::PutRequest PutWords::Request(const std::vector<std::string>& words, bool may_read) const {
  wire::PutRequest request;
  FillPair(words, may_read, request);
  try {
    request.set_lease(ParseInt(lease_, 16));
  } catch (const std::invalid_argument& error) {
    throw Failure(kBadArguments, fmt::format("bad lease ID {}: {}", Quoted(lease_), error.what()));
  }
  request.set_prev_kv(previous_);
  request.set_ignore_value(ignore_value_);
  request.set_ignore_lease(ignore_lease_);
  return request;
}

void PutWords::FillPair(const std::vector<std::string>& words, bool may_read,
                        wire::PutRequest& request) const {
  const Failure needs(kBadArguments,
                      "put command needs 1 argument and input from stdin or 2 arguments");
  if (words.empty()) throw needs;
  request.set_key(words[0]);
  if (ignore_value_) {
    if (words.size() > 1) {
      throw Failure(kBadArguments, "put command needs only 1 argument when 'ignore-value' is set");
    }
    return;
  }
  if (words.size() > 1) {
    request.set_value(words[1]);
    return;
  }
  if (may_read) request.set_value(std::string(std::istreambuf_iterator<char>(std::cin), {}));
  if (request.value().empty()) throw needs;
}

void DeleteWords::AddFlags(Flags& flags) {
  keys_.AddFlags(flags, "delete");
  flags.Switch("--prev-kv", previous_, "print the pairs that were deleted");
  flags.Switch("--range", range_, "delete up to <range_end> without a pause");
}

wire::DeleteRangeRequest DeleteWords::Request(const std::vector<std::string>& words) const {
  if (words.empty() || words.size() > 2) {
    throw Failure(kBadArguments,
                  "del command needs one argument as key and an optional argument as range_end");
  }
  wire::DeleteRangeRequest request;
  keys_.Fill(words, request);
  request.set_prev_kv(previous_);
  if (words.size() == 2 && !range_) {
    // Who took the second word for another key can still stop it.
    PrintError(
        "Warning: Keys between {} and {} will be deleted. Please interrupt the command "
        "within next 2 seconds to cancel. You can provide `--range` flag to avoid the "
        "delay.\n",
        Quoted(words[0]), Quoted(words[1]));
    sleep(kDeletePauseS);
  }
  return request;
}

}  // namespace conclave::ctl
