import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { builtInGroups, resourceFacts } from '../../apimachinery/codec/schema.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Scale } from '../../apimachinery/types/autoscaling-v1.ts';
import { own } from '../../lib/own-keys.ts';
import { withoutUntrustedRecords } from '../admission/helm-inputs.ts';
import { noteAnswerBytes, notesOn } from '../audit/notes.ts';
import { isKeptFromPast } from '../authorization/past-secrets.ts';
import { decodeBody } from '../codec/decode-body.ts';
import { isConnection, isTrue, type RequestInfo, type ResourceRequest } from '../filters/request-info.ts';
import { observeDeprecated } from '../filters/request-metrics.ts';
import { emptyListAdvice } from '../k3s-advice.ts';
import { asksForNetworkView, serveViewList, serveViewWatch } from '../network-view/view-responses.ts';
import { trackUnstored } from '../patch/managed-fields.ts';
import { type DeleteRequest, unsafeOption } from '../registry/deletion-plan.ts';
import type { ListPage } from '../registry/reads.ts';
import type { StoredObject } from '../registry/stored-object.ts';
import { putVerbatim } from '../registry/verbatim.ts';
import type { WriteRequest } from '../registry/write-request.ts';
import type { ResourceApi } from '../resource-api.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import {
  badRequest,
  forbidden,
  methodNotAllowed,
  methodNotSupported,
  noSuchPath,
  noSuchResource,
  notFound,
} from '../status-errors.ts';
import { scaleTable } from '../subresources/scale.ts';
import { scaleKind } from '../subresources/scale-view.ts';
import { toTable } from '../table/table.ts';
import { readObjectBody } from './body.ts';
import { readDeleteOptions } from './delete-options.ts';
import { formOf, protobufOf } from './encode.ts';
import type { Exchange } from './exchange.ts';
import { checkListOptions, listParameters, selectionFrom, selectorsOf } from './list-options.ts';
import { sendList } from './list-response.ts';
import { negotiate, negotiateAnswer, type Representation } from './negotiate.ts';
import { checkForm } from './object-forms.ts';
import { includeObjectParameter, managerOf, writeParameters } from './options.ts';
import { patchTypeOf, readPatch } from './patch-body.ts';
import { representationFor } from './representation.ts';
import { checkMethod, isBeyondItsNamespace, isInScope, namespaceOf } from './resource-paths.ts';
import { commonHeaders, sendBytes, sendValue, wantsPretty } from './response.ts';
import { serveWatch } from './watch-response.ts';

/** Everything a handler knows of its request. */
export interface HandlerContext {
  readonly exchange: Exchange;
  readonly info: RequestInfo;
  readonly request: ResourceRequest;
  readonly identity: Identity;
  readonly warnings: string[];
}

/** Answers with the history of an object. */
export interface HistoryServer {
  serve(context: HandlerContext, row: ResourceDescriptor): Promise<void>;
}

/** Core resources that clients are told to leave, at every use of them. */
const deprecations: ReadonlyMap<string, string> = new Map([
  ['componentstatuses', 'v1 ComponentStatus is deprecated in v1.19+'],
  ['endpoints', 'v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice'],
]);

/** Serves the requests of resources: the REST verbs onto the registry. */
export class ResourceHandler {
  readonly #api: ResourceApi;
  /** Groups that are not those of custom resources. */
  readonly #ownGroups: ReadonlySet<string>;
  readonly #history: HistoryServer | undefined;

  constructor(api: ResourceApi, history?: HistoryServer) {
    this.#history = history;
    this.#api = api;
    this.#ownGroups = new Set([...builtInGroups, ...[...api.virtual.values()].map(({ kind }) => kind.group)]);
  }

  handle(context: HandlerContext): Promise<void> | void {
    const { request, info } = context;
    const { group, version, resource, subresource } = request;
    const deprecated = group === '' && version === 'v1' ? deprecations.get(resource) : undefined;
    if (deprecated !== undefined) warnOfDeprecation(context, deprecated);
    const row = this.#api.registry.row(group, version, resource);
    if (row === undefined) {
      const { registry } = this.#api;
      const crds = registry.hub.cacheOf(registry.require('apiextensions.k8s.io', 'v1', 'customresourcedefinitions'));
      const unreadable = crds.unreadableAt(`${resource}.${group}`);
      if (unreadable !== undefined) throw unreadable.error();
      // An unknown resource of a built-in group may be a virtual one.
      if (this.#ownGroups.has(group)) return this.#virtual(context);
      throw noSuchPath();
    }
    const isCustom = isCustomSchema(row.handle.definition);
    if (isCustom && !isInScope(row, request, info.verb)) throw noSuchPath();
    if (row.deprecation !== undefined) warnOfDeprecation(context, row.deprecation);
    if (isBeyondItsNamespace(row.handle, request) || (request.legacyWatch && subresource !== ''))
      throw noSuchResource();
    if (!isCustom && !isConnection(info)) checkMethod(context.exchange.method, request);
    const unsupported = () => (isCustom ? methodNotSupported(row.handle, info.verb) : methodNotAllowed());
    if (subresource !== '') {
      const known = own(resourceFacts(group, version, resource)?.sub, subresource);
      if (known === undefined && !row.handle.subresources.includes(subresource)) {
        throw isCustom ? notFound(row.handle, request.name) : noSuchResource();
      }
      if (request.name === '') throw noSuchResource();
      const verbs = known?.verbs ?? ['get', 'patch', 'update'];
      if (isCustom && !verbs.includes(info.verb)) throw unsupported();
      return this.#subresource(context, row, verbs);
    }
    const requireName = (): void => {
      if (request.name === '') throw isCustom ? badRequest('name must be provided') : methodNotAllowed();
    };
    switch (info.verb) {
      case 'get':
        if (!isTrue(info.query.get('history'))) return this.#get(context, row);
        if (this.#history === undefined) throw badRequest('history is off on this server: see --history-retention');
        return this.#history.serve(context, row);
      case 'list':
        if (asksForNetworkView(context)) return serveViewList(this.#api.registry, context, row);
        return this.#list(context, row);
      case 'watch':
        if (asksForNetworkView(context)) return serveViewWatch(this.#api.registry, context, row);
        return this.#watch(context, row);
      case 'create':
        // The name in the path of a custom resource counts for nothing: that in the body does.
        if (request.name !== '' && !isCustom) throw methodNotAllowed();
        return this.#create(context, row);
      case 'update':
        requireName();
        return this.#update(context, row, '');
      case 'patch':
        requireName();
        return this.#patch(context, row, '');
      case 'delete':
        return this.#delete(context, row);
      case 'deletecollection':
        if (!row.handle.verbs.includes('deletecollection')) throw methodNotAllowed();
        // A request cannot delete a collection in all namespaces at once.
        if (row.handle.namespaced && request.namespace === '') throw methodNotAllowed();
        return this.#deleteCollection(context, row);
      default:
        throw unsupported();
    }
  }

  async #get(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const { exchange, info, request } = context;
    const representation = representationFor(exchange, row);
    if (isTrue(info.query.get('export'))) {
      throw badRequest('the export parameter, deprecated since v1.14, is no longer supported');
    }
    const version = info.query.get('resourceVersion') ?? undefined;
    const stored = await this.#api.registry.reads.get(row, namespaceOf(row, request), request.name, version);
    this.#sendObject(context, 200, stored, representation);
  }

  async #list(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const { exchange, info, request } = context;
    const { query } = info;
    const representation = representationFor(exchange, row, true);
    checkListOptions(query, false);
    const page = await this.#api.registry.reads.list({
      ...listParameters(query),
      selection: selectionFrom(row, request, withoutUntrustedRecords(context.identity, row, query)),
      onlyPresent: await isKeptFromPast(this.#api.authorizer, context.identity, 'list', row),
    });
    const advice = emptyListAdvice(request.resource, request.namespace, query.get('labelSelector') ?? '');
    if (advice !== undefined && page.items.length === 0) context.warnings.push(advice);
    await this.#sendList(context, page, representation);
  }

  async #watch(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const onlyPresent = await isKeptFromPast(this.#api.authorizer, context.identity, 'watch', row);
    return serveWatch(this.#api, { ...context, onlyPresent }, row);
  }

  async #create(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const { exchange, request } = context;
    const representation = representationFor(exchange, row);
    const write = this.#write(context, 'CreateOptions');
    const namespace = this.#requireNamespace(row, request);
    const body = await readObjectBody(exchange, row.handle, row.defaults);
    const stored = await this.#api.registry.writes.create(row, namespace, body, write);
    this.#sendObject(context, 201, stored, representation);
  }

  async #update(context: HandlerContext, row: ResourceDescriptor, subresource: string): Promise<void> {
    const { exchange, request } = context;
    const representation = representationFor(exchange, row);
    const write = this.#write(context, 'UpdateOptions');
    const body = await readObjectBody(exchange, row.handle, row.defaults);
    const target = { row, namespace: namespaceOf(row, request), name: request.name, subresource };
    const importId = context.info.query.get('import');
    const { object, created } = await (importId === null
      ? this.#api.put(target, body, write)
      : putVerbatim(this.#api.registry, importId, target, body, write));
    this.#sendObject(context, created ? 201 : 200, object, representation);
  }

  async #patch(context: HandlerContext, row: ResourceDescriptor, subresource: string): Promise<void> {
    const { exchange, info, request } = context;
    const representation = representationFor(exchange, row);
    const type = patchTypeOf(exchange, info.query, row);
    const parameters = writeParameters(exchange, info.query, 'PatchOptions');
    const body = await readPatch(exchange, type);
    const write = this.#writeOf(context, parameters);
    const target = { row, namespace: namespaceOf(row, request), name: request.name, subresource };
    const { object, created } = await this.#api.patch(target, type, body, write, parameters.force);
    if (created || exchange.headers['prefer'] !== 'return=minimal')
      return this.#sendObject(context, created ? 201 : 200, object, representation);

    // Nodes renew their Leases so, which spares metered links.
    noteAnswerBytes(exchange, object.json, 'latin1');
    exchange.respond(204, commonHeaders(exchange, context.warnings), '');
  }

  async #delete(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const { exchange, info, request } = context;
    const representation = representationFor(exchange, row);
    const { options, dryRun } = await readDeleteOptions(exchange, info.query);
    if (options[unsafeOption] === true) await this.#authorizeUnsafeDeletion(context, row);
    warnOfOrphans(context, row, options);
    const write = this.#deletion(context, dryRun);
    const result = await this.#api.registry.deletion.delete(
      row,
      namespaceOf(row, request),
      request.name,
      options,
      write,
    );
    if ('object' in result) {
      // With `orphanDependents: false`, 202 tells the client that the deletion is still in progress.
      const status = !result.gone && options.orphanDependents === false ? 202 : 200;
      this.#sendObject(context, status, result.object, representation);
      return;
    }
    const headers = commonHeaders(exchange, context.warnings);
    sendValue(exchange, 200, headers, result.status, {
      format: representation.format,
      pretty: wantsPretty(exchange, info.query),
    });
  }

  async #authorizeUnsafeDeletion(
    { exchange, identity, request }: HandlerContext,
    row: ResourceDescriptor,
  ): Promise<void> {
    notesOn(exchange).annotate('apiserver.k8s.io/unsafe-delete-ignore-read-error', '');
    const { authorizer } = this.#api;
    const { group, version, resource } = row.handle;
    const { name } = request;
    const verb = 'unsafe-delete-ignore-read-errors';
    const attributes = {
      identity,
      verb,
      resource: { group, version, resource, subresource: '', namespace: namespaceOf(row, request), name },
    };
    await authorizer.prepare(attributes);
    const { allowed, reason } = authorizer.authorize(attributes);
    if (!allowed) throw forbidden(row.handle, name, `not permitted to do "${verb}", reason: ${reason}`);
  }

  async #deleteCollection(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const { exchange, info, request } = context;
    const representation = representationFor(exchange, row);
    checkListOptions(info.query, false);
    const query = { ...listParameters(info.query), selection: selectionFrom(row, request, info.query) };
    const { options, dryRun } = await readDeleteOptions(exchange, info.query, true);
    // The answer is the list, also in a dry run.
    const onlyPresent = await isKeptFromPast(this.#api.authorizer, context.identity, 'list', row);
    warnOfOrphans(context, row, options);
    const write = this.#deletion(context, dryRun);
    const page = await this.#api.registry.deleteCollection({ ...query, onlyPresent }, options, write);
    await this.#sendList(context, page, representation);
  }

  async #subresource(context: HandlerContext, row: ResourceDescriptor, verbs: readonly string[]): Promise<void> {
    const { request, info, exchange } = context;
    const { subresource } = request;
    if (verbs.includes('connect')) return this.#api.connect(context, row);
    if (subresource === 'log' && info.verb === 'get') return this.#api.connect(context, row);
    if (!verbs.includes(info.verb)) throw methodNotAllowed();
    const handler = this.#api.subresources.get(`${row.handle.resource}/${subresource}`);
    if (handler !== undefined && info.verb === 'create') {
      const representation = negotiateAnswer(exchange.headers.accept);
      const write = this.#write(context, 'CreateOptions');
      const body = await readObjectBody(exchange, handler.kind);
      const value = decodeBody<KubernetesObject>(handler.kind, body, write.fieldValidation, write.warn);
      const namespace = namespaceOf(row, request);
      const target = { row, namespace, name: request.name, subresource };
      const result = await this.#api.createSubresource(handler, target, value, write);
      this.#sendPlain(context, 201, result, representation);
      return;
    }
    if (subresource === 'scale') return this.#scale(context, row);
    if (info.verb === 'get') return this.#get(context, row);
    if (info.verb === 'update') return this.#update(context, row, subresource);
    if (info.verb === 'patch') return this.#patch(context, row, subresource);
    throw methodNotAllowed();
  }

  async #scale(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const { exchange, info, request } = context;
    const namespace = namespaceOf(row, request);
    const { scale } = this.#api;
    const send = (found: Scale) => {
      const asTable = negotiate(exchange.headers.accept, true).as === 'Table';
      this.#sendPlain(context, 200, asTable ? scaleTable(found, isCustomSchema(row.handle.definition)) : found);
    };
    if (info.verb === 'get') {
      send(await scale.get(row, namespace, request.name));
      return;
    }
    if (info.verb === 'update') {
      const write = this.#write(context, 'UpdateOptions');
      const body = await readObjectBody(exchange, scaleKind);
      send(await scale.update(row, namespace, request.name, body, write));
      return;
    }
    const type = patchTypeOf(exchange, info.query, row);
    const parameters = writeParameters(exchange, info.query, 'PatchOptions');
    const body = await readPatch(exchange, type);
    const write = this.#writeOf(context, parameters);
    send(await scale.patch(row, namespace, request.name, type, body.value, write, parameters.force));
  }

  /** Resources that are answered and never stored: the reviews, `bindings`, `componentstatuses`. */
  async #virtual(context: HandlerContext): Promise<void> {
    const { request, info, exchange } = context;
    const handler = this.#api.virtual.get(`${request.group}/${request.version}/${request.resource}`);
    if (handler === undefined || request.subresource !== '' || isBeyondItsNamespace(handler.kind, request))
      throw noSuchResource();
    if (handler.read !== undefined && (info.verb === 'get' || info.verb === 'list')) {
      const { name, namespace } = request;
      const found = await handler.read({ name, namespace, ...selectorsOf(info.query) });
      const asTable = negotiate(exchange.headers.accept, true).as === 'Table' && handler.columns !== undefined;
      const items = (found as { items?: KubernetesObject[] }).items ?? [found as KubernetesObject];
      this.#sendPlain(
        context,
        200,
        asTable ? toTable({ columns: handler.columns }, items, { now: new Date() }) : found,
        negotiate(exchange.headers.accept, handler.kind.definition !== ''),
      );
      return;
    }
    if (handler.create === undefined || info.verb !== 'create') throw methodNotAllowed();
    const representation = negotiateAnswer(exchange.headers.accept);
    const write = this.#write(context, 'CreateOptions');
    const body = await readObjectBody(exchange, handler.kind);
    const value = decodeBody<KubernetesObject>(handler.kind, body, write.fieldValidation, write.warn);
    const result = await handler.create({
      api: this.#api,
      namespace: request.namespace,
      body: value,
      write,
    });
    trackUnstored(result, handler.kind, write.fieldManager);
    this.#sendPlain(context, 201, result, representation);
  }

  #requireNamespace(row: ResourceDescriptor, request: ResourceRequest): string {
    if (!row.handle.namespaced) return '';
    if (request.namespace === '') throw methodNotAllowed();
    return request.namespace;
  }

  #write(context: HandlerContext, kind: string): WriteRequest {
    return this.#writeOf(context, writeParameters(context.exchange, context.info.query, kind));
  }

  #writeOf(context: HandlerContext, parameters: Omit<WriteRequest, 'identity' | 'warn'>): WriteRequest {
    const { dryRun, fieldManager, fieldValidation } = parameters;
    const { query } = context.info;
    return {
      identity: context.identity,
      dryRun,
      fieldManager,
      fieldValidation,
      warn: (text) => context.warnings.push(text),
      notes: notesOn(context.exchange),
      operation: 'Update',
      options: {
        fieldManager: query.get('fieldManager') ?? undefined,
        fieldValidation: query.get('fieldValidation') ?? undefined,
      },
    };
  }

  /** The options of a deletion are read apart from those of other writes. */
  #deletion(context: HandlerContext, dryRun: boolean): WriteRequest {
    const fieldManager = managerOf(context.exchange);
    const write = this.#writeOf(context, { dryRun, fieldManager, fieldValidation: 'Ignore' });
    return { ...write, deletesUnreadable: context.request.name !== '' };
  }

  async #sendList(context: HandlerContext, page: ListPage, representation: Representation): Promise<void> {
    const { exchange, info } = context;
    checkForm(representation, page.row, true);
    await sendList(exchange, page, representation, {
      include: includeObjectParameter(representation, info.query),
      pretty: wantsPretty(exchange, info.query),
      warnings: context.warnings,
    });
  }

  #sendObject(context: HandlerContext, status: number, stored: StoredObject, representation: Representation): void {
    const { exchange, info } = context;
    const headers = commonHeaders(exchange, context.warnings);
    const pretty = wantsPretty(exchange, info.query);
    if (representation.as === '' && representation.format === 'json' && !pretty) {
      sendBytes(exchange, status, headers, representation.contentType, stored.json, 'latin1');
      return;
    }
    checkForm(representation, stored.row, false);
    if (representation.format === 'protobuf') {
      const bytes = protobufOf(stored, representation, info.verb !== 'get');
      sendBytes(exchange, status, headers, representation.contentType, bytes);
      return;
    }
    const include = includeObjectParameter(representation, info.query);
    sendValue(exchange, status, headers, formOf(stored, representation, include), { ...representation, pretty });
  }

  #sendPlain(
    context: HandlerContext,
    status: number,
    value: object,
    representation = negotiate(context.exchange.headers.accept, true),
  ): void {
    const { exchange, info } = context;
    const headers = commonHeaders(exchange, context.warnings);
    sendValue(exchange, status, headers, value, {
      format: representation.format,
      pretty: wantsPretty(exchange, info.query),
    });
  }
}

function warnOfDeprecation({ exchange, request, warnings }: HandlerContext, text: string): void {
  observeDeprecated(request);
  warnings.push(text);
  notesOn(exchange).annotate('k8s.io/deprecated', 'true');
}

/** Warns a client that set no propagation policy that this kind's dependents are kept by default. */
function warnOfOrphans(
  { warnings }: HandlerContext,
  { orphansByDefault }: ResourceDescriptor,
  options: DeleteRequest,
): void {
  if (options.propagationPolicy !== undefined || options.orphanDependents !== undefined) return;
  if (orphansByDefault?.warning !== undefined) warnings.push(orphansByDefault.warning);
}
