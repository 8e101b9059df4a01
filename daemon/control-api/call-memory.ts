import type { Identity } from '../apimachinery/identity.ts';
import { heapBytes } from '../lib/heap-size.ts';
import { isAdministrator } from '../rpc/call-adapters.ts';
import type { ServerCall } from '../transport/grpc/server-call.ts';
import { grpcStatus } from '../transport/grpc/status.ts';
import { CallBudget, type CallShare } from './call-budget.ts';

const mebibyte = 2 ** 20;
/** What a call costs besides its messages. It bounds the number of calls. */
const callOverheadBytes = 32 * 1024;

/** Each kind of caller has a budget of its own, so that no flood ends an administrator's call. */
const requestBudgets = {
  unauthenticated: new CallBudget(16 * mebibyte),
  users: new CallBudget(48 * mebibyte),
  administrators: new CallBudget(96 * mebibyte),
};
/** Holds the largest list that `getObjects` returns. */
const replyBudgets = { users: new CallBudget(heapBytes / 4), administrators: new CallBudget(heapBytes / 2) };

/** Estimates the memory of a decoded value. A message of many empty elements takes far more than its length. */
function decodedBytes(value: unknown): number {
  const slotBytes = 24;
  if (typeof value === 'string' || value instanceof Uint8Array) return slotBytes + value.length;
  if (typeof value !== 'object' || value === null) return slotBytes;
  return Object.values(value).reduce<number>((sum, each) => sum + decodedBytes(each), slotBytes);
}

/** Counts what one control call holds against the budgets of all calls, and ends the call if it is evicted. */
export class CallMemory {
  readonly #call: ServerCall;
  readonly #fixedBytes: number;
  #requests: CallShare;
  #replies: CallShare | undefined;
  #requestBytes = 0;
  #collectedBytes = 0;

  constructor(call: ServerCall, headers: object, address: string) {
    this.#fixedBytes = callOverheadBytes + decodedBytes(headers);
    this.#call = call;
    this.#requests = requestBudgets.unauthenticated.open(address, this.#evict);
    call.onBuffered = () => this.#update();
    this.#update();
  }

  chargeTo(identity: Identity): void {
    const kind = isAdministrator(identity) ? 'administrators' : 'users';
    this.#requests.release();
    this.#requests = requestBudgets[kind].open(identity.name, this.#evict);
    this.#replies = replyBudgets[kind].open(identity.name, this.#evict);
    this.#update();
  }

  /** The method works on this request, in place of its previous one. */
  holdRequest(message: Buffer, decoded: object): void {
    this.#requestBytes = Math.max(message.length, decodedBytes(decoded));
    this.#update();
  }

  /** The method has read this much more of an answer of the Kubernetes API. Negative: it is done with that much. */
  collect(bytes: number): void {
    this.#collectedBytes += bytes;
    this.#update();
  }

  release(): void {
    this.#requests.release();
    this.#replies?.release();
  }

  #update(): void {
    this.#requests.set(this.#fixedBytes + this.#requestBytes + this.#call.unreadBytes);
    this.#replies?.set(Math.max(this.#collectedBytes, this.#call.unsentBytes));
  }

  readonly #evict = (): void =>
    this.#call.end({
      status: grpcStatus.resourceExhausted,
      message: "your calls hold too much of the server's memory: make fewer at once",
    });
}
