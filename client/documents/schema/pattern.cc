#include "client/documents/schema/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/check.h"
#include "client/documents/schema/pattern_syntax.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::int64_t kRe2MemoryMax = std::int64_t{2} << 20;
constexpr std::uint32_t kBacktrackingKibMax = 32 << 10;

// Work is counted in units of about the time that it takes to pass one byte of the text.
constexpr std::size_t kWorkPerStep = 32;
constexpr std::size_t kWorkPerItem = 8;
// PCRE2 gets this much work before RE2 takes over.
constexpr std::size_t kTrialWork = 20'000;
constexpr std::size_t kTrialWorkPerByte = 64;
// In steps: the compilation of one instruction of RE2, and one that ends at the memory limit.
constexpr std::size_t kRe2InstructionSteps = 4;
constexpr std::size_t kRe2FailureSteps = 200'000;

template <typename T>
using Pcre2Owner = std::unique_ptr<T, void (*)(T*)>;

Pcre2Owner<pcre2_code> CompileWithPcre2(std::string_view pattern, int* error) {
  const Pcre2Owner<pcre2_compile_context> context(pcre2_compile_context_create(nullptr),
                                                  pcre2_compile_context_free);
  CHECK(context != nullptr);
  pcre2_set_compile_extra_options(context.get(), PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
  // Each item calls CountWork. Making repeats possessive is off, because its analysis can be slow.
  constexpr std::uint32_t kOptions =
      PCRE2_UTF | PCRE2_MATCH_UNSET_BACKREF | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS;
  std::size_t offset = 0;
  return {pcre2_compile(reinterpret_cast<PCRE2_SPTR>(pattern.data()), pattern.size(), kOptions,
                        error, &offset, context.get()),
          pcre2_code_free};
}

std::string TextOfPcre2Error(int error) {
  if (error == PCRE2_ERROR_LOOKBEHIND_NOT_FIXED_LENGTH) {
    return "each alternative of a look-behind must have a fixed length";
  }
  std::array<PCRE2_UCHAR, 256> text{};
  pcre2_get_error_message(error, text.data(), text.size());
  return reinterpret_cast<const char*>(text.data());
}

// Returns null if RE2 cannot match the pattern.
std::unique_ptr<const RE2> CompileWithRe2(const std::string& pattern) {
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kRe2MemoryMax);
  auto regex = std::make_unique<const RE2>(pattern, options);
  if (!regex->ok()) return nullptr;
  return regex;
}

// The work of one match by PCRE2.
struct MatchWork {
  const TranslatedPattern* pattern = nullptr;
  std::size_t per_item = 0;
  std::size_t limit = 0;
  std::size_t done = 0;
  std::size_t position = 0;  // in the text, at the previous item
  std::size_t per_byte = 1;  // of the previous item: a large class is slower
};

// PCRE2 calls this before each item of the pattern. Its own match limit would not do, because it
// counts neither the bytes that a repeat passes nor how much of the limit a match has used.
int CountWork(pcre2_callout_block* at, void* data) {
  MatchWork& work = *static_cast<MatchWork*>(data);
  const std::size_t position = at->current_position;
  work.done += work.per_item;
  if (position > work.position) work.done += (position - work.position) * work.per_byte;
  work.position = position;
  work.per_byte = 1 + at->next_item_length / 256;
  // An item that fails has passed bytes that no later call shows, so they are counted in advance.
  std::size_t ahead = 0;
  const auto& repeats = work.pattern->long_repeats;
  const auto repeat = std::lower_bound(repeats.begin(), repeats.end(),
                                       std::pair(at->pattern_position, std::size_t{0}));
  if (repeat != repeats.end() && repeat->first == at->pattern_position) ahead = repeat->second;
  if (at->capture_top > 1 && work.pattern->pcre2.compare(at->pattern_position, 2, "\\g") == 0) {
    std::size_t longest = 0;
    for (std::size_t i = 1; i < at->capture_top; ++i) {
      longest = std::max(longest, at->offset_vector[2 * i + 1] - at->offset_vector[2 * i]);
    }
    ahead = longest * std::max<std::size_t>(ahead, 1);
  }
  work.done += std::min(ahead, at->subject_length - position) * work.per_byte;
  return work.done > work.limit ? PCRE2_ERROR_CALLOUT : 0;
}

}  // namespace

struct Pattern::Program {
  TranslatedPattern source = {};
  Pcre2Owner<pcre2_code> pcre2 = {nullptr, pcre2_code_free};
  std::unique_ptr<const RE2> re2 = {};  // only if PCRE2 rejects the pattern
  std::size_t size = 0;
  std::size_t work_per_item = kWorkPerItem;
};

absl::StatusOr<Pattern> Pattern::Compile(std::string_view pattern) {
  absl::StatusOr<TranslatedPattern> source = TranslatePattern(pattern);
  if (!source.ok()) return source.status();
  auto program = std::make_shared<Program>();
  program->source = *std::move(source);
  int error = 0;
  program->pcre2 = CompileWithPcre2(program->source.pcre2, &error);
  if (program->pcre2 != nullptr) {
    std::uint32_t behind = 0;
    pcre2_pattern_info(program->pcre2.get(), PCRE2_INFO_SIZE, &program->size);
    pcre2_pattern_info(program->pcre2.get(), PCRE2_INFO_MAXLOOKBEHIND, &behind);
    // An item may copy all captures, or step back for a look-behind.
    program->work_per_item += program->source.captures + behind;
    return Pattern(std::move(program));
  }
  // RE2 has room for larger patterns.
  if (!program->source.backtracks) program->re2 = CompileWithRe2(program->source.re2);
  if (program->re2 == nullptr) return absl::InvalidArgumentError(TextOfPcre2Error(error));
  program->size = static_cast<std::size_t>(program->re2->ProgramSize()) * 64;
  return Pattern(std::move(program));
}

std::size_t Pattern::size() const { return program_->size; }

class PatternMatcher::Engines {
 public:
  Engines() {
    CHECK(context_ != nullptr && data_ != nullptr);
    pcre2_set_heap_limit(context_.get(), kBacktrackingKibMax);
    pcre2_set_match_limit(context_.get(), std::numeric_limits<std::uint32_t>::max());
  }

  bool Matches(const Pattern::Program& program, std::string_view text, Steps* steps) {
    if (program.re2 != nullptr) return MatchLinearly(program, *program.re2, text, steps);
    if (!program.source.backtracks) {
      auto linear = linear_.find(&program);
      if (linear == linear_.end()) {
        const std::size_t trial = kTrialWork + kTrialWorkPerByte * text.size();
        if (const std::optional<bool> found = Backtrack(program, text, trial, steps)) return *found;
        if (steps->spent()) return false;
        linear = linear_.emplace(&program, CompileWithRe2(program.source.re2)).first;
        steps->Spend(linear->second == nullptr
                         ? kRe2FailureSteps
                         : kRe2InstructionSteps * InstructionsOf(*linear->second));
      }
      if (linear->second != nullptr) return MatchLinearly(program, *linear->second, text, steps);
    }
    const std::optional<bool> found =
        Backtrack(program, text, std::numeric_limits<std::size_t>::max(), steps);
    if (!found.has_value()) steps->SpendAll();
    return found.value_or(false);
  }

 private:
  static std::size_t InstructionsOf(const RE2& regex) {
    return static_cast<std::size_t>(regex.ProgramSize());
  }

  // Returns nullopt if the match needs more than `limit` of work, the steps or too much memory.
  std::optional<bool> Backtrack(const Pattern::Program& program, std::string_view text,
                                std::size_t limit, Steps* steps) {
    MatchWork work = {.pattern = &program.source,
                      .per_item = program.work_per_item,
                      .limit = std::min(limit, steps->left() * kWorkPerStep),
                      .done = text.size()};
    pcre2_set_callout(context_.get(), CountWork, &work);
    const int result = pcre2_match(program.pcre2.get(), reinterpret_cast<PCRE2_SPTR>(text.data()),
                                   text.size(), 0, 0, data_.get(), context_.get());
    steps->Spend(1 + work.done / kWorkPerStep);
    if (result < 0 && result != PCRE2_ERROR_NOMATCH) return std::nullopt;
    return result >= 0;
  }

  // Charges the worst case in advance, because nothing can stop RE2 once it has begun.
  static bool MatchLinearly(const Pattern::Program& program, const RE2& regex,
                            std::string_view text, Steps* steps) {
    const std::size_t width = std::min<std::size_t>(program.source.width, InstructionsOf(regex));
    steps->Spend(1 + text.size() * width / kWorkPerStep);
    return !steps->spent() && regex.Match(re2::StringPiece(text.data(), text.size()), 0,
                                          text.size(), RE2::UNANCHORED, nullptr, 0);
  }

  Pcre2Owner<pcre2_match_context> context_ = {pcre2_match_context_create(nullptr),
                                              pcre2_match_context_free};
  Pcre2Owner<pcre2_match_data> data_ = {pcre2_match_data_create(1, nullptr), pcre2_match_data_free};
  // The patterns that have backtracked too much in this check. Null if RE2 rejects one.
  std::unordered_map<const Pattern::Program*, std::unique_ptr<const RE2>> linear_;
};

PatternMatcher::PatternMatcher() = default;
PatternMatcher::~PatternMatcher() = default;

bool PatternMatcher::Matches(const Pattern& pattern, std::string_view text, Steps* steps) {
  if (steps->spent()) return false;
  if (engines_ == nullptr) engines_ = std::make_unique<Engines>();
  return engines_->Matches(*pattern.program_, text, steps);
}

bool IsScriptName(std::string_view name) {
  int error = 0;
  return name.size() > 1 && CompileWithPcre2(fmt::format("\\p{{sc:{}}}", name), &error) != nullptr;
}

}  // namespace conclave::config
