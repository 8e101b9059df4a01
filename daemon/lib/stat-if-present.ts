import { type Stats, statSync } from 'node:fs';
import { ifMissing } from './errors.ts';

/** Returns undefined if the path does not exist. Throws for a path below a file, which `throwIfNoEntry` takes for missing too. */
export function statIfPresent(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch (error) {
    return ifMissing(undefined)(error);
  }
}
