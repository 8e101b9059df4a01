// Bounds the restic processes that run on a node for namespaces. Each needs much memory, and a
// namespace's users can ask for a backup or a restore of any number of claims at once.
import { KeyedSemaphore } from '../../../lib/semaphore.ts';

/**
 * A transfer of a volume's files may take hours. So each kind of transfer has a queue of its own,
 * and holds up neither the other kinds nor the short commands, such as a listing.
 */
export type ResticQueue = 'short commands' | 'backups' | 'scheduled backups' | 'restores' | 'copies';

/** For whom restic runs. */
export interface Requester {
  readonly namespace: string;
  readonly isScheduled?: boolean;
  /** Called if a transfer cannot start at once. */
  onQueued?(waitingFor: string): void;
}

export const resticsPerQueue = { inAll: 4, ofNamespace: 2 };

const queues = new KeyedSemaphore(resticsPerQueue.inAll);
const shares = new KeyedSemaphore(resticsPerQueue.ofNamespace);

/** The namespace's share is taken first, so that one namespace can neither fill the queue nor take all of its places. */
export function runInQueue<T>(
  queue: ResticQueue,
  { namespace, onQueued }: Requester,
  signal: AbortSignal | undefined,
  run: () => Promise<T>,
): Promise<T> {
  let hasStarted = false;
  const start = (): Promise<T> => {
    hasStarted = true;
    return run();
  };
  const result = shares.run(`${queue}/${namespace}`, signal, () => queues.run(queue, signal, start));

  if (!hasStarted && queue !== 'short commands') onQueued?.(`other ${queue} on the node to end`);
  return result;
}
