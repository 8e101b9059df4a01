import { randomUUID } from 'node:crypto';
import { ApiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatMicroTime } from '../../apimachinery/time.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import { plainNumbers } from '../../apimachinery/written-numbers.ts';
import { shortenTexts } from '../../lib/log-length.ts';
import type { Logger } from '../../lib/logger.ts';
import { anonymous } from '../authentication/authenticator.ts';
import { isLongRunning, type RequestInfo } from '../filters/request-info.ts';
import type { Exchange } from '../http/exchange.ts';
import { auditIdOf } from '../http/response.ts';
import { decodeObject, isEnvelope } from '../protobuf/envelope.ts';
import { AuditFile, type AuditRotation, noRotation } from './audit-file.ts';
import { eventLine, type Outcome, originOf, referenceOf, userOf } from './event.ts';
import { countEvent, countLevel } from './metrics.ts';
import { type AuditNotes, openNotes } from './notes.ts';
import { type AuditDecision, type AuditPolicy, type AuditStage, decide } from './policy.ts';

/** Larger responses are left out: a record must not cost more than its request. */
const maxResponseBytes = 1 << 20;

export interface AuditLog {
  /** Begins the record of a request whose sender is known, or (undefined) has been refused as nobody. */
  begin(exchange: Exchange, info: RequestInfo, caller: Identity | undefined): AuditedRequest;
  /** Begins the record of a request that a part of this daemon makes without a connection; undefined: it is not recorded. */
  beginInProcess(info: RequestInfo, url: string, identity: Identity, body: unknown): InProcessRecord | undefined;
  /** Writes one event of a `CallRecord`, if the policy asks for it. */
  writeCallEvent(event: CallEvent): void;
  close(): Promise<void>;
}

interface CallEvent {
  readonly info: RequestInfo;
  readonly user: Identity | undefined;
  readonly stage: AuditStage;
  readonly about: object;
  readonly outcome: Outcome;
}

export interface AuditedRequest {
  impersonates(identity: Identity, constraint?: string): void;
  /** The response is complete. */
  end(): void;
}

export interface InProcessRecord {
  /** Records that the response of a long-running request has started. */
  started(): void;
  end(code: number, object?: unknown): void;
}

const nothing: AuditedRequest = { impersonates: () => undefined, end: () => undefined };
const nobody: Identity = { name: '', groups: [] };

/** Writes `audit.k8s.io/v1` events, one JSON object in a line, as a policy says. */
export function openAuditLog(
  policy: AuditPolicy,
  path: string,
  logger: Logger,
  rotation: AuditRotation = noRotation,
): AuditLog {
  const file = new AuditFile(path, rotation, logger);
  const write = (event: string): void => {
    countEvent();
    file.write(event);
  };
  const decideFor = (identity: Identity, info: RequestInfo): AuditDecision => {
    const decision = decide(policy, identity, info);
    countLevel(decision);
    return decision;
  };
  return {
    begin(exchange, info, caller = nobody) {
      const decision = decideFor(caller, info);
      if (decision.level === 'None') return nothing;
      const record = new AuditRecord(exchange, info, caller, decision, write);
      // The one event that upstream writes of it.
      if (caller === nobody) return { ...nothing, end: () => record.write('ResponseStarted') };
      record.write('RequestReceived');
      return record;
    },
    beginInProcess(info, url, identity, body) {
      const decision = decideFor(identity, info);
      if (decision.level === 'None') return undefined;
      const fixed = {
        auditID: randomUUID(),
        requestURI: url,
        verb: info.verb,
        user: userOf(identity),
        sourceIPs: ['127.0.0.1'],
        userAgent: 'balsad',
        objectRef: referenceOf(info, body),
        requestReceivedTimestamp: formatMicroTime(new Date()),
      };
      const record = (stage: AuditStage, code: number, responseObject?: unknown): void => {
        if (decision.omitStages.has(stage)) return;
        write(eventLine(decision, stage, fixed, { code, requestObject: body, responseObject }));
      };
      record('RequestReceived', 0);
      return {
        started: () => record('ResponseStarted', 200),
        end: (code, object) => record('ResponseComplete', code, object),
      };
    },
    writeCallEvent({ info, user = nobody, stage, about, outcome }) {
      const decision = decide(policy, user, info);
      if (stage === 'ResponseComplete') countLevel(decision);
      if (decision.level === 'None' || decision.omitStages.has(stage)) return;
      write(eventLine({ ...decision, level: 'Metadata' }, stage, about, outcome));
    },
    close: () => file.close(),
  };
}

class AuditRecord implements AuditedRequest {
  readonly #exchange: Exchange;
  readonly #decision: AuditDecision;
  readonly #info: RequestInfo;
  readonly #fixed: Record<string, unknown>;
  readonly #notes: AuditNotes;
  readonly #write: (line: string) => void;
  /** True for a long-running request whose start is not yet recorded. */
  #isToStart: boolean;

  constructor(
    exchange: Exchange,
    info: RequestInfo,
    caller: Identity,
    decision: AuditDecision,
    write: (line: string) => void,
  ) {
    this.#exchange = exchange;
    this.#decision = decision;
    // Otherwise a few long URLs from anybody would rotate all other records away.
    const hasCredentials = caller !== nobody && caller !== anonymous;
    this.#write = hasCredentials ? write : (line) => write(shortenTexts(line));
    this.#info = info;
    this.#notes = openNotes(exchange, decision.level);
    this.#fixed = {
      auditID: auditIdOf(exchange),
      requestURI: exchange.url,
      verb: info.verb,
      user: caller === nobody ? {} : userOf(caller),
      ...originOf(exchange),
      requestReceivedTimestamp: formatMicroTime(new Date()),
    };
    this.#isToStart = isLongRunning(info);
    if (this.#isToStart) this.#noteStart();
  }

  /** Records when a long-running request starts, because its end may be far away. */
  #noteStart(): void {
    const exchange = this.#exchange;
    const stream = exchange.stream.bind(exchange);
    exchange.stream = (status, headers) => {
      const begun = stream(status, headers);
      this.write('ResponseStarted');
      return begun;
    };
    const switched = exchange.switched.bind(exchange);
    exchange.switched = () => {
      switched();
      this.write('ResponseStarted');
    };
  }

  impersonates(identity: Identity, constraint?: string): void {
    this.#fixed['impersonatedUser'] = userOf(identity);
    if (constraint !== undefined) this.#fixed['authenticationMetadata'] = { impersonationConstraint: constraint };
  }

  end(): void {
    if (this.#isToStart) this.write('ResponseStarted');
    this.write('ResponseComplete');
  }

  write(stage: AuditStage): void {
    if (stage === 'ResponseStarted') this.#isToStart = false;
    if (this.#decision.omitStages.has(stage)) return;
    const { annotations, sent, answer, level } = this.#notes;
    const about = { ...this.#fixed, objectRef: referenceOf(this.#info, sent) };
    const outcome = {
      code: this.#exchange.status || 200,
      status: this.#status(),
      requestObject: level === 'Metadata' ? undefined : requestObjectOf(this.#notes),
      responseObject: Buffer.isBuffer(answer) ? objectOf(answer) : answer,
      annotations,
    };
    this.#write(eventLine(this.#decision, stage, about, outcome));
  }

  /** The refusal of a patch quotes the whole object. Of a Secret that is recorded only where responses are. */
  #status(): Status | undefined {
    const { status, level } = this.#notes;
    if (this.#info.resource?.resource !== 'secrets' || level === 'RequestResponse') return status;
    return status?.status === 'Failure' ? { ...status, message: undefined, details: undefined } : status;
  }
}

function requestObjectOf({ sent, decode }: AuditNotes): unknown {
  try {
    return plainNumbers(decode === undefined ? sent : decode());
  } catch (error) {
    // The request was refused for it, and the record says so.
    if (error instanceof ApiError) return undefined;
    throw error;
  }
}

/** Undefined when the body is too large, or no object of the API. */
function objectOf(body: Buffer): object | undefined {
  if (body.length > maxResponseBytes) return undefined;
  try {
    const object: KubernetesObject = isEnvelope(body) ? decodeObject(body) : JSON.parse(body.toString());
    return object.kind === undefined ? undefined : object;
  } catch {
    // Text: the record says who did what, without the content.
    return undefined;
  }
}
