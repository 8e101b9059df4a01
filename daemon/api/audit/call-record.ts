// Audit records of the calls that are no requests to the Kubernetes API. A policy sees them as non-resource URLs.
import { randomUUID } from 'node:crypto';
import type { CallHead, CallRecord } from '../../apimachinery/balsa/call-filters.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { formatMicroTime } from '../../apimachinery/time.ts';
import { markAuthenticated } from '../../transport/connection-limits.ts';
import type { AuditLog } from './audit-log.ts';
import { originOf, userOf } from './event.ts';
import type { AuditStage } from './policy.ts';

const targetFields = ['node', 'nodeName', 'member', 'role', 'resource', 'namespace', 'name', 'pod', 'claim', 'volume'];
/** For the texts that a client chooses. */
const maxTextLength = 256;

/** `currentLog` is asked for each event, because a call can outlast a restart of the API server and its log. */
export function recordCall(currentLog: () => AuditLog | undefined, head: CallHead): CallRecord {
  const path = head.url.slice(0, maxTextLength).split('?')[0]!;
  const info = { path, verb: head.method.slice(0, maxTextLength).toLowerCase(), query: new URLSearchParams() };
  const about: Record<string, unknown> = {
    auditID: randomUUID(),
    requestURI: path,
    verb: info.verb,
    user: {},
    ...originOf(head),
    requestReceivedTimestamp: formatMicroTime(new Date()),
  };
  const annotations: Record<string, string> = {};
  let user: Identity | undefined;
  let hasEnded = false;

  function write(stage: AuditStage, code: number): void {
    if (!hasEnded) currentLog()?.writeCallEvent({ info, user, stage, about, outcome: { code, annotations } });
  }

  return {
    authenticated(identity) {
      markAuthenticated(head.socket);
      user = identity;
      about['user'] = userOf(identity);
      write('RequestReceived', 0);
    },
    impersonates(identity, constraint) {
      about['impersonatedUser'] = userOf(identity);
      if (constraint !== undefined) about['authenticationMetadata'] = { impersonationConstraint: constraint };
    },
    noteTarget(request) {
      for (const [field, value] of Object.entries(request))
        if (targetFields.includes(field) && typeof value === 'string' && value !== '')
          annotations[`call.balsa.io/${field}`] = value.slice(0, maxTextLength);
    },
    started: () => write('ResponseStarted', 200),
    end(code) {
      write('ResponseComplete', code);
      hasEnded = true;
    },
  };
}
