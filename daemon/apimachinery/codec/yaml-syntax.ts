import type { YAMLParseError } from 'yaml';

/** Maps our YAML parser's messages to Kubernetes', with the number of lines that Kubernetes' parser reads ahead. */
const wordings: readonly (readonly [ours: RegExp, theirs: string, ahead: number])[] = [
  [/^Nested mappings are not allowed/, 'mapping values are not allowed in this context', 0],
  [/^(Tabs are not allowed|Plain value cannot start)/, 'found character that cannot start any token', 0],
  [/^Missing closing/, 'found unexpected end of stream', 0],
  [/^Invalid escape sequence/, 'found unknown escape character', 0],
  [/^Implicit map keys need/, "could not find expected ':'", 1],
  [/^(All mapping items|Implicit keys need)/, 'did not find expected key', -1],
  [/^(Sequence item without|All sequence items)/, "did not find expected '-' indicator", -1],
  [/^Flow map.* must/, "did not find expected ',' or '}'", 0],
  [/^Flow sequence.* must/, "did not find expected ',' or ']'", 0],
];

/** Why a text is no YAML, in the words that clients of Kubernetes know: `yaml: line 3: did not find expected key`. */
export function yamlSyntaxError(error: YAMLParseError, text: string): string {
  const [message] = error.message.split(/ at line \d+/);
  const known = wordings.find(([ours]) => ours.test(message!));
  // A value within a value is refused at its colon, which a folded text can have on a later line.
  const colon = /:(\s|$)/g;
  colon.lastIndex = error.pos[0];
  const at = known?.[1].startsWith('mapping values') && colon.exec(text) !== null ? colon.lastIndex - 1 : error.pos[0];
  const line = text.slice(0, at).split('\n').length + (known?.[2] ?? 0);
  return `yaml: ${line > 1 ? `line ${line}: ` : ''}${known?.[1] ?? message}`;
}
