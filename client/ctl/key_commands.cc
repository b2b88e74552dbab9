#include <cstdint>

#include <CLI/CLI.hpp>
#include "client/core/compound_calls.h"
#include "client/core/runtime.h"
#include "client/ctl/command.h"
#include "client/ctl/commands.h"
#include "client/ctl/key_requests.h"

namespace conclave::ctl {
namespace {

class Get : public Command {
 public:
  void AddFlags(Flags& flags) override {
    get_.AddFlags(flags);
    min_revision_flag_ = flags.Number(
        "--min-revision", min_revision_,
        "read this revision or a later one; needs a quorum only if the member is behind");
    for (const char* other : {"--consistency", "--rev", "--stream"}) {
      min_revision_flag_->excludes(other);
    }
  }

  int Run(Tool& tool, const Words& words) override {
    const wire::RangeRequest request = get_.Request(words.All());
    if (get_.values_only()) tool.PrintValuesOnly();
    Printer& printer = tool.printer();
    // The simple format shows a part as it shows the whole, so any number of keys fits.
    const bool in_parts = get_.stream() && printer.format() == "simple" && !get_.count_only();
    const auto answer = get_.stream() ? ReadStream(tool, request, in_parts) : Read(tool, request);
    if (get_.count_only() && printer.format() != "fields") {
      throw Failure(kBadArguments, "--count-only is only for `--write-out=fields`");
    }
    if (get_.values_only() && printer.format() != "simple") {
      throw Failure(kBadArguments, "print-value-only is only for `--write-out=simple`");
    }
    printer.Range(answer);
    return kDone;
  }

 private:
  wire::RangeResponse Read(Tool& tool, const wire::RangeRequest& request) const {
    if (min_revision_flag_->count() == 0)
      return tool.Call<wire::RangeResponse>("KV/Range", request);
    const Client& client = tool.client();
    const auto read = [request, at_least = min_revision_,
                       timeout = client.timeout()](core::Core& core) {
      return core::ReadAtLeast(core, request, at_least, timeout);
    };
    auto response = client.runtime()->Run<wire::RangeResponse>(read).Wait();
    if (!response.ok()) tool.Fail(response.status());
    return *std::move(response);
  }

  // All parts as one answer; if they are printed one by one, the last.
  static wire::RangeResponse ReadStream(Tool& tool, wire::RangeRequest request, bool print_each) {
    const core::KeyNamespace& keys = NamespaceOf(tool.client());
    keys.AddTo(request);
    MessageStream stream =
        tool.client().Stream("/etcdserverpb.KV/RangeStream", request.SerializeAsString());
    wire::RangeStreamResponse all;
    while (true) {
      const auto part = stream.Next().Wait();
      if (!part.ok()) tool.Fail(part.status());
      if (print_each || !part->has_value()) keys.RemoveFrom(*all.mutable_range_response());
      if (!part->has_value()) return all.range_response();
      if (print_each) {
        tool.printer().Range(all.range_response());
        all.Clear();
      }
      // Protobuf's merge: lists are joined, and what the last part alone has is taken over.
      if (!all.MergeFromString(**part)) {
        throw Failure(kError, "cannot parse the response to KV/RangeStream");
      }
    }
  }

  GetWords get_;
  std::int64_t min_revision_ = 0;
  CLI::Option* min_revision_flag_ = nullptr;
};

class Put : public Command {
 public:
  void AddFlags(Flags& flags) override { put_.AddFlags(flags); }
  int Run(Tool& tool, const Words& words) override {
    const wire::PutRequest request = put_.Request(words.All(), /*may_read=*/true);
    Printer& printer = tool.printer();
    printer.Put(tool.Call<wire::PutResponse>("KV/Put", request));
    return kDone;
  }

 private:
  PutWords put_;
};

class Delete : public Command {
 public:
  void AddFlags(Flags& flags) override { delete_.AddFlags(flags); }
  int Run(Tool& tool, const Words& words) override {
    Printer& printer = tool.printer();
    const wire::DeleteRangeRequest request = delete_.Request(words.All());
    printer.Delete(tool.Call<wire::DeleteRangeResponse>("KV/DeleteRange", request));
    return kDone;
  }

 private:
  DeleteWords delete_;
};

}  // namespace

std::vector<CommandEntry> KeyCommands() {
  return {{"get", "<key> [range_end]", "Prints a key or a range of keys", Make<Get>},
          {"put", "<key> [value]", "Sets a key to a value, or to the standard input", Make<Put>},
          {"del", "<key> [range_end]", "Deletes a key or a range of keys", Make<Delete>},
          {"undelete", "<key> [range_end]", "Restores deleted keys from an earlier revision",
           MakeUndeleteCommand}};
}

}  // namespace conclave::ctl
