// Tells failures apart whose events have the same reason, so that `balsactl why` need not read their messages.
import type { Event } from '../types/core-v1.ts';

/**
 * | reason | cause | meaning |
 * |---|---|---|
 * | `ProvisioningFailed` | `NotOffered` | the provisioner is turned off, or cannot make such a volume |
 * | | `NoNodeSelected` | the class does not wait for the first consumer |
 * | `CertificateFailed` | `NotValidated` | the CA could not validate a host |
 * | | `TooManyOrders` | the namespace has used up its share of orders |
 */
export type EventCause = 'NotOffered' | 'NoNodeSelected' | 'NotValidated' | 'TooManyOrders';

const causeAnnotation = 'balsa.io/cause';

/** The details of an event with that cause. */
export const causeDetails = (cause: EventCause | undefined): { annotations?: Record<string, string> } =>
  cause ? { annotations: { [causeAnnotation]: cause } } : {};

export const hasCause = (event: Event, cause: EventCause): boolean =>
  event.metadata?.annotations?.[causeAnnotation] === cause;
