/** Flags with which this Node.js runs a TypeScript program. One that reads TypeScript itself saves the seconds that tsx takes. */
export const typeScriptFlags: readonly string[] = process.features.typescript
  ? []
  : [`--import=${import.meta.resolve('tsx')}`];
