// A finding of a rule. `balsactl status`, the console, the metrics and the notifications all present it.
import { shellWord } from '../lib/shell-quote.ts';
import type { Finding, ProblemLevel, Standing } from './finding.ts';

/** A Kubernetes object, or a `Cluster`, `Server` or `Component`. */
export interface Subject {
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string | undefined;
}

export interface NextStep {
  /** What to do, if the command does not say it. A risky command stands in here, in the sentence that names its risk. */
  readonly advice?: string | undefined;
  /** The words of a command that is safe to paste. */
  readonly command?: readonly string[] | undefined;
}

/**
 * Messages leave the cluster, and an administrator pastes their commands into a shell. So every field but `quoted`
 * is in Balsa's own words, with no other input than numbers and names that the API has validated.
 */
export interface Problem extends Finding, Standing {
  /** The same for as long as the problem lasts, such as `node/a` or `deployment/shop/web`. */
  readonly id: string;
  /** One word, such as `NodeLost` or `CrashLoopBackOff`. */
  readonly kind: string;
  readonly object: Subject;
  /** The message of `down` is urgent. What is intended is no problem at all. */
  readonly level: ProblemLevel;
  /** In ms since the epoch, if the cluster has recorded it. */
  readonly since?: number | undefined;
  /** Names the object, and says what is wrong with it. */
  readonly summary: string;
  readonly cause: string;
  readonly next: NextStep;
  /** Text that a program or a user has written, which may hold a Secret. No message carries it. */
  readonly quoted?: { readonly log?: string | undefined; readonly text?: string | undefined } | undefined;
  /** Present if a user of this namespace can cause the problem. It then counts against that namespace's bounds. */
  readonly namespace?: string | undefined;
  /** Present if the problem is only this node's word. It then counts against that node's bounds. */
  readonly node?: string | undefined;
  /** Of a lost node: the applications that do not come back by themselves. */
  readonly staysDown?: readonly Subject[] | undefined;
  /** A node that is lost, or that evicts its pods, may be its only reason. */
  readonly mayFollowLostNode?: boolean | undefined;
  /**
   * Work on a cordoned node explains it, so it is sent only if that takes long. `reboot`: only redundancy is lost.
   * `switch`: a volume's writes wait for a moment, or its primary is about to move.
   */
  readonly planned?: 'reboot' | 'switch' | undefined;
  /** It lasts until a user decides, so it is sent at once, and again if `next` changes. */
  readonly needsDecision?: boolean | undefined;
  /** The rule that has found it. */
  readonly rule?: string | undefined;
}

/** What one pass over the rules has found. */
export interface Observation {
  readonly problems: readonly Problem[];
  /** The problems that exist, but are not in `problems` because an administrator has silenced them. */
  readonly silenced?: readonly Problem[];
  /** Whether an earlier problem may still exist although it is not listed: its source was unreadable, or a bound cut it. */
  mayHide(problem: Pick<Problem, 'id' | 'rule' | 'namespace' | 'node'>): boolean;
}

export const lostNodeKind = 'NodeLost';

/** The conditions under which a node evicts pods, and what the node is short of. Each is also the kind of a problem. */
export const pressures: ReadonlyMap<string, string> = new Map([
  ['DiskPressure', 'disk space'],
  ['MemoryPressure', 'memory'],
  ['PIDPressure', 'process IDs'],
]);

/** Whether a text that the API does not validate, such as the name in an owner reference, has the form of an object's name. */
export const isName = (text: string): boolean => /^[a-z0-9][a-z0-9.-]{0,252}$/.test(text);

/** Returns a reason or a kind, unless it is more than one word. */
export const oneWord = (text: string | undefined): string | undefined =>
  /^[A-Za-z][A-Za-z0-9]{0,62}$/.exec(text ?? '')?.[0];

export const commandText = (words: readonly string[]): string => words.map(shellWord).join(' ');

export const nextText = ({ advice, command }: NextStep): string =>
  [advice, command && `run ${commandText(command)}`].filter(Boolean).join('; ');

/** Such as `deployment/web in shop`. */
export const subjectText = ({ kind, name, namespace }: Subject): string =>
  `${kind.toLowerCase()}/${name}${namespace ? ` in ${namespace}` : ''}`;

export const runStatus: NextStep = { command: ['balsactl', 'status'] };

export const askWhy = ({ kind, name, namespace }: Subject): NextStep => ({
  command: ['balsactl', 'why', `${kind.toLowerCase()}/${name}`, ...(namespace ? ['-n', namespace] : [])],
});
