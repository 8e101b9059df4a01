import type { Fence } from '../../../../daemon/api/registry/fence.ts';
import type { KubernetesObject } from '../../../../daemon/apimachinery/resource.ts';
import { fenceKey } from '../../../../daemon/store/fence-key.ts';
import { MemoryStore } from '../../../../daemon/store/memory-store.ts';
import type { RequestOp, TxnRequest, TxnResult } from '../../../../daemon/store/store.ts';
import { storeError } from '../../../../daemon/store/store-error-table.ts';
import type { Write } from './cluster-state.ts';
import type { Faults } from './faults.ts';

/** The in-memory store, with writes that are slow, fail or go unanswered. It reports each committed write with its writer. */
export class FaultyStore extends MemoryStore {
  readonly #faults: Faults;
  readonly #onWrite: (write: Write) => void;
  readonly #writers = new WeakMap<Buffer, string>();
  readonly #objects = new Map<string, KubernetesObject | undefined>();
  readonly #times: number[] = [];

  constructor(faults: Faults, onWrite: (write: Write) => void) {
    super();
    this.#faults = faults;
    this.#onWrite = onWrite;
  }

  /** A copy of `fence` that identifies `writer`: the fence's key is all that reaches the store of a client. */
  fenceFor(writer: string, fence: Fence): Fence {
    const key = Buffer.from(fence.key);
    this.#writers.set(key, writer);
    return { ...fence, key };
  }

  writtenAt(revision: number): number {
    return this.#times[revision] ?? 0;
  }

  override async txn(request: TxnRequest): Promise<TxnResult> {
    const fence = request.compare.find(({ key }) => this.#writers.has(key))?.key;
    if (fence) await this.#faults.latency();
    const outcome = fence ? this.#faults.writeOutcome() : 'answered';
    // The same error for both, so that the writer cannot tell them apart.
    if (outcome === 'failed') throw storeError('timeout');
    const result = await super.txn(request);
    for (const operation of result.succeeded ? request.success : []) {
      const change = this.#record(operation, result.revision);
      if (change === undefined) continue;
      this.#onWrite({
        ...change,
        writer: fence ? this.#writers.get(fence)! : 'apiserver',
        byLeader: fence?.equals(fenceKey) === true,
        isAnswered: outcome === 'answered',
      });
    }
    if (fence) await this.#faults.latency();
    if (outcome === 'unanswered') throw storeError('timeout');
    return result;
  }

  #record(operation: RequestOp, revision: number): Pick<Write, 'before' | 'after' | 'object' | 'at'> | undefined {
    if (!('put' in operation || 'deleteRange' in operation)) return undefined;
    const key = String('put' in operation ? operation.put.key : operation.deleteRange.key);
    const text = 'put' in operation ? String(operation.put.value) : '';
    const before = this.#objects.get(key);
    const after: KubernetesObject | undefined = /^\{"(kind|apiVersion)"/.test(text) ? JSON.parse(text) : undefined;
    if (after) after.metadata = { ...after.metadata, managedFields: undefined, resourceVersion: String(revision) };
    this.#objects.set(key, after);
    const at = performance.now();
    this.#times[revision] = at;
    const object = after ?? before;
    return object && { before, after, object, at };
  }
}
