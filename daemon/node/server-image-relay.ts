// Tells a kubelet which nodes have an image of one of its pods, and passes their blobs on.
// This module is loaded only when the relay gets its first request.

import { nodeNameOf } from '../api/authorization/node.ts';
import type { ServingApi } from '../api/filters/call-filters.ts';
import { credentialsOf } from '../api/filters/request-attributes.ts';
import type { Exchange } from '../api/http/exchange.ts';
import { apiError, isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import type { CallRecord } from '../apimachinery/balsa/call-filters.ts';
import {
  catalogKey,
  type FoundImage,
  type ImageOffer,
  type ImageQuery,
  imageRelayPath,
  importCatalog,
  partialImportKey,
  type RecordedImport,
} from '../apimachinery/balsa/image-sharing.ts';
import { isMirrorPod } from '../apimachinery/mirror-pod.ts';
import { configmaps, nodes, pods, secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { findImportedImage, findPulledImage } from '../control-api/image-sources.ts';
import { anyone, secretGrant } from '../kubelet/images/pull-records.ts';
import { imagesOfPod } from '../kubelet/images/reference.ts';
import { withTimeout } from '../lib/bounded-wait.ts';
import { errorMessage } from '../lib/errors.ts';
import { inProcessCaller, kubeletProxyPath } from '../rpc/rest-caller.ts';
import { readText } from '../transport/http/client.ts';
import { administrator } from './identities.ts';

export interface ImageSourceAccess {
  readonly api: Pick<ServingApi, 'connect'>;
  readonly signal: AbortSignal;
}

interface Relay {
  readonly api: ServingApi;
  readonly client: ApiClient;
  /** Aborted when the asking kubelet hangs up. */
  readonly signal: AbortSignal;
}

const maxMessageBytes = 64 << 10;
const offerTimeoutMs = 3000;
const maxRequestsPerNode = 32;
const requestsInFlight = new Map<string, number>();

export async function askImageSource({ api, signal }: ImageSourceAccess, node: string, query: Record<string, string>) {
  const caller = inProcessCaller(administrator, () => api.connect({ user: administrator }));
  return (await caller.stream({ method: 'GET', path: kubeletProxyPath(node, 'image-source'), query, signal })).body;
}

export async function offerOf(relay: ImageSourceAccess, node: string, image: string): Promise<ImageOffer | undefined> {
  const body = await askImageSource(relay, node, { image });
  const text = await readText(body, maxMessageBytes);

  const { offer } = JSON.parse(text) as { offer?: ImageOffer };
  if (offer !== undefined && !Array.isArray(offer?.grants)) throw new Error('its answer is malformed');
  return offer;
}

/** Returns the pod's grants. Throws unless the pod is bound to the node and uses the image. */
async function authorize({ client }: Relay, node: string, query: ImageQuery): Promise<string[]> {
  const namespace = String(query.pod?.namespace);
  const pod = await unlessNotFound(client.get(pods, { namespace, name: String(query.pod?.name) }));
  // A node writes its own mirror pods, and could name any image in them.
  if (pod?.spec.nodeName !== node || isMirrorPod(pod) || !imagesOfPod(pod).includes(query.image))
    throw apiError('Forbidden', 'a node gets only the images of the pods that are bound to it');
  if (query.logins === undefined) return [anyone];

  // The hash of a login proves that the node knows it. The UID of a Secret proves nothing, so it is read here.
  const grants = [anyone, ...query.logins.filter((login) => /^(auth|node):/.test(login))];
  for (const { name } of pod.spec.imagePullSecrets ?? []) {
    const secret = name ? await unlessNotFound(client.get(secrets, { namespace, name })) : undefined;
    if (secret?.metadata.uid) grants.push(secretGrant(secret.metadata.uid));
  }
  return grants;
}

async function find(relay: Relay, node: string, query: ImageQuery, grants: string[]): Promise<FoundImage> {
  const { client, signal } = relay;
  const { image } = query;
  const { items } = await client.list(nodes, { resourceVersion: '0' });
  const architecture = items.find(({ metadata }) => metadata.name === node)?.status?.nodeInfo?.architecture ?? '';
  const search = {
    image,
    grants,
    nodes: items.filter(
      ({ metadata, status }) => metadata.name !== node && status?.nodeInfo?.architecture === architecture,
    ),
    offerOf: (other: string) => offerOf({ ...relay, signal: withTimeout(signal, offerTimeoutMs) }, other, image),
  };
  const catalog = (await unlessNotFound(client.get(configmaps, importCatalog)))?.data ?? {};
  const entry = (key: string): RecordedImport | undefined => (catalog[key] ? JSON.parse(catalog[key]) : undefined);
  const toAll = entry(catalogKey(image, architecture));
  const partial = entry(partialImportKey(image, architecture));
  if (query.logins === undefined) return findImportedImage(search, { toAll, partial }, { node, own: query.own });

  const found = await findPulledImage(search);
  const prefix = catalogKey(image, '');
  if (toAll || partial || !Object.keys(catalog).some((key) => key.startsWith(prefix))) return found;
  return { ...found, problems: [`it was imported, but not for ${architecture}`, ...found.problems] };
}

async function answer(relay: Relay, node: string, exchange: Exchange): Promise<void> {
  const query = JSON.parse((await exchange.readBody(maxMessageBytes)).toString()) as ImageQuery;
  const grants = await authorize(relay, node, query);
  const { image, blob } = query;
  if (blob === undefined) {
    const found = await find(relay, node, query, grants);
    return exchange.respond(200, { 'Content-Type': 'application/json' }, JSON.stringify(found));
  }

  const offer = await offerOf(relay, blob.node, image);
  if (!offer?.grants.some((grant) => grants.includes(grant)))
    throw apiError('Forbidden', 'it has no such image that this pod may use');
  const content = await askImageSource(relay, blob.node, { image, id: offer.id, digest: blob.digest });
  const response = exchange.stream(200, { 'Content-Type': 'application/octet-stream' });
  for await (const chunk of content) if (!response.write(chunk)) await response.drained();
  response.end();
}

async function withinLimit(node: string, work: () => Promise<void>): Promise<void> {
  const others = requestsInFlight.get(node) ?? 0;
  if (others >= maxRequestsPerNode) throw apiError('TooManyRequests', 'this node asks for too many images at once');
  requestsInFlight.set(node, others + 1);
  try {
    await work();
  } finally {
    requestsInFlight.set(node, requestsInFlight.get(node)! - 1);
    if (requestsInFlight.get(node) === 0) requestsInFlight.delete(node);
  }
}

export async function relayImage(
  api: ServingApi,
  client: ApiClient,
  exchange: Exchange,
  record: CallRecord,
): Promise<void> {
  const gone = new AbortController();
  exchange.onClose(() => gone.abort());
  try {
    const user = await api.authenticators.authenticate(credentialsOf(exchange), imageRelayPath);
    if (!user?.groups.includes('system:authenticated')) throw apiError('Unauthorized', 'Unauthorized');
    record.authenticated(user);

    const node = nodeNameOf(user);
    if (!node) throw apiError('Forbidden', 'only a kubelet may use this path');
    await withinLimit(node, () => answer({ api, client, signal: gone.signal }, node, exchange));
  } catch (error) {
    const code = isApiError(error) && error.code >= 400 && error.code < 600 ? error.code : 500;
    if (exchange.headersSent) exchange.abort();
    else exchange.respond(code, { 'Content-Type': 'text/plain' }, errorMessage(error).slice(0, 300));
  }
}
