export const newSecretAdvice = 'create one with `openssl rand -hex 32`';

const minLength = 32;
const minVariety = 20;

/** Counts the different pairs of steps from character to character. Repetitions and runs such as `abcd` have few. */
function variety(text: string): number {
  const step = (at: number): number => text.charCodeAt(at + 1) - text.charCodeAt(at);
  return new Set(Array.from({ length: text.length - 2 }, (_, at) => `${step(at)},${step(at + 1)}`)).size;
}

/** Says why a join secret could be guessed, if it could. */
export function secretWeakness(text: string): string | undefined {
  if (text.length < minLength) return `is too weak, with fewer than ${minLength} characters`;
  return variety(text) < minVariety ? 'is too weak, as it follows a pattern' : undefined;
}
