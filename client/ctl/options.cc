#include "client/ctl/options.h"

#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <iterator>
#include <stdexcept>
#include <string_view>

#include "client/ctl/context_file.h"
#include "client/ctl/failure.h"
#include "client/ctl/go_text.h"
#include "client/ctl/help/typos.h"
#include "client/ctl/terminal_text.h"
#include "client/transport/endpoint.h"
#include "conclave/options.h"

extern char** environ;
#include <CLI/CLI.hpp>

namespace conclave::ctl {
namespace {

// Adds an option that is read by `read`; the last one given counts.
CLI::Option* AddRead(CLI::App& app, const std::string& name, const std::string& help,
                     const std::string& shown_default,
                     std::function<void(const std::string&)> read) {
  // pflag names an option with a letter "-w, --write-out".
  std::string shown = name;
  if (const std::size_t comma = name.find(','); comma != std::string::npos) {
    shown = name.substr(0, comma) + ", " + name.substr(comma + 1);
  }
  const auto callback = [read = std::move(read), shown](const std::string& text) {
    try {
      read(text);
    } catch (const std::invalid_argument& error) {
      throw CLI::ValidationError(
          fmt::format("invalid argument {} for \"{}\" flag: {}", Quoted(text), shown, error.what()),
          CLI::ExitCodes::ValidationError);
    }
  };
  return app.add_option_function<std::string>(name, callback, help)
      ->take_last()
      ->default_str(shown_default);
}

std::string VariableOf(std::string_view flag) {
  std::string name = "ETCDCTL_";
  for (const char c : flag) {
    name += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  }
  return name;
}

bool TakesValue(const CLI::App& app, const std::string& flag) {
  const CLI::Option* const option = app.get_option_no_throw(flag);
  return option != nullptr && option->get_expected_max() != 0;
}

// Returns a suggestion for an unknown flag such as "--prefx", "--endpoint" or "-prefix".
std::string SuggestFlag(const CLI::App& app, const std::string& flag) {
  const std::string word = flag.substr(std::min(flag.size(), flag.find_first_not_of('-')));
  std::vector<std::string> names;
  for (const CLI::Option* const option : app.get_options()) {
    if (option->get_group().empty()) continue;  // hidden
    names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
  }
  std::vector<std::string> meant = ClosestNames(word, names);
  if (meant.empty() && word.size() > 2) {
    std::ranges::copy_if(names, std::back_inserter(meant), [&word](const std::string& name) {
      return name.starts_with(word) || word.starts_with(name);
    });
  }
  for (std::string& name : meant) name.insert(0, "--");
  return DidYouMean(meant);
}

// Returns 2 for an option on the command line, 1 for one from the environment, and otherwise 0.
int PrecedenceOf(const CLI::App& app, const std::string& flag) {
  const CLI::Option* const option = app.get_option(flag);
  if (option->count() == 0) return 0;
  const char* const variable = std::getenv(option->get_envname().c_str());
  return variable != nullptr && option->results().back() == variable ? 1 : 2;
}

// Takes the TLS files from a client's folder, except for those that are named individually.
void UseClientFolder(const CLI::App& app, const std::string& folder, GlobalOptions& options) {
  if (folder.empty()) return;
  const auto take = [&](const std::string& flag, const std::string& path, std::string& file) {
    if (PrecedenceOf(app, flag) < PrecedenceOf(app, "--certs-dir")) file = path;
  };
  const TlsOptions files = TlsOptionsFromFolder(folder);
  take("--cacert", files.ca_file, options.ca_file);
  take("--cert", files.cert_file, options.cert_file);
  take("--key", files.key_file, options.key_file);
}

std::string AskPassword() {
  termios before{};
  const bool terminal = tcgetattr(STDIN_FILENO, &before) == 0;
  termios silent = before;
  silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
  std::fputs("Password: ", stderr);
  if (terminal) tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  std::string password;
  std::getline(std::cin, password);
  if (terminal) tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
  std::fputs("\n", stderr);
  return password;
}

void SignIn(const GlobalOptions& from, ClientOptions& to) {
  to.token = from.token;
  if (from.user.empty() || !from.token.empty()) return;
  to.user = from.user;
  to.password = from.password;
  if (!from.password.empty()) return;
  if (const std::size_t colon = from.user.find(':'); colon != std::string::npos) {
    to.user = from.user.substr(0, colon);
    to.password = from.user.substr(colon + 1);
  } else if (!from.password_command.empty()) {
    to.password = PasswordFrom(from.password_command);
  } else {
    to.password = AskPassword();
  }
}

}  // namespace

CLI::Option* Flags::Switch(const std::string& name, bool& value, const std::string& help) {
  return app_.add_flag_function(
      name, [&value](std::int64_t count) { value = count > 0; }, help);
}

CLI::Option* Flags::Text(const std::string& name, std::string& value, const std::string& help) {
  return AddRead(app_, name, help, value, [&value](const std::string& text) { value = text; });
}

CLI::Option* Flags::Texts(const std::string& name, std::vector<std::string>& values,
                          const std::string& help) {
  return app_.add_option(name, values, help)->allow_extra_args(false);
}

CLI::Option* Flags::Number(const std::string& name, std::int64_t& value, const std::string& help) {
  return AddRead(app_, name, help, value == 0 ? "" : std::to_string(value),
                 [&value](const std::string& text) { value = ParseInt(text, 10); })
      ->type_name("INT");  // for --help
}

CLI::Option* Flags::Duration(const std::string& name, std::chrono::nanoseconds& value,
                             const std::string& help) {
  return AddRead(app_, name, help, DurationText(value),
                 [&value](const std::string& text) { value = ParseDuration(text); })
      ->type_name("DURATION");
}

CLI::Option* Flags::Seconds(const std::string& name, std::optional<std::chrono::nanoseconds>& value,
                            const std::string& help) {
  return AddRead(app_, name, help, value ? DurationText(*value) : "",
                 [&value](const std::string& text) {
                   const bool is_number =
                       !text.empty() &&
                       text.find_first_not_of("+-.0123456789") == std::string::npos;
                   value = ParseDuration(is_number ? text + "s" : text);
                 })
      ->type_name("DURATION");
}

CLI::Option* Flags::WholeSeconds(const std::string& name, std::int64_t& value,
                                 const std::string& help) {
  return AddRead(app_, name, help, std::to_string(value) + "s",
                 [&value](const std::string& text) { value = ParseWholeSeconds(text); })
      ->type_name("DURATION");
}

Words ParseFlags(CLI::App& app, const std::vector<std::string>& arguments,
                 std::optional<std::size_t> secret_word) {
  Words words;
  // CLI11 takes them from the end.
  std::vector<std::string> reversed;
  for (const std::string& argument : arguments) {
    if (words.separated) {
      words.after.push_back(argument);
    } else if (argument == "--") {
      words.separated = true;
    } else if (argument.size() > 2 && argument[0] == '-' && argument[1] != '-' &&
               argument[2] == '=') {  // -w=json
      reversed.push_back(argument.substr(0, 2));
      reversed.push_back(argument.substr(3));
    } else if (argument.starts_with("--") && argument.ends_with('=') &&
               TakesValue(app, argument.substr(0, argument.size() - 1))) {
      // An empty value, which CLI11 takes for none.
      reversed.push_back(argument.substr(0, argument.size() - 1));
      reversed.emplace_back();
    } else {
      reversed.push_back(argument);
    }
  }
  std::reverse(reversed.begin(), reversed.end());
  app.allow_extras();
  const std::string advice = "`" + app.get_name() + " --help` lists the flags.";
  try {
    app.parse(std::move(reversed));
  } catch (const CLI::CallForHelp&) {
    throw;
  } catch (const CLI::ArgumentMismatch&) {
    throw Failure(kError, "flag needs an argument: " + arguments.back(), advice);
  } catch (const CLI::ParseError& error) {
    throw Failure(kError, error.what(), advice);
  }
  words.before = app.remaining();
  for (std::size_t position = 0; position < words.before.size(); ++position) {
    const std::string& word = words.before[position];
    if (word.size() < 2 || word[0] != '-') continue;
    const std::string flag = word.substr(0, word.find('='));
    if (position == secret_word) {
      throw Failure(kError,
                    "unknown flag in place of the value; put -- before a value that begins with -" +
                        SuggestFlag(app, flag));
    }
    const std::string text = word[1] == '-'
                                 ? "unknown flag: " + flag
                                 : fmt::format("unknown shorthand flag: '{}' in {}", word[1], word);
    const std::string suggestion = SuggestFlag(app, flag);
    throw Failure(
        kError, text + suggestion,
        suggestion.empty() ? advice + " Put arguments that begin with - after a --." : "");
  }
  return words;
}

void AddGlobalFlags(CLI::App& app, GlobalOptions& options) {
  Flags flags(app);
  flags.Text("--endpoints", options.endpoints, "client addresses of members, separated by commas")
      ->join(',');
  flags.Text("--context", options.context, "use the connection settings of this context");
  flags.Text("--namespace", options.key_namespace, "prefix of all keys and names, such as team-a/");
  flags.Text("-w,--write-out", options.format, "fields, json, protobuf, simple or table");
  flags.Switch("--hex", options.hex, "print byte strings and IDs in hexadecimal");
  flags.Duration("--command-timeout", options.command_timeout, "time limit of short commands");
  flags.Duration("--dial-timeout", options.dial_timeout, "time limit for connecting a watch");
  flags.Text("--user", options.user, "NAME[:PASSWORD]; the password is asked for if it is missing");
  flags.Text("--password", options.password, "the user's password");
  flags.Text("--auth-jwt-token", options.token,
             "authenticate with this token instead of a password");
  flags.Text("--cacert", options.ca_file, "CA certificate that verifies the servers");
  flags.Text("--cert", options.cert_file, "client certificate");
  flags.Text("--key", options.key_file, "private key of --cert");
  // After the three flags above, because CLI11 runs the callbacks in this order.
  AddRead(app, "--certs-dir", "a client folder of `cert`, in place of the three files", "",
          [&app, &options](const std::string& folder) { UseClientFolder(app, folder, options); });
  flags.Switch("--insecure-transport", options.insecure_transport,
               "=false: use TLS for endpoints without a scheme");
  flags.Switch("--debug", options.debug, "log each call to the standard error");
  // Known, so that scripts for etcdctl run: refused if it matters, without effect if not.
  const std::string hidden;  // CLI11 lists no option that is in the group ""
  flags.Switch("--insecure-skip-tls-verify", options.insecure_skip_verify, "")->group(hidden);
  flags.Text("-d,--discovery-srv", options.discovery_domain, "")->group(hidden);
  flags.Text("--discovery-srv-name", options.unused.discovery_service, "")->group(hidden);
  flags.Switch("--insecure-discovery", options.unused.insecure_discovery, "")->group(hidden);
  flags.Duration("--keepalive-time", options.unused.keepalive_time, "")->group(hidden);
  flags.Duration("--keepalive-timeout", options.unused.keepalive_timeout, "")->group(hidden);
  flags.Number("--max-request-bytes", options.unused.size_limit, "")->group(hidden);
  flags.Number("--max-recv-bytes", options.unused.size_limit, "")->group(hidden);
  for (CLI::Option* option : app.get_options()) {
    if (!option->get_lnames().empty() && option->get_lnames()[0] != "help") {
      option->envname(VariableOf(option->get_lnames()[0]));
    }
  }
  app.get_option("--context")->envname("CONCLAVE_CONTEXT");  // etcdctl has none
}

void WarnOfIgnoredVariables(const CLI::App& app) {
  if (PrecedenceOf(app, "--certs-dir") == 1 && PrecedenceOf(app, "--cert") == 1) {
    PrintError(
        "Warning: ETCDCTL_CERT overrides ETCDCTL_CERTS_DIR; to use the folder, unset "
        "ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY\n");
  }
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text(*variable);
    const std::string_view name = text.substr(0, text.find('='));
    if (!name.starts_with("ETCDCTL_") || name == "ETCDCTL_API" ||
        name.starts_with("ETCDCTL_WATCH_")) {
      continue;
    }
    const std::vector<const CLI::Option*> options = app.get_options();
    const bool known = std::any_of(options.begin(), options.end(), [name](const auto* option) {
      return option->get_envname() == name;
    });
    if (!known) PrintError("Warning: unrecognized environment variable {}\n", text);
  }
}

std::vector<std::string> EndpointsOf(const GlobalOptions& options) {
  std::vector<std::string> endpoints = core::SplitEndpoints(options.endpoints);
  if (endpoints.empty())
    endpoints.emplace_back();  // callers expect one, and report it as malformed
  return endpoints;
}

std::string AddressOf(const GlobalOptions& options, const std::string& endpoint) {
  const bool has_files =
      core::HasTlsOptions({options.ca_file, options.cert_file, options.key_file});
  return core::ApplyTlsDefault(endpoint, has_files || !options.insecure_transport);
}

ClientOptions ClientOptionsOf(const GlobalOptions& options) {
  if (options.insecure_skip_verify) {
    throw Failure(kBadFeature, "--insecure-skip-tls-verify is not supported",
                  "Servers are always verified. Pass their CA's certificate with --cacert.");
  }
  if (!options.discovery_domain.empty()) {
    throw Failure(kBadFeature, "--discovery-srv is not supported",
                  "No members are looked up in the DNS. Name them with --endpoints.");
  }
  ClientOptions client;
  for (const std::string& endpoint : EndpointsOf(options)) {
    client.endpoints.push_back(AddressOf(options, endpoint));
  }
  client.tls.ca_file = options.ca_file;
  client.tls.cert_file = options.cert_file;
  client.tls.key_file = options.key_file;
  client.timeout = std::chrono::ceil<std::chrono::milliseconds>(options.command_timeout);
  SignIn(options, client);
  if (options.debug) {
    client.observer = [](const CallRecord& call) {
      PrintError("debug: {} at {}: {} after {}, {} attempts\n", call.method, call.endpoint,
                 call.status.ToString(), DurationText(call.duration), call.attempts);
    };
  }
  return client;
}

}  // namespace conclave::ctl
