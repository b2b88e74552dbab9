#include <fmt/format.h>

#include "client/ctl/command.h"
#include "client/ctl/go_text.h"

namespace conclave::ctl {
namespace {

// Each asks the program itself, so that it knows what this program knows. None lets its shell
// expand a candidate, which may be anybody's key.
constexpr char kBash[] =
    R"(# Completion of conclavectl in bash. In ~/.bashrc: source <(conclavectl completion bash)

_conclavectl() {
  local program=conclavectl found
  case $1 in
    */conclavectl) program=${1/#\~/$HOME} ;;
  esac
  mapfile -t found < <(command "$program" __complete bash "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
  COMPREPLY=("${found[@]:1}")
  case ${found[0]} in
    files) compopt -o bashdefault -o default ;;
    commands)
      mapfile -t COMPREPLY < <(compgen -c -- "$2")
      compopt -o filenames
      ;;
    nospace) compopt -o nospace ;;
  esac
}

complete -F _conclavectl conclavectl
)";

constexpr char kZsh[] = R"(#compdef conclavectl
# Completion of conclavectl in zsh. In ~/.zshrc, behind compinit: source <(conclavectl completion zsh)

_conclavectl() {
  local -a typed found ends goes_on end_texts goes_on_texts
  local line value text
  (( CURRENT > 2 )) && typed=("${(@Q)words[2,CURRENT-1]}")
  found=("${(@f)$(command conclavectl __complete zsh "${typed[@]}" "${(Q)PREFIX}" 2>/dev/null)}")
  case $found[1] in
    files) _files ;;
    commands) _command_names -e ;;
  esac
  for line in "${(@)found[2,-1]}"; do
    value=${line%%$'\t'*}
    text=${line#*$'\t'}
    [[ -z $value ]] && continue
    [[ -n $text ]] && text="$value  -- $text" || text=$value
    if [[ $value == */ ]]; then
      goes_on+=("$value") goes_on_texts+=("$text")
    else
      ends+=("$value") end_texts+=("$text")
    fi
  done
  (( $#ends )) && compadd -l -d end_texts -a -- ends
  (( $#goes_on )) && compadd -S '' -d goes_on_texts -a -- goes_on
}

# In a folder of $fpath this file is the function itself.
if [[ $funcstack[1] == _conclavectl ]]; then
  _conclavectl "$@"
else
  compdef _conclavectl conclavectl
fi
)";

constexpr char kFish[] =
    R"(# Completion of conclavectl in fish. In ~/.config/fish/config.fish: conclavectl completion fish | source

function __conclavectl_complete
    set -l line (commandline -cp | string collect)
    set -l found (command conclavectl __complete fish "$line" 2>/dev/null)
    switch "$found[1]"
        case files
            __fish_complete_path (commandline -ct)
        case commands
            complete -C (commandline -ct | string collect)
    end
    set -e found[1]
    printf '%s\n' $found
end

complete -c conclavectl -f -a '(__conclavectl_complete)'
)";

constexpr char kPowerShell[] =
    R"PS(# Completion of conclavectl in PowerShell. In $PROFILE: conclavectl completion powershell | Out-String | Invoke-Expression

Register-ArgumentCompleter -Native -CommandName conclavectl -ScriptBlock {
    param($last, $line, $cursor)
    $words = @($line.CommandElements | Select-Object -Skip 1 | Where-Object { $_.Extent.EndOffset -lt $cursor } |
        ForEach-Object {
            if ($_ -is [System.Management.Automation.Language.StringConstantExpressionAst]) { $_.Value } else { $_.Extent.Text }
        })
    $found = @(& conclavectl __complete powershell @words "=$last" 2>$null)
    # Without a result PowerShell offers files by itself.
    $found | Select-Object -Skip 1 | ForEach-Object {
        $value, $text = $_ -split "`t", 2
        if (-not $text) { $text = $value }
        $typed = $value
        if ($value -match '[^\w./:=@%+,-]') { $typed = "'" + $value.Replace("'", "''") + "'" }
        [System.Management.Automation.CompletionResult]::new($typed, $value, 'ParameterValue', $text)
    }
}
)PS";

class Completion : public Command {
 public:
  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> shells = words.All();
    constexpr char kAdvice[] =
        "Use bash, zsh, fish or powershell. The first comment of each script explains how to "
        "install it.";
    if (shells.size() != 1) {
      throw Failure(kError, fmt::format("accepts 1 arg(s), received {}", shells.size()), kAdvice);
    }
    const std::string& shell = shells[0];
    if (shell == "bash") {
      Print(kBash);
    } else if (shell == "zsh") {
      Print(kZsh);
    } else if (shell == "fish") {
      Print(kFish);
    } else if (shell == "powershell") {
      Print(kPowerShell);
    } else {
      throw Failure(
          kError, fmt::format("invalid argument {} for \"conclavectl completion\"", Quoted(shell)),
          kAdvice);
    }
    return kDone;
  }
};

}  // namespace

std::vector<CommandEntry> CompletionCommands() {
  return {{"completion", "<bash|zsh|fish|powershell>", "Prints the completion script for a shell",
           Make<Completion>}};
}

}  // namespace conclave::ctl
