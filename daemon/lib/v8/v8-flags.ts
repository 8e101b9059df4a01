/**
 * Whether this is the V8 of Node 26, which has the flags of external-memory.ts and late-optimization.ts.
 * V8's flags come and go between versions, and it prints an error for one that it does not know.
 */
export const hasTuningFlags: boolean = process.versions.v8.startsWith('14.6.');
