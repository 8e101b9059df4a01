// The shells' side of completion. Each script passes the typed words to balsactl, and offers the lines that it prints.
import { UsageError } from '../command-line/usage-error.ts';

/** The hidden command with which the shell scripts ask balsactl for completions. */
export const completeWord = '__complete';
/** balsactl prints this in place of completions to make the shell complete file names. */
export const filesAnswer = ':files';

const bash = `# bash completion: source <(balsactl completion bash)
_balsactl() {
  local word previous='' words=()
  # bash splits words at = and :, and replaces only the last part.
  for word in "\${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
    if [[ $word == [=:] || $previous == [=:] ]]; then words[\${#words[@]}-1]+=$word; else words+=("$word"); fi
    previous=$word
  done
  local current=\${words[\${#words[@]}-1]}
  local kept=\${current%"\${current##*[=:]}"}
  COMPREPLY=()
  while IFS= read -r word; do
    if [[ $word == ${filesAnswer} ]]; then compopt -o default 2>/dev/null; else COMPREPLY+=("\${word#"$kept"}"); fi
  done < <(balsactl ${completeWord} "\${words[@]:1}" 2>/dev/null)
  if [[ \${COMPREPLY[0]-} == *[/=] ]]; then compopt -o nospace 2>/dev/null; fi
  return 0
}
complete -F _balsactl balsactl
`;

const zsh = `#compdef balsactl
# zsh completion: source <(balsactl completion zsh)
_balsactl() {
  local -a offers
  offers=(\${(f)"$(balsactl ${completeWord} "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if [[ $offers[1] == ${filesAnswer} ]]; then compset -P '*='; _files; return; fi
  compadd -S '' -- \${(M)offers:#*[/=]}
  compadd -- \${offers:#*[/=]}
}
(( \${+functions[compdef]} )) || { autoload -Uz compinit && compinit; }
if [[ $funcstack[1] == _balsactl ]]; then _balsactl; else compdef _balsactl balsactl; fi
`;

const fish = `# fish completion: balsactl completion fish | source
function __balsactl_offers
  set -l words (commandline -opc)
  set -e words[1]
  set -l current (commandline -ct)
  set -l offers (balsactl ${completeWord} $words "$current" 2>/dev/null)
  if test "$offers" = ${filesAnswer}
    __fish_complete_path "$current"
  else
    string join -- \\n $offers
  end
end
complete -c balsactl -f -a '(__balsactl_offers)'
`;

export const shells: ReadonlyMap<string, string> = new Map(Object.entries({ bash, zsh, fish }));

/** Throws UsageError for a shell that is not in `shells`. */
export function completionScript(shell: string): string {
  const script = shells.get(shell);
  if (script === undefined) throw new UsageError(`${shell}: one of ${[...shells.keys()].join(', ')}`);
  return script;
}
