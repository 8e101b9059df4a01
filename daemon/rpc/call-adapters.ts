// The kinds of methods of the control API. serve-call.ts runs them.
import { apiError } from '../apimachinery/api-error.ts';
import type { Identity } from '../apimachinery/identity.ts';
import type { RestCaller } from './rest-caller.ts';

export interface ControlCall<In, Out> {
  /** Throws once the call is over. */
  readonly requests: AsyncIterableIterator<In>;
  /** Waits while the client is behind. Does nothing once the call is over. */
  readonly send: (reply: Out) => Promise<void>;
  /** Aborted when the call is over: the client has left, or its credential is no longer valid. */
  readonly signal: AbortSignal;
}

interface MethodOptions {
  /** Only system:masters may call. The text completes "user … cannot", and others are refused before their request is read. */
  readonly onlyAdministrators?: string;
  /** For a method that revokes its caller's own credential. It also goes on when its client has left. */
  readonly outlivesCredential?: boolean;
}

export interface ControlMethod<In, Out> extends MethodOptions {
  readonly run: (caller: RestCaller, call: ControlCall<In, Out>) => Promise<void>;
}

/** A method of a generated service. */
export interface MethodDefinition<In, Out> {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestDeserialize: (bytes: Buffer) => In;
  readonly responseSerialize: (reply: Out) => Buffer;
}

/** The implementation of a generated service. */
export type Handlers<Service> = {
  readonly [Name in keyof Service]: Service[Name] extends MethodDefinition<infer In, infer Out>
    ? ControlMethod<In, Out>
    : never;
};

export const isAdministrator = ({ groups }: Identity): boolean => groups.includes('system:masters');

export const isNode = ({ name, groups }: Identity, node: string): boolean =>
  name === `system:node:${node}` && groups.includes('system:nodes');

export function requireAdministrator(identity: Identity, what: string): void {
  if (isAdministrator(identity)) return;
  throw apiError(
    'Forbidden',
    `user ${JSON.stringify(identity.name)} cannot ${what}: that takes the group system:masters`,
  );
}

export async function firstRequest<In>({ requests }: Pick<ControlCall<In, never>, 'requests'>): Promise<In> {
  const { value, done } = await requests.next();
  if (done === true) throw apiError('BadRequest', 'the call has no request');
  return value;
}

export const unary = <In, Out>(handle: (caller: RestCaller, request: In) => Promise<Out>): ControlMethod<In, Out> => ({
  run: async (caller, call) => call.send(await handle(caller, await firstRequest(call))),
});

/** A unary method that RBAC does not govern, because it acts on the store or the hosts. */
export const administrative = <In, Out>(
  what: string,
  handle: (request: In, caller: RestCaller) => Promise<Out>,
): ControlMethod<In, Out> => ({
  ...unary<In, Out>((caller, request) => handle(request, caller)),
  onlyAdministrators: what,
});

export const streaming = <In, Out>(
  handle: (caller: RestCaller, request: In, signal: AbortSignal) => AsyncIterable<Out>,
  options: MethodOptions = {},
): ControlMethod<In, Out> => ({
  ...options,
  async run(caller, call) {
    for await (const reply of handle(caller, await firstRequest(call), call.signal)) {
      await call.send(reply);
      if (!options.outlivesCredential) call.signal.throwIfAborted();
    }
  },
});

export const duplex = <In, Out>(
  run: ControlMethod<In, Out>['run'],
  options: MethodOptions = {},
): ControlMethod<In, Out> => ({ ...options, run });
