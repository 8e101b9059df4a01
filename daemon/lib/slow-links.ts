import { isIP, setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';

/**
 * How long each address of a name may take to connect. Node gives an address up when it tries the next, by default after 250 ms.
 * Over a slower link only the last address could then connect, which is often of a family that the host lacks.
 */
const addressTimeoutMs = 2500;

/** Applies to every connection of this thread, also those of libraries. */
export const allowSlowLinks = (): void => setDefaultAutoSelectFamilyAttemptTimeout(addressTimeoutMs);

/** `timeoutMs`, and for a name the time that a first address may take which does not answer. */
export const connectTimeoutFor = (host: string, timeoutMs: number): number =>
  isIP(host) === 0 ? timeoutMs + addressTimeoutMs : timeoutMs;
