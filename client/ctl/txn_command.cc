#include <fmt/format.h>

#include <array>
#include <iostream>
#include <stdexcept>
#include <string_view>

#include <CLI/CLI.hpp>
#include "absl/strings/ascii.h"
#include "client/ctl/command.h"
#include "client/ctl/key_requests.h"
#include "client/ctl/typed_lines.h"

namespace conclave::ctl {
namespace {

// The lines up to an empty one.
template <typename Take>
void ReadParagraph(const Take& take) {
  while (true) {
    std::string line;
    if (!std::getline(std::cin, line) || std::cin.eof()) throw Failure(kInvalidInput, "EOF");
    absl::StripAsciiWhitespace(&line);
    if (line.empty()) return;
    try {
      take(line);
    } catch (const std::invalid_argument& error) {
      throw Failure(kInvalidInput, error.what());
    }
  }
}

// Reads the words of an operation as its command reads them.
template <typename Operation>
std::vector<std::string> Parse(Operation& operation, const std::vector<std::string>& arguments,
                               const std::string& line) {
  CLI::App app;
  Flags flags(app);
  operation.AddFlags(flags);
  try {
    return ParseFlags(app, arguments).All();
  } catch (const CLI::CallForHelp&) {
  } catch (const Failure&) {
  }
  throw std::invalid_argument("invalid txn request: " + line);
}

wire::RequestOp ParseOperation(const std::string& line) {
  std::vector<std::string> words = SplitWords(line);
  if (words.size() < 2) throw std::invalid_argument("invalid txn compare request: " + line);
  const std::string name = words[0];
  words.erase(words.begin());
  const auto is = [&name](std::string_view whole) {
    return !name.empty() && whole.starts_with(name);
  };
  wire::RequestOp operation;
  if (is("get")) {
    GetWords get;
    words = Parse(get, words, line);
    *operation.mutable_request_range() = get.Request(words);
  } else if (is("put")) {
    PutWords put;
    words = Parse(put, words, line);
    *operation.mutable_request_put() = put.Request(words, /*may_read=*/false);
  } else if (is("del")) {
    DeleteWords del;
    words = Parse(del, words, line);
    *operation.mutable_request_delete_range() = del.Request(words);
  } else {
    throw std::invalid_argument("invalid txn request: " + line);
  }
  return operation;
}

class Txn : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("-i,--interactive", interactive_, "prompt for each part of the transaction");
  }

  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty()) throw Failure(kBadArguments, "txn command does not accept argument");
    Printer& printer = tool.printer();
    wire::TxnRequest request;
    Prompt("compares:");
    ReadParagraph([&](const std::string& line) { *request.add_compare() = ParseCompare(line); });
    Prompt("success requests (get, put, del):");
    ReadParagraph([&](const std::string& line) { *request.add_success() = ParseOperation(line); });
    Prompt("failure requests (get, put, del):");
    ReadParagraph([&](const std::string& line) { *request.add_failure() = ParseOperation(line); });
    printer.Txn(tool.Call<wire::TxnResponse>("KV/Txn", request));
    return kDone;
  }

 private:
  void Prompt(std::string_view text) const {
    if (interactive_) Print(std::string(text) + "\n");
  }

  bool interactive_ = false;
};

}  // namespace

std::vector<CommandEntry> TxnCommands() {
  return {{"txn", "", "Runs a transaction from the standard input", Make<Txn>}};
}

}  // namespace conclave::ctl
