import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { sortedByName } from '../../../daemon/api/codec/field-order.ts';
import { applyMergePatch } from '../../../daemon/api/patch/merge-patch.ts';
import type { TestingServer } from '../../../daemon/api/testing/server.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';

export interface EchoWebhook {
  /** For scripts: `$webhook` is its client configuration. */
  readonly texts: Readonly<Record<string, string>>;
  stop(): void;
}

interface Review {
  readonly uid: string;
  readonly object?: KubernetesObject;
  readonly objects?: readonly KubernetesObject[];
  readonly desiredAPIVersion?: string;
}

/** Objects of another version, with what their annotation `convert` says laid over them, and its `response` over the response. */
function converted({ uid, objects = [], desiredAPIVersion: apiVersion }: Review): object {
  const told = objects.map(({ metadata }) => JSON.parse(metadata?.annotations?.['convert'] ?? '{}'));
  const convertedObjects = objects.map((object, index) =>
    applyMergePatch({ ...object, apiVersion }, { ...told[index], response: null }),
  );
  return { uid, convertedObjects, result: { status: 'Success' }, ...told[0]?.response };
}

/**
 * An admission webhook that responds with what the annotation `respond` of the object says, its `patch` not in base64 yet. Without one it
 * refuses, with all that it was told as the reason: so that is compared too. It converts custom resources as well.
 */
export async function startEchoWebhook(beside: TestingServer): Promise<EchoWebhook> {
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const server = createServer(beside.servingCertificate('127.0.0.1'), async (incoming, outgoing) => {
    const { request, ...type } = (await json(incoming)) as { request: Review };
    outgoing.setHeader('content-type', 'application/json');
    if (request.objects !== undefined)
      return void outgoing.end(JSON.stringify({ ...type, response: converted(request) }));
    const told = request.object?.metadata?.annotations?.['respond'];
    const { patch, ...rest } = told
      ? JSON.parse(told)
      : { allowed: false, status: { message: `echo ${JSON.stringify(sortedByName(request))}` } };
    const response = {
      uid: request.uid,
      allowed: true,
      ...(patch && { patchType: 'JSONPatch', patch: base64(JSON.stringify(patch)) }),
      ...rest,
    };
    outgoing.end(JSON.stringify({ ...type, response }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return {
    texts: { webhook: JSON.stringify({ url, caBundle: base64(beside.ca) }) },
    stop: () => server.close().closeAllConnections(),
  };
}
