/** A test of the suite that must fail. One that passes fails the run, so that this table stays true. */
export type ExpectedFailure = { readonly test: RegExp; readonly parts?: RegExp } & (
  | { /** Words of docs/reference/limits.md that name the missing feature. */ readonly limit: string }
  | { readonly hostLacks: string }
);

export const expectedFailures: readonly ExpectedFailure[] = [];
