/** The state machine has reached a state the algorithm excludes: the node must stop rather than go on from it. */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
  readonly rule: string;

  constructor(rule: string, facts: Readonly<Record<string, unknown>>) {
    super(`${rule} ${JSON.stringify(facts)}`);
    this.rule = rule;
  }
}

export function invariant(condition: boolean, rule: string, facts: Readonly<Record<string, unknown>> = {}): void {
  if (!condition) throw new InvariantViolation(rule, facts);
}

/** Broken when the leader commits an entry that this member has acknowledged, and its disk has lost. */
export const committedEntryExists = 'only an entry that is there is committed';
