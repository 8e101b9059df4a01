/** What the rig exists to find, as opposed to a recovery that does not come. */
export class SafetyViolation extends Error {}

export interface Acknowledgement {
  readonly id: number;
  /** The transfer's place in the ledger, as the database has answered. */
  readonly position: number;
  readonly node: string;
  readonly sentAt: number;
  readonly at: number;
}

const describe = ({ id, position, node, at }: Acknowledgement): string =>
  `${node} acknowledged transfer ${id} as number ${position} at ${new Date(at).toISOString()}`;

/**
 * Throws unless the acknowledgements make one history, of which `stored` has all. It maps IDs to positions.
 * An answer may be late, as after a pause, if the next primary has the transfer.
 */
export function checkHistory(acknowledged: readonly Acknowledgement[], stored?: ReadonlyMap<number, number>): void {
  const problems: string[] = [];

  const ordered = [...acknowledged].sort((a, b) => a.position - b.position);
  for (const [index, later] of ordered.slice(1).entries()) {
    const earlier = ordered[index]!;
    if (earlier.position !== later.position && earlier.sentAt <= later.at) continue;
    const kind = earlier.node === later.node ? 'a node went back in time' : 'two nodes both acknowledged';
    problems.push(`${kind}: ${describe(earlier)}, and ${describe(later)}`);
    break;
  }

  const lost = stored === undefined ? [] : acknowledged.filter(({ id, position }) => stored.get(id) !== position);
  if (lost[0] !== undefined) problems.push(`${lost.length} commits are lost, first: ${describe(lost[0])}`);
  if (problems.length > 0) throw new SafetyViolation(problems.join('; '));
}
