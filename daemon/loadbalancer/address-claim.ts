// Decides whether this node holds a pool address, without the API. Rendezvous hashing orders four
// Ready nodes for each address. They read each other's reports on the proxy's health port, which is
// as unauthenticated as ARP.
//
// - An heir takes over when the nodes before it are silent, unless a witness still reaches them.
// - A node without a carrier takes nothing.
// - A node that has lost all of several peers may be cut off itself. It waits until the leader
//   confirms the loss, or ARP fails.
// - A holder that is cut off keeps its addresses, because the others may have died.
// - A drained node keeps an address until another node announces it.
// - Nodes without a report go by the order alone.
import type { PathState } from '../node-loss/rules/reachability.ts';
import type { AnnouncerReport, ReportOrReason } from './announcer-reports.ts';

/** `unchanged`: the node keeps the address if it has it, and does not announce it. */
export type Claim = 'announce' | 'unchanged' | 'withdraw';

export interface NodeView {
  readonly isDrained: boolean;
  /** `silent` only once the silence has outlasted a short drop of a link, and `unknown` until then. */
  readonly machine: PathState;
  readonly hasEverAnswered: boolean;
  /** The leader has declared it unreachable, or it does not even answer ARP. */
  readonly isProvenAbsent: boolean;
  readonly mayHaveRebooted: boolean;
  /** False only during and after a short cut. */
  readonly mayHaveLostAddresses: boolean;
  /** Each call keeps up the requests for the report. */
  readonly report: () => ReportOrReason;
}

export interface AddressView {
  readonly address: string;
  readonly ownName: string;
  readonly isHeld: boolean;
  readonly hasCarrier: boolean;
  /** The address's succession. */
  readonly order: readonly string[];
  /** The other nodes that probe the nodes of `order`, and include them. */
  readonly witnesses: readonly string[];
  readonly node: (name: string) => NodeView;
}

const lists = (report: ReportOrReason, field: keyof AnnouncerReport, item: string): boolean =>
  typeof report === 'object' && report[field].includes(item);

function presenceOf(name: string, view: AddressView): 'present' | 'doubtful' | 'gone' {
  const { machine, hasEverAnswered, isProvenAbsent } = view.node(name);
  if (name === view.ownName || machine === 'answers') return 'present';

  const witnesses = view.witnesses.filter((witness) => witness !== name).map(view.node);
  // The witnesses are asked from the first doubt on, so that their word is there when it is needed.
  const reports = witnesses.filter((witness) => witness.machine === 'answers').map((witness) => witness.report());
  if (machine === 'unknown' || !view.hasCarrier) return 'doubtful';
  if (reports.some((report) => lists(report, 'reaches', name))) return 'present';
  if (isProvenAbsent) return 'gone';
  if (!hasEverAnswered) return 'present';

  const isCutOff = witnesses.length > 0 && reports.length === 0;
  return isCutOff ? 'doubtful' : 'gone';
}

export function claimOn(view: AddressView): Claim {
  const { address, ownName, node } = view;
  if (!view.order.includes(ownName)) return 'withdraw';

  const live = view.order.filter((name) => presenceOf(name, view) !== 'gone');
  const [first = ownName, second] = live;
  const chosen = live.find((name) => !node(name).isDrained) ?? first;
  // A node without a report knows no hand-over: it holds the address exactly if it comes first.
  const goesByOrder = (name: string): boolean => node(name).report() === 'none' && presenceOf(name, view) === 'present';
  const announces = (name: string): boolean => name !== ownName && lists(node(name).report(), 'announced', address);

  if (first === ownName) {
    // A node that cannot reach the API does not learn that it is no longer Ready.
    if (second !== undefined && lists(node(second).report(), 'firstFor', address)) return 'withdraw';
    if (chosen === ownName || goesByOrder(chosen)) return 'announce';
    return announces(chosen) ? 'withdraw' : 'unchanged';
  }
  if (chosen !== ownName && !view.isHeld) return 'withdraw';
  if (announces(first) || announces(chosen)) return 'withdraw';

  const { report, mayHaveRebooted, mayHaveLostAddresses } = node(first);
  if (goesByOrder(first)) return mayHaveRebooted ? 'unchanged' : 'withdraw';
  if (chosen === ownName) return typeof report() === 'object' ? 'announce' : 'unchanged';

  // The first node's balsad is stopped, but its kernel still has the address.
  const isStillThere = chosen === first && report() === 'down' && presenceOf(first, view) === 'present';
  return isStillThere && !mayHaveLostAddresses ? 'withdraw' : 'unchanged';
}
