// Hides known values and recognizable credentials in a text. The time grows with the text, and hardly with the number of values.
import { type Span, spansOfPatterns } from './secret-patterns.ts';

export const hiddenMark = '<hidden>';

/** Escapes of JSON, Go and URLs, nested to any depth, and what a URL's query or a table makes of white space. */
const escapes =
  /\\+(?:u[\da-fA-F]{4}|[nrt])?|%(?:25){0,4}(?:[0-7][\da-fA-F]|[c-fC-F][\da-fA-F](?:%(?:25){0,4}[89abAB][\da-fA-F]){1,3})|[+\t\r]/g;

function meaningOf(sequence: string): string {
  let meaning = sequence;
  if (sequence.startsWith('%'))
    meaning = Buffer.from(sequence.replace(/%(?:25)*(?=[\da-f]{2})/gi, ''), 'hex').toString();
  else if (sequence.startsWith('\\')) {
    const code = sequence.replaceAll('\\', '');
    meaning = code.length === 5 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : code && ' ';
  }
  return meaning.replace(/[+\t\r\n]/g, ' ').replaceAll('\\', '');
}

/** Values and lines are compared in this form, so one comparison covers every way to escape a value. */
const unescaped = (text: string): string => text.replace(escapes, meaningOf);

/** For each index of `unescaped(line)`, and for its end: the index in `line`. */
function originalIndexes(line: string): number[] {
  const indexes: number[] = [];
  let next = 0;
  for (const { 0: sequence, index } of line.matchAll(escapes)) {
    while (next < index) indexes.push(next++);
    next += sequence.length;
    const meaning = meaningOf(sequence);
    // A bare backslash belongs to the character that it escapes.
    if (meaning === '' && sequence.endsWith('\\')) next++;
    for (let count = meaning.length || Number(sequence.endsWith('\\')); count > 0; count--) indexes.push(index);
  }
  while (next <= line.length) indexes.push(next++);
  return indexes;
}

const minLength = 4;
/** A shorter value counts only as a whole word: it could be part of any id. */
const minLengthInWord = 8;
const startBits = 24;

function hashOfStart(text: string, at: number, length: number): number {
  let hash = 0;
  for (let index = at; index < at + length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x9e3779b1);
  return hash >>> (32 - startBits);
}

const isWordCharacter = (character = ''): boolean =>
  (character >= 'a' && character <= 'z') ||
  (character >= '0' && character <= '9') ||
  (character >= 'A' && character <= 'Z');

export class Scrubber {
  readonly #sorted: readonly string[];
  /** Whether any value starts with characters of this hash. Most places in a text need no other test. */
  readonly #starts = new Uint8Array(1 << (startBits - 3));
  readonly #longest: number;

  constructor(values: Iterable<string>) {
    this.#sorted = Array.from(values, unescaped)
      .filter((value) => value.trim().length >= minLength)
      .sort();
    this.#longest = this.#sorted.reduce((most, value) => Math.max(most, value.length), 0);
    for (const value of this.#sorted) {
      const hash = hashOfStart(value, 0, value.length < minLengthInWord ? minLength : minLengthInWord);
      this.#starts[hash >> 3]! |= 1 << (hash & 7);
    }
  }

  scrub(text: string): string {
    // All secrets are located in the original text first, because hiding one could keep an overlapping one from being recognized.
    const spans = [...spansOfPatterns(text), ...this.#spansOfValues(text)].sort(([a], [b]) => a - b);
    const parts: string[] = [];
    let done = 0;
    for (const [start, end] of spans) {
      if (start > done || parts.length === 0) parts.push(text.slice(done, start), hiddenMark);
      done = Math.max(done, end);
    }
    return parts.join('') + text.slice(done);
  }

  *#spansOfValues(text: string): Generator<Span> {
    let offset = 0;
    for (const line of text.split('\n')) {
      const spans = this.#spansIn(unescaped(line));
      const indexes = spans.length === 0 ? [] : originalIndexes(line);
      for (const [start, end] of spans) yield [offset + indexes[start]!, offset + (indexes[end] ?? line.length)];
      offset += line.length + 1;
    }
  }

  #spansIn(line: string): Span[] {
    const spans: Span[] = [];
    let covered = 0;
    for (let at = 0; at + minLength <= line.length; at++) {
      const mayBeShort = !isWordCharacter(line[at - 1]) && this.#isStart(line, at, minLength);
      if (!mayBeShort && !this.#isStart(line, at, minLengthInWord)) continue;
      const value = this.#longestAt(line, at);
      if (value === undefined || at + value.length <= covered) continue;
      // The rest of a word may be the rest of a value that was matched by one of its ends.
      let [start, end] = [at, at + value.length];
      while (start > covered && isWordCharacter(line[start]) && isWordCharacter(line[start - 1])) start--;
      while (isWordCharacter(line[end - 1]) && isWordCharacter(line[end])) end++;
      spans.push([start, end]);
      covered = end;
    }
    return spans;
  }

  #isStart(line: string, at: number, length: number): boolean {
    if (at + length > line.length) return false;
    const hash = hashOfStart(line, at, length);
    return (this.#starts[hash >> 3]! & (1 << (hash & 7))) !== 0;
  }

  #longestAt(line: string, at: number): string | undefined {
    for (let text = line.slice(at, at + this.#longest); text.length >= minLength;) {
      const value = this.#lastUpTo(text);
      if (value === undefined) return undefined;
      let common = 0;
      while (common < value.length && value[common] === text[common]) common++;
      const isInWord = isWordCharacter(line[at - 1]) || isWordCharacter(line[at + common]);
      if (common === value.length && (common >= minLengthInWord || !isInWord)) return value;
      text = text.slice(0, Math.min(common, value.length - 1));
    }
    return undefined;
  }

  #lastUpTo(text: string): string | undefined {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#sorted[middle]! <= text) low = middle + 1;
      else high = middle;
    }
    return this.#sorted[low - 1];
  }
}
