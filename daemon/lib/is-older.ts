/** The numbers at the start of a version: 1, 2 and 3 of `v1.2.3-rc.4`. */
const numbersOf = (version: string): number[] => (/^v?([\d.]*)/.exec(version)?.[1] ?? '').split('.').map(Number);

/** Compares the versions of programs by their numbers. A pre-release counts as its release, and a missing number as 0. */
export function isOlder(version: string, than: string): boolean {
  const own = numbersOf(version);
  const differences = numbersOf(than).map((number, at) => number - (own[at] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) > 0;
}
