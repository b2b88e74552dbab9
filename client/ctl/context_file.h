// Contexts: the clusters that a person works with, by name, in ~/.config/conclave/contexts.yaml:
//
//   current: production
//   contexts:
//     production:
//       endpoints: [db1:2379, db2:2379]
//       cacert: ca.pem          # beside this file
//       user: root
//       password_command: pass show conclave/production
//
// People write it. Only `current` is changed here, and the rest of the text stays as it is.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/ctl/options.h"

namespace conclave::ctl {

struct Context {
  std::string name;
  std::string endpoints;  // separated by commas
  std::string ca_file, cert_file, key_file;
  std::string user, password_command;
  std::string key_namespace;
};

struct ContextFile {
  std::string current;  // need not be there
  std::vector<Context> contexts;

  const Context* Find(std::string_view name) const;
};

// Below XDG_CONFIG_HOME, or ~/.config; empty if there is neither.
std::string ContextPath();

// Throws Failure, with the line and what is wrong there. Paths of files become absolute: they are
// relative to the folder of `path`.
ContextFile ParseContexts(const std::string& text, const std::string& path);

// The text with another `current`. Throws Failure if it is laid out so that only a person can do
// that.
std::string WithCurrent(const std::string& text, const std::string& path, const std::string& name);

// Empty if there is no such file, or if it is not for this user. Throws Failure.
ContextFile ReadContexts();

// Writes `current` into the file, whole or not at all, readable for its owner only.
void SetCurrentContext(const std::string& name);

// What to do about a name that is not there.
std::string AdviceOnContexts(const ContextFile& file);

// ---- use_context.cc ----
// What a context gives to a command line: the settings that neither its flags nor its variables
// have set. One thread.

// Takes the context of --context or CONCLAVE_CONTEXT, else the current one; --context= means none.
// The current one is left out if --endpoints names members that it does not have: its user and
// files are for its own cluster. Throws Failure if there is no such context.
void UseContext(const CLI::App& flags, GlobalOptions& options);

// What the command prints, without the end of the line. Throws Failure.
std::string PasswordFrom(const std::string& command);

}  // namespace conclave::ctl
