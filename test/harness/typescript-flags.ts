import { quickStart } from './quick-start.ts';

/** Flags with which this Node.js runs a TypeScript program. One that reads TypeScript itself saves the seconds that tsx takes. */
export const typeScriptFlags: readonly string[] = process.features.typescript
  ? quickStart
  : [...quickStart, `--import=${import.meta.resolve('tsx')}`];
