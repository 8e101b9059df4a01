/** The command line itself is wrong: says which part, and what it should be. */
export class UsageError extends Error {}
