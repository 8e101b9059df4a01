/** A pattern for `t.match` or `t.has`: a list whose first elements match these patterns, and which may have more. */
export const startingWith = (...patterns: readonly unknown[]): object => ({ ...patterns });
