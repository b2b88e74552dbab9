#include "client/ctl/context_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <sstream>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/credentials/files.h"
#include "client/ctl/failure.h"
#include "client/ctl/go_text.h"
#include "client/documents/text/encoding.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kSizeMax = 1 << 20;

[[noreturn]] void Refuse(const std::string& path, int line, const std::string& cause) {
  throw Failure(kInvalidInput, fmt::format("{}, line {}: {}", path, line, cause));
}

// What yaml-cpp reads: without a mark, each line ended by LF alone. Tabs are refused here, for it
// takes some of them and says of others what nobody understands.
std::string ReadableText(const std::string& text, const std::string& path) {
  if (text.size() > kSizeMax) Refuse(path, 1, "the file is larger than 1 MiB");
  const absl::StatusOr<std::string> decoded = config::DecodeUnicode(text);
  if (!decoded.ok()) {
    throw Failure(kInvalidInput,
                  fmt::format("{}, {}", path, std::string(decoded.status().message())));
  }
  std::string readable = config::WithLineFeeds(*decoded);
  int line = 0;
  for (const std::string& each : std::vector<std::string>(absl::StrSplit(readable, '\n'))) {
    ++line;
    const std::size_t begin = each.find_first_not_of(" \t");
    const bool matters = begin != std::string_view::npos && each[begin] != '#';
    if (matters && each.substr(0, begin).find('\t') != std::string_view::npos) {
      Refuse(path, line, "it is indented with a tab: YAML wants spaces");
    }
  }
  return readable;
}

YAML::Node LoadYaml(const std::string& text, const std::string& path) {
  try {
    return YAML::Load(ReadableText(text, path));
  } catch (const YAML::Exception& error) {
    std::string cause = error.msg;
    if (cause == "illegal map value") {
      cause = "expected one \"name: value\" in the line, indented like its neighbours";
    }
    Refuse(path, error.mark.line + 1, cause);
  }
}

class ContextReader {
 public:
  explicit ContextReader(const std::string& path) : path_(path) {}

  ContextFile Read(const YAML::Node& root) {
    ContextFile file;
    if (root.IsNull()) return file;
    ForEach(root, "the file", [&](const std::string& key, const YAML::Node& value) {
      if (key == "current") {
        file.current = value.IsNull() ? "" : Scalar(value, key);
      } else if (key == "contexts") {
        if (value.IsNull()) return;
        ForEach(value, key, [&](const std::string& name, const YAML::Node& settings) {
          file.contexts.push_back(ReadContext(name, settings));
        });
      } else {
        Fail(line_, fmt::format("{} is not known here: expected current or contexts", Quoted(key)));
      }
    });
    return file;
  }

 private:
  Context ReadContext(const std::string& name, const YAML::Node& settings) {
    if (name.empty()) Fail(line_, "a context needs a name");
    Context context;
    context.name = name;
    const std::map<std::string, std::string Context::*> texts{
        {"namespace", &Context::key_namespace},
        {"user", &Context::user},
        {"password_command", &Context::password_command}};
    const std::map<std::string, std::string Context::*> files{
        {"cacert", &Context::ca_file}, {"cert", &Context::cert_file}, {"key", &Context::key_file}};
    const int begin = line_;
    std::string folder;
    ForEach(settings, "context " + Quoted(name),
            [&](const std::string& key, const YAML::Node& value) {
              if (key == "endpoints") {
                context.endpoints = Endpoints(value);
              } else if (const auto text = texts.find(key); text != texts.end()) {
                context.*text->second = Scalar(value, key);
              } else if (const auto file = files.find(key); file != files.end()) {
                context.*file->second = FilePath(Scalar(value, key));
              } else if (key == "certs_dir") {
                folder = FilePath(Scalar(value, key));
              } else if (key == "password") {
                Fail(line_, "no passwords in this file: let password_command print it");
              } else {
                Fail(line_, fmt::format("{} is not known: expected endpoints, certs_dir, cacert, "
                                        "cert, key, namespace, user or password_command",
                                        Quoted(key)));
              }
            });
    if (!folder.empty()) {
      if (context.ca_file.empty()) context.ca_file = folder + credentials::kServerCa;
      if (context.cert_file.empty()) context.cert_file = folder + credentials::kClientCertificate;
      if (context.key_file.empty()) context.key_file = folder + credentials::kClientKey;
    }
    if (context.endpoints.empty()) {
      Fail(begin, fmt::format("context {} has no endpoints", Quoted(name)));
    }
    if (context.user.find(':') != std::string::npos) {
      Fail(begin, fmt::format("the user of context {} has a colon: no passwords in this file, let "
                              "password_command print it",
                              Quoted(name)));
    }
    return context;
  }

  // Calls `take` with each name and value of a mapping; line_ is then the name's.
  template <typename Take>
  void ForEach(const YAML::Node& mapping, const std::string& what, Take take) {
    if (!mapping.IsMap()) {
      Fail(mapping.IsNull() ? line_ : mapping.Mark().line + 1,
           fmt::format("expected \"name: value\" lines for {}", what));
    }
    std::map<std::string, int> seen;
    for (const auto& entry : mapping) {
      line_ = entry.first.Mark().line + 1;
      const std::string key = entry.first.IsScalar() ? entry.first.Scalar() : "";
      const auto [earlier, fresh] = seen.emplace(key, line_);
      if (!fresh) {
        Fail(line_,
             fmt::format("{} is there twice, first in line {}", Quoted(key), earlier->second));
      }
      take(key, entry.second);
    }
  }

  std::string Scalar(const YAML::Node& node, const std::string& key) {
    if (!node.IsScalar() || node.Scalar().empty()) {
      Fail(line_, fmt::format("expected one value for {}", key));
    }
    return node.Scalar();
  }

  std::string Endpoints(const YAML::Node& node) {
    std::vector<std::string> endpoints;
    if (node.IsSequence()) {
      for (const YAML::Node& each : node) endpoints.push_back(Scalar(each, "each of endpoints"));
    } else {
      endpoints.push_back(Scalar(node, "endpoints"));
    }
    const std::string all = absl::StrJoin(endpoints, ",");
    if (all.find('@') != std::string::npos && all.find("unix:") == std::string::npos) {
      Fail(line_, "an endpoint is HOST:PORT: the user goes into user");
    }
    return all;
  }

  std::string FilePath(const std::string& written) const {
    const char* const home = std::getenv("HOME");
    if (written.starts_with("~/") && home != nullptr) return home + written.substr(1);
    return (std::filesystem::path(path_).parent_path() / written).lexically_normal();
  }

  [[noreturn]] void Fail(int line, const std::string& cause) const { Refuse(path_, line, cause); }

  const std::string& path_;
  int line_ = 1;
};

std::string YamlText(const std::string& value) {
  YAML::Emitter emitter;
  emitter << value;
  return emitter.c_str();
}

// Where the value of the line `current: VALUE  # comment` begins and ends.
std::pair<std::size_t, std::size_t> ValueIn(std::string_view line, const std::string& value) {
  const std::size_t colon = line.find(':');
  const std::size_t begin = line.find_first_not_of(" \t", colon + 1);
  if (value.empty()) return {colon + 1, colon + 1};
  if (begin == std::string_view::npos) return {std::string_view::npos, 0};
  for (const std::string& written : {value, "\"" + value + "\"", "'" + value + "'"}) {
    if (line.substr(begin, written.size()) == written) return {colon + 1, begin + written.size()};
  }
  return {std::string_view::npos, 0};
}

std::string ReadAll(const std::string& path) {
  std::ifstream stream(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(stream), {}};
}

[[noreturn]] void FailToWrite(const std::string& path) {
  throw Failure(kIo, fmt::format("cannot write {}: {}", path, std::strerror(errno)));
}

// Through a file beside it, so that whoever reads finds the old text or the new one.
void Replace(const std::string& path, const std::string& text) {
  std::string fresh = path + ".XXXXXX";
  const int fd = mkostemp(fresh.data(), O_CLOEXEC);  // 0600
  if (fd < 0) FailToWrite(path);
  const bool written =
      write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && fsync(fd) == 0;
  if (close(fd) != 0 || !written || rename(fresh.c_str(), path.c_str()) != 0) {
    const int error = errno;
    unlink(fresh.c_str());
    errno = error;
    FailToWrite(path);
  }
}

}  // namespace

const Context* ContextFile::Find(std::string_view name) const {
  const auto found = std::find_if(contexts.begin(), contexts.end(),
                                  [name](const Context& each) { return each.name == name; });
  return found == contexts.end() ? nullptr : &*found;
}

std::string ContextPath() {
  const char* const config = std::getenv("XDG_CONFIG_HOME");
  const char* const home = std::getenv("HOME");
  // The standard wants relative ones ignored.
  if (config != nullptr && *config == '/') return std::string(config) + "/conclave/contexts.yaml";
  if (home != nullptr && *home == '/') return std::string(home) + "/.config/conclave/contexts.yaml";
  return "";
}

ContextFile ParseContexts(const std::string& text, const std::string& path) {
  return ContextReader(path).Read(LoadYaml(text, path));
}

std::string WithCurrent(const std::string& text, const std::string& path, const std::string& name) {
  const std::string before = ParseContexts(text, path).current;
  const config::Encoding encoding = config::EncodingOf(text);
  // The edit below works on UTF-8 with LF or CR LF, so other files are converted.
  if (encoding.unit > 1 ||
      config::WithLineFeeds(text) != absl::StrReplaceAll(text, {{"\r\n", "\n"}})) {
    return WithCurrent(ReadableText(text, path), path, name);
  }
  std::vector<std::string> lines = absl::StrSplit(text, '\n');
  const std::string end = text.find("\r\n") == std::string::npos ? "" : "\r";
  const std::string mark = text.substr(0, encoding.mark_size);
  lines[0].erase(0, mark.size());
  const auto line = std::find_if(lines.begin(), lines.end(), [](const std::string& each) {
    return each.starts_with("current:");
  });
  if (line != lines.end()) {
    const auto [begin, stop] = ValueIn(*line, before);
    if (begin != std::string::npos) line->replace(begin, stop - begin, " " + YamlText(name));
  } else {
    if (lines.back().empty()) lines.pop_back();
    lines.push_back("current: " + YamlText(name) + end);
    lines.emplace_back();
  }
  std::string changed = mark + absl::StrJoin(lines, "\n");
  // The text may be laid out in a way that this does not know. Then it must not be harmed.
  try {
    if (ParseContexts(changed, path).current == name) return changed;
  } catch (const Failure&) {
  }
  throw Failure(kInvalidInput, fmt::format("cannot change `current` in {}", path),
                "Write `current: " + YamlText(name) + "` into a line of its own.");
}

ContextFile ReadContexts() {
  const std::string path = ContextPath();
  struct stat status {};
  if (path.empty() || access(path.c_str(), R_OK) != 0 || stat(path.c_str(), &status) != 0 ||
      !S_ISREG(status.st_mode)) {
    return {};
  }
  return ParseContexts(ReadAll(path), path);
}

void SetCurrentContext(const std::string& name) {
  // Behind a link, as people have who keep such files elsewhere.
  std::error_code error;
  const std::string path = std::filesystem::canonical(ContextPath(), error);
  if (error) throw Failure(kIo, fmt::format("cannot read {}: {}", ContextPath(), error.message()));
  Replace(path, WithCurrent(ReadAll(path), ContextPath(), name));
}

std::string AdviceOnContexts(const ContextFile& file) {
  std::vector<std::string> names;
  for (const Context& context : file.contexts) names.push_back(Quoted(context.name));
  if (!names.empty()) return fmt::format("There are {}.", absl::StrJoin(names, ", "));
  return fmt::format(
      "Write them into {}:\n\n  contexts:\n    production:\n      endpoints: [db1:2379, db2:2379]",
      ContextPath());
}

}  // namespace conclave::ctl
