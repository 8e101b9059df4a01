// The rules by which a chore gives findings. They are pure.
import { seconds, type Write } from '../../harness/applications/writes.ts';

/** What a chore may do. By default it is harmless, so it may send no message. */
export interface Expectations {
  readonly mayNotify?: boolean;
  /** No server is left to send a message. */
  readonly silencesCluster?: boolean;
  /** The application that the user stops on purpose. */
  readonly parks?: string;
  /** No container with data restarts, no connection breaks, and no application pauses for long. */
  readonly goesUnnoticed?: boolean;
  /** For how long the network is broken. */
  readonly dropMs?: number;
}

/** A chore has replaced the files of these applications on purpose, or their disk has died. */
export interface Rollback {
  readonly applications: readonly string[];
  /** Writes that were acknowledged before then must all be there. */
  readonly since: number;
  /** After a mistake, a later write may be missing only if it was read from the trash. These are the IDs read there. */
  readonly foundInTrash?: ReadonlySet<string>;
}

/** `parts`: the application that acknowledged the write, and those that it needs. */
export function excusesLoss(rollback: Rollback, parts: readonly string[], { id, acknowledgedAt }: Write): boolean {
  const isRolledBack = parts.some((name) => rollback.applications.includes(name)) && acknowledgedAt >= rollback.since;
  return isRolledBack && (rollback.foundInTrash?.has(id) ?? true);
}

export interface Problem {
  readonly id: string;
  readonly level: 'down' | 'will-break';
  readonly flapping?: boolean;
}

export interface Message {
  readonly at: number;
  readonly text: string;
  /** The new problems. */
  readonly problems: readonly Problem[];
}

/** What the clients of one application saw during a chore. */
export interface Outcome {
  readonly application: string;
  /** The application itself, and those that it needs. */
  readonly parts: readonly string[];
  /** Whether one of the parts ran on the host that the chore affects. True if the chore has no such host. */
  readonly wasExposed: boolean;
  readonly isOnNas: boolean;
  readonly longestOutageMs: number;
  readonly downtimeMs: number;
  readonly hasNewWriter: boolean;
  readonly hasLostConnection: boolean;
}

/** A period of a readiness probe, and a client's wait for an answer. */
export const toleranceMs = 15_000;
const longOutageMs = 180_000;

/** `isKnown`: an earlier message has named the application, and its problem is still open because it began too often. */
export function judgeMessages(
  chore: Expectations,
  outcomes: readonly Outcome[],
  messages: readonly Message[],
  isKnown: (application: string) => boolean,
): string[] {
  const ids = messages.flatMap(({ problems }) => problems.map(({ id }) => id));
  if (!chore.mayNotify && ids.length > 0) return ids.map((id) => `a false alarm: ${id}`);

  const outages = messages.filter(({ problems }) => problems.some(({ level }) => level === 'down'));
  const naming = (name: string) => outages.filter(({ text }) => text.includes(name));
  return outcomes.flatMap(({ application, parts, longestOutageMs }) => {
    const count = naming(application).length;
    if (count > 1) return `${count} messages name ${application}`;

    const isTold = parts.some((name) => naming(name).length > 0 || isKnown(name) || name === chore.parks);
    if (isTold || chore.silencesCluster || longestOutageMs <= longOutageMs) return [];
    return `no message names ${application}, which was down for ${seconds(longestOutageMs)}`;
  });
}

export function judgeDisturbance({ goesUnnoticed }: Expectations, outcome: Outcome): string[] {
  if (!goesUnnoticed) return [];
  const { application, longestOutageMs, hasNewWriter, hasLostConnection } = outcome;
  return [
    longestOutageMs > toleranceMs && `${application} was down for ${seconds(longestOutageMs)}`,
    hasNewWriter && `${application} was restarted`,
    hasLostConnection && `a connection to ${application} broke`,
  ].filter((finding) => finding !== false);
}

/** `failsOver`: Balsa moves the application with its replicated volume when its node is cut off. */
export function compare(chore: Expectations, balsa: Outcome, kubernetes: Outcome, failsOver: boolean): string[] {
  // The two schedulers may have put the application on different nodes.
  if (balsa.wasExposed && !kubernetes.wasExposed) return [];

  const { application, longestOutageMs } = balsa;
  // TCP doubles its pauses, so the connection to the NAS may miss the end of a drop by as long again.
  const allowedMs = kubernetes.longestOutageMs + toleranceMs + (balsa.isOnNas ? (chore.dropMs ?? 0) : 0);
  const mustStay = chore.dropMs !== undefined && !failsOver;
  return [
    longestOutageMs > allowedMs &&
      `${application} was down for ${seconds(longestOutageMs)}, but for ${seconds(kubernetes.longestOutageMs)} on Kubernetes`,
    mustStay && balsa.hasNewWriter && !kubernetes.hasNewWriter && `${application} was restarted, but not on Kubernetes`,
    mustStay &&
      balsa.hasLostConnection &&
      !kubernetes.hasLostConnection &&
      `a connection to ${application} broke, but not on Kubernetes`,
  ].filter((finding) => finding !== false);
}
