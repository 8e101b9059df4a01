/** Linux passes at most 6 MiB of arguments and variables to a program. */
const maxLength = 8 * 1024 * 1024;

/** Throws for more text than a program can get. A few references that double each other would fill the node's memory. */
export function checkExpandedLength(length: number): void {
  if (length > maxLength)
    throw new Error('the variables or arguments expand to more than 8 MiB: mount the data as a volume');
}

/**
 * Replaces `$(NAME)` by `lookup(NAME)`; a name that is not known stays as it is written, and `$$` stands for one `$`.
 * The rule of `env`, `command`, `args` and `subPathExpr`.
 */
export function expand(input: string, lookup: (name: string) => string | undefined): string {
  const lastEnd = input.lastIndexOf(')');
  let out = '';
  for (let at = 0; at < input.length; at++) {
    const char = input[at];
    const next = input[at + 1];
    if (char !== '$' || next === undefined) {
      out += char;
    } else if (next === '$') {
      out += '$';
      at++;
    } else if (next === '(') {
      const end = at < lastEnd ? input.indexOf(')', at + 2) : -1;
      if (end === -1) {
        // Not a reference after all.
        out += '$(';
        at++;
      } else {
        out += lookup(input.slice(at + 2, end)) ?? input.slice(at, end + 1);
        checkExpandedLength(out.length);
        at = end;
      }
    } else {
      out += `$${next}`;
      at++;
    }
  }
  return out;
}

/** Expands the words of a command line, which share one limit. */
export function expandAll(words: readonly string[], lookup: (name: string) => string | undefined): string[] {
  let length = 0;
  return words.map((word) => {
    const expanded = expand(word, lookup);
    length += expanded.length;
    checkExpandedLength(length);
    return expanded;
  });
}
