import { hostPort } from '../lib/host-port.ts';
import type { Endpoint } from './routing.ts';

/** The servers of a backend. An endpoint is put into a free one over the stats socket, without a reload. */
export type Slots = readonly (Endpoint | undefined)[];

/** Slots come in powers of two and are never taken away, so few changes of endpoints need a reload. */
export function slotCount(endpoints: number, before: Slots): number {
  let count = Math.max(4, before.length);
  while (count < endpoints) count *= 2;
  return count;
}

export const slotName = (index: number): string => `s${index + 1}`;

export function socketAddress({ address, port }: Endpoint): string {
  return hostPort(address, port);
}

/**
 * Puts each endpoint into a slot of its backend; those that stay keep theirs. `commands` bring a running process from
 * `before` to the result. `history` has the last endpoint of each slot: one that another endpoint has had is taken last.
 */
export function assignSlots(
  backend: string,
  count: number,
  endpoints: readonly Endpoint[],
  before: Slots,
  history: Slots = [],
): { readonly assigned: Slots; readonly commands: readonly string[] } {
  const wanted = new Map(endpoints.map((endpoint) => [socketAddress(endpoint), endpoint]));
  const assigned: (Endpoint | undefined)[] = [];
  for (let index = 0; index < count; index++) {
    const kept = before[index] ?? history[index];
    const stays = kept !== undefined && wanted.delete(socketAddress(kept));
    assigned.push(stays ? kept : undefined);
  }
  const free = [...assigned.keys()]
    .filter((index) => assigned[index] === undefined)
    .sort((a, b) => Number(history[a] !== undefined) - Number(history[b] !== undefined));
  if (wanted.size > free.length)
    throw new Error(`backend ${backend} has no slot for ${wanted.size - free.length} endpoints`);
  for (const [place, endpoint] of [...wanted.values()].entries()) assigned[free[place]!] = endpoint;
  const additions: string[] = [];
  const removals: string[] = [];
  for (const [index, endpoint] of assigned.entries()) {
    if (endpoint === before[index]) continue;
    const set = `set server ${backend}/${slotName(index)}`;
    if (endpoint === undefined) removals.push(`${set} state maint`);
    else additions.push(`${set} addr ${endpoint.address} port ${endpoint.port}`, `${set} state ready`);
  }
  return { assigned, commands: [...additions, ...removals] };
}

/** Whether a slot has passed from one endpoint to another. */
export const isReassigned = (assigned: Slots, history: Slots = []): boolean =>
  history.some((last, index) => last && assigned[index] && socketAddress(last) !== socketAddress(assigned[index]));

/** For a backend that has run out of unused slots. */
export const withSpareSlots = (slots: Slots): Slots =>
  slots.length < 64 ? [...slots, ...slots.map(() => undefined)] : slots;
