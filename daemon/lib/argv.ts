// Builds the arguments of a program from text that users choose.

/**
 * A value in an `argv` template. Each item of a list becomes one argument. A list that `argv` has built is inserted
 * unchecked, so it may contain options.
 */
type Value = string | number | readonly string[];

const built = new WeakSet<readonly string[]>();

function checked(value: string | number, beginsArgument: boolean): string {
  const text = String(value);
  if (text.includes('\0')) throw new Error(`${JSON.stringify(text)} cannot be an argument: remove its zero byte`);
  if (beginsArgument && text.startsWith('-'))
    throw new Error(`${JSON.stringify(text)} would be read as an option: it must not begin with "-"`);
  return text;
}

/**
 * A template tag: argv`-t ${type} --size=${bytes} ${paths}`. Only the template's own text separates arguments and names
 * options. An inserted value is never split, whatever it contains. The tag throws if a value would make an argument
 * begin with "-". Putting `--` before the values is not enough, because programs such as `mount` pass their operands on
 * to helpers without the `--`.
 */
export function argv(template: TemplateStringsArray, ...values: readonly Value[]): readonly string[] {
  const args: string[] = [];
  let current: string | undefined;
  const endArgument = (): void => {
    if (current !== undefined) args.push(current);
    current = undefined;
  };
  for (const [index, literal] of template.entries()) {
    for (const [at, text] of literal.split(/\s+/).entries()) {
      if (at > 0) endArgument();
      if (text !== '') current = (current ?? '') + text;
    }
    const value = values[index];
    if (typeof value === 'object') {
      endArgument();
      for (const item of value) args.push(built.has(value) ? item : checked(item, true));
    } else if (value !== undefined) current = (current ?? '') + checked(value, !current);
  }
  endArgument();
  built.add(args);
  return Object.freeze(args);
}

/** Joins the items of one argument, such as mount options. Throws for an item that would be read as several. */
export function commaList(items: readonly string[]): string {
  const several = items.find((item) => item.includes(','));
  if (several !== undefined)
    throw new Error(`${JSON.stringify(several)} would be read as several options: remove its comma`);
  return items.join(',');
}
