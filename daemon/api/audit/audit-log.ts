import { randomUUID } from 'node:crypto';
import { createWriteStream, type WriteStream } from 'node:fs';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatMicroTime } from '../../apimachinery/time.ts';
import { plainNumbers } from '../../apimachinery/written-numbers.ts';
import type { Identity } from '../../client/api-client.ts';
import type { Logger } from '../../log/logger.ts';
import type { Exchange } from '../http/exchange.ts';
import { isConnection, type RequestInfo } from '../http/request-info.ts';
import { decodeObject } from '../protobuf/envelope.ts';
import { countEvent, countLevel, countLostEvent } from './metrics.ts';
import { type AuditNotes, openNotes } from './notes.ts';
import { type AuditDecision, type AuditPolicy, type AuditStage, decide } from './policy.ts';

/** Larger responses are left out: a record must not cost more than its request. */
const maxResponseBytes = 1 << 20;
const idForm = /^[\x21-\x7e]{1,64}$/;

export interface AuditLog {
  /** Begins the record of a request whose sender is known, or (undefined) has been refused as nobody. */
  begin(exchange: Exchange, info: RequestInfo, caller: Identity | undefined): AuditedRequest;
  /** Begins the record of a request that a part of this daemon makes without a connection; undefined: it is not recorded. */
  beginInProcess(info: RequestInfo, url: string, identity: Identity, body: unknown): InProcessRecord | undefined;
  close(): Promise<void>;
}

export interface AuditedRequest {
  impersonates(identity: Identity): void;
  /** The response is complete. */
  end(): void;
}

export interface InProcessRecord {
  /** What lasts has begun. */
  started(): void;
  end(code: number, object?: unknown): void;
}

const nothing: AuditedRequest = { impersonates: () => undefined, end: () => undefined };
const nobody: Identity = { name: '', groups: [] };

/** Writes `audit.k8s.io/v1` events, one JSON object in a line, as a policy says. */
export function openAuditLog(policy: AuditPolicy, path: string, logger: Logger): AuditLog {
  // Events are for administrators alone: they may hold what was written.
  const file: WriteStream = createWriteStream(path, { flags: 'a', mode: 0o600 });
  file.on('error', (error) => logger.error({ err: error, path }, 'the audit log cannot be written'));
  const write = (event: string): void => {
    countEvent();
    file.write(event, (error) => {
      if (error) countLostEvent();
    });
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
      // The one event that the original writes of it.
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
        ...referenceOf(info, body),
        requestReceivedTimestamp: formatMicroTime(new Date()),
      };
      const hasRequest = decision.level === 'Request' || decision.level === 'RequestResponse';
      const requestObject = hasRequest ? recordedObject(body, decision) : undefined;
      const record = (stage: AuditStage, code: number, object?: unknown): void => {
        if (decision.omitStages.has(stage)) return;
        const responseObject = decision.level === 'RequestResponse' ? recordedObject(object, decision) : undefined;
        write(eventLine(decision, stage, fixed, { code, requestObject, responseObject, annotations: {} }));
      };
      record('RequestReceived', 0);
      return {
        started: () => record('ResponseStarted', 200),
        end: (code, object) => record('ResponseComplete', code, object),
      };
    },
    close: () => new Promise((resolve) => file.end(resolve)),
  };
}

class AuditRecord implements AuditedRequest {
  readonly #exchange: Exchange;
  readonly #decision: AuditDecision;
  readonly #info: RequestInfo;
  readonly #fixed: Record<string, unknown>;
  readonly #notes: AuditNotes;
  readonly #write: (line: string) => void;
  #responseBody: Buffer | undefined;

  constructor(
    exchange: Exchange,
    info: RequestInfo,
    caller: Identity,
    decision: AuditDecision,
    write: (line: string) => void,
  ) {
    this.#exchange = exchange;
    this.#decision = decision;
    this.#write = write;
    this.#info = info;
    this.#notes = openNotes(exchange);
    const { headers, socket, url } = exchange;
    const forwarded = String(headers['x-forwarded-for'] ?? '')
      .split(',')
      .map((address) => address.trim());
    const agent = headers['user-agent'];
    // The response names the record: it takes the id from the request's headers.
    const given = headers['audit-id'];
    const auditID = typeof given === 'string' && idForm.test(given) ? given : randomUUID();
    headers['audit-id'] = auditID;
    this.#fixed = {
      auditID,
      requestURI: url,
      verb: info.verb,
      user: caller === nobody ? {} : userOf(caller),
      sourceIPs: [...forwarded, socket.remoteAddress ?? ''].filter((address) => address !== ''),
      ...(agent === undefined ? {} : { userAgent: agent }),
      requestReceivedTimestamp: formatMicroTime(new Date()),
    };
    if (info.verb === 'watch' || isConnection(info)) this.#noteStart();
    if (decision.level === 'RequestResponse') this.#keepResponse();
  }

  /** Of what lasts it counts that it has begun: its end may be far away. */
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

  #keepResponse(): void {
    const exchange = this.#exchange;
    const respond = exchange.respond.bind(exchange);
    exchange.respond = (status, headers, body, encoding) => {
      this.#responseBody = typeof body === 'string' ? Buffer.from(body, encoding) : body;
      respond(status, headers, body, encoding);
    };
  }

  impersonates(identity: Identity): void {
    this.#fixed['impersonatedUser'] = userOf(identity);
  }

  end(): void {
    this.write('ResponseComplete');
  }

  write(stage: AuditStage): void {
    if (this.#decision.omitStages.has(stage)) return;
    const code = this.#exchange.status || 200;
    const { annotations, sent } = this.#notes;
    const failure = this.#failure();
    const requestObject =
      this.#decision.level === 'Metadata' ? undefined : recordedObject(plainNumbers(sent), this.#decision);
    const responseObject = this.#objectOf(this.#responseBody);
    const about = { ...this.#fixed, ...referenceOf(this.#info, sent) };
    this.#write(eventLine(this.#decision, stage, about, { code, failure, requestObject, responseObject, annotations }));
  }

  /** The refusal of a patch quotes the whole object. Of a Secret that is recorded only where responses are. */
  #failure(): AuditNotes['failure'] {
    const { failure } = this.#notes;
    if (this.#info.resource?.resource !== 'secrets' || this.#decision.level === 'RequestResponse') return failure;
    return failure && { ...failure, message: undefined, details: undefined };
  }

  /** The body as JSON; undefined when it is compressed, YAML or too large. */
  #objectOf(body: Buffer | undefined): object | undefined {
    if (body === undefined || body.length === 0 || body.length > maxResponseBytes) return undefined;
    let parsed: unknown;
    try {
      parsed = body.toString('latin1', 0, 4) === 'k8s\0' ? decodeObject(body) : JSON.parse(body.toString());
    } catch {
      // Neither: the record says who did what, without the content.
      return undefined;
    }
    return recordedObject(parsed, this.#decision);
  }
}

/** An object as the record shows it; the one that is given stays as it is. */
function recordedObject(value: unknown, { omitManagedFields }: AuditDecision): object | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const { metadata } = value as { metadata?: { managedFields?: unknown } };
  if (!omitManagedFields || metadata?.managedFields === undefined) return value;
  const { managedFields: _managedFields, ...others } = metadata;
  return { ...value, metadata: others };
}

/** What is created has its name in the body. */
function referenceOf({ resource, verb }: RequestInfo, body: unknown): object {
  if (resource === undefined) return {};
  const isObject = verb === 'create' || verb === 'update';
  const { name, uid, resourceVersion } = (isObject && (body as KubernetesObject | undefined)?.metadata) || {};
  const said = Object.entries({ name, uid, resourceVersion }).filter(([, value]) => typeof value === 'string' && value);
  return {
    objectRef: {
      resource: resource.resource,
      ...Object.fromEntries(said),
      ...(resource.namespace === '' ? {} : { namespace: resource.namespace }),
      ...(resource.name === '' ? {} : { name: resource.name }),
      ...(resource.group === '' ? {} : { apiGroup: resource.group }),
      apiVersion: resource.version,
      ...(resource.subresource === '' ? {} : { subresource: resource.subresource }),
    },
  };
}

function eventLine(
  decision: AuditDecision,
  stage: AuditStage,
  fixed: object,
  outcome: {
    readonly code: number;
    readonly failure?: AuditNotes['failure'];
    readonly requestObject: object | undefined;
    readonly responseObject: object | undefined;
    readonly annotations: Readonly<Record<string, string>>;
  },
): string {
  const { code, requestObject, responseObject, annotations } = outcome;
  const { status, message, reason, details } = outcome.failure ?? {};
  const event = {
    kind: 'Event',
    apiVersion: 'audit.k8s.io/v1',
    level: decision.level,
    stage,
    ...fixed,
    ...(stage === 'RequestReceived'
      ? {}
      : { responseStatus: { metadata: {}, status, message, reason, details, code } }),
    ...(requestObject === undefined ? {} : { requestObject }),
    ...(stage !== 'ResponseComplete' || responseObject === undefined ? {} : { responseObject }),
    stageTimestamp: formatMicroTime(new Date()),
    ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
  };
  return `${JSON.stringify(event)}\n`;
}

function userOf({ name, uid, groups, extra }: Identity): object {
  return { username: name, ...(uid ? { uid } : {}), groups, ...(extra === undefined ? {} : { extra }) };
}
