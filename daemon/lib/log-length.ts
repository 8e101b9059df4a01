/** A log line can quote what a client has sent, such as a name or a path. */
export const maxLineBytes = 8192;

/** The lengths to which the texts of a long line are cut, until it fits. */
const textLengths = [3000, 1000, 200];

/** Keeps both ends, because a program's output has its error last. */
function shortened(value: unknown, length: number): unknown {
  if (typeof value !== 'string' || value.length <= length) return value;
  return `${value.slice(0, length / 2)} [${value.length - length} characters left out] ${value.slice(-length / 2)}`;
}

const lineOf = (fields: object, textLength: number): string =>
  `${JSON.stringify(fields, (_, value) => shortened(value, textLength))}\n`;

/** Returns a JSON log line of at most `maxLineBytes`. */
export function shortenLine(line: string): string {
  if (Buffer.byteLength(line) <= maxLineBytes) return line;

  const fields = JSON.parse(line) as Record<string, unknown>;
  for (const length of textLengths) {
    const shorter = lineOf(fields, length);
    if (Buffer.byteLength(shorter) <= maxLineBytes) return shorter;
  }

  // The line has a long list, or many fields.
  const { level, time, component, msg, ...others } = fields;
  return lineOf({ level, time, component, fields: JSON.stringify(others), msg }, 600);
}

/** Cuts the texts of a long JSON line, but keeps all its fields. */
export function shortenTexts(line: string): string {
  return Buffer.byteLength(line) <= maxLineBytes ? line : lineOf(JSON.parse(line), 200);
}
