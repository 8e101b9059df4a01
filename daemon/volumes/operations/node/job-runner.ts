import type { Duplex } from 'node:stream';
import { hasStarted, podsUsing } from '../../../apimachinery/claim-users.ts';
import type { PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { within } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { KeyedMutex } from '../../../lib/mutex.ts';
import { own } from '../../../lib/own-keys.ts';
import { isUnmade } from '../../directories/rules/volume.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import { trashJobs } from '../../trash/node/jobs.ts';
import type { JobReply, JobRequest } from '../rules/job.ts';
import { operationOf, type VolumeOperation } from '../rules/operation.ts';
import { type JobName, type OperationType, roleOf, ruleOf } from '../rules/step-table.ts';
import type { Job, JobContext, JobHost } from './job.ts';

/** How long a request waits for its job to end. */
const answerAfterMs = 500;
/** A job is aborted if no leader has polled it for this long. That outlasts an election or a broken connection. */
const abandonAfterMs = 300_000;

interface RunningJob {
  /** The operation's ID and the job's name. */
  readonly id: string;
  readonly ending: AbortController;
  readonly abandon: NodeJS.Timeout;
  ended: Promise<void>;
  reply: JobReply;
}

/** The operations that read their own volume's files. The others bring files, or delete a copy. */
const readingTypes: readonly OperationType[] = ['Backup', 'Move', 'Convert'];

function readsUnmadeVolume(volume: PersistentVolume, { type, source }: VolumeOperation, nodeName: string): boolean {
  return readingTypes.includes(type) && source.node === nodeName && isUnmade(volume) && !isReplicated(volume);
}

function startedUserOf({ spec }: PersistentVolume, { workers }: JobHost): Pod | undefined {
  const { namespace, name = '' } = spec.claimRef ?? {};
  const pods = workers.all.map(({ state }) => state.pod).filter(({ metadata }) => metadata.namespace === namespace);
  return podsUsing(pods, name).find(hasStarted);
}

/** Runs the jobs of volume operations: for each volume, one at a time as its source and one as its target. */
export class JobRunner {
  readonly #host: JobHost;
  readonly #table: Readonly<Record<JobName, Job>>;
  readonly #running = new Map<string, RunningJob>();
  readonly #starts = new KeyedMutex();
  #isStopped = false;

  constructor(host: JobHost, table: Readonly<Record<JobName, Job>>) {
    this.#host = host;
    this.#table = table;
  }

  /** Starts the job unless it runs, and returns its state. Rejects if the volume's operation does not call for the job. */
  async poll(request: JobRequest): Promise<JobReply> {
    const role = Object.hasOwn(trashJobs, request.job) ? `${request.job} ${request.operation}` : roleOf(request.job);
    if (role === undefined) return { state: 'Failed', error: `its balsad has no job "${request.job}": upgrade it` };
    const slot = `${request.volume}/${role}`;
    const running = await this.#starts.run(slot, () => this.#start(slot, request));
    running.abandon.refresh();
    await within(answerAfterMs, running.ended, { ref: false });
    if (this.#isStopped) throw new Error('the kubelet is stopping');
    if (running.reply.state !== 'Running') this.#remove(slot, running);
    return running.reply;
  }

  /** Starts the job again with a stream, which `accept` returns once the operation has been checked. */
  async startWithStream(request: JobRequest, accept: () => Duplex): Promise<void> {
    const role = roleOf(request.job);
    if (role === undefined) throw new Error(`its balsad has no job "${request.job}": upgrade it`);
    const slot = `${request.volume}/${role}`;
    await this.#starts.run(slot, () => this.#start(slot, request, accept));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    const all = [...this.#running];
    for (const [slot, running] of all) this.#remove(slot, running);
    await Promise.all(all.map(([, { ended }]) => ended));
  }

  #remove(slot: string, running: RunningJob): void {
    clearTimeout(running.abandon);
    running.ending.abort(new Error('the job was ended'));
    if (this.#running.get(slot) === running) this.#running.delete(slot);
  }

  /** Rejects unless the job is one of the trash, or the volume's freshly read operation calls for it on this node. */
  async #jobFor(request: JobRequest): Promise<(context: Omit<JobContext, 'volume' | 'operation'>) => Promise<unknown>> {
    const ofTrash = own(trashJobs, request.job);
    if (ofTrash !== undefined) return (context) => ofTrash({ ...context, id: request.operation });

    const { kubelet, nodeName } = this.#host;
    const volume = await kubelet.client.get(persistentvolumes, { name: request.volume });
    const operation = operationOf(volume);
    const role = operation && own(ruleOf(operation).jobs, request.job);
    if (operation?.id !== request.operation || role === undefined || operation[role].node !== nodeName)
      throw new Error(`the volume ${request.volume} has no operation that needs the job "${request.job}" on this node`);
    return async (context) => {
      // A directory is made for the volume's first pod. If a backup or a move comes first, it gets the same.
      if (readsUnmadeVolume(volume, operation, nodeName))
        await kubelet.localPaths.prepare(volume, context.signal, startedUserOf(volume, this.#host));
      return this.#table[request.job as JobName]({ ...context, volume, operation });
    };
  }

  async #start(slot: string, request: JobRequest, accept?: () => Duplex): Promise<RunningJob> {
    const id = `${request.operation}/${request.job}`;
    const previous = this.#running.get(slot);
    if (previous?.id === id && accept === undefined) return previous;
    const run = await this.#jobFor(request);
    if (this.#isStopped) throw new Error('the kubelet is stopping');
    if (previous !== undefined) this.#remove(slot, previous);
    const running: RunningJob = {
      id,
      ending: new AbortController(),
      abandon: setTimeout(() => this.#remove(slot, running), abandonAfterMs).unref(),
      ended: Promise.resolve(),
      reply: { state: 'Running' },
    };
    const { signal } = running.ending;
    const stream = accept?.();
    signal.addEventListener('abort', () => stream?.destroy());
    running.ended = (async () => {
      try {
        await previous?.ended;
        signal.throwIfAborted();
        const result = await run({
          ...this.#host,
          input: request.input,
          stream,
          signal,
          report(progress, waitingFor) {
            if (running.reply.state === 'Running') running.reply = { state: 'Running', progress, waitingFor };
          },
        });
        running.reply = { state: 'Done', result };
      } catch (err) {
        if (!signal.aborted)
          this.#host.kubelet.logger.warn({ err, volume: request.volume, job: request.job }, 'a volume job failed');
        running.reply = { state: 'Failed', error: errorMessage(err) };
      }
      stream?.unpipe().resume().end();
    })();
    this.#running.set(slot, running);
    return running;
  }
}
