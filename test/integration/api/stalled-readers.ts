// A program: asks the test node of a kubeconfig for its pods and its OpenAPI document, many times and in every form, and reads none of
// the answers. It ends when one more list, which it does read, has arrived whole.

import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';

const { server, ca, cert, key } = readKubeconfig(process.argv[2]!);

function ask(path: string, accept = 'application/json'): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    get(server + path, { ca, cert, key, agent: false, headers: { accept } }, resolve).on('error', reject);
  });
}

const forms: readonly [path: string, accept?: string][] = [
  ['/api/v1/pods'],
  ['/api/v1/pods?pretty=true'],
  ['/api/v1/pods', 'application/vnd.kubernetes.protobuf'],
  ['/api/v1/pods?includeObject=Object', 'application/json;as=Table;v=v1;g=meta.k8s.io'],
  ['/api/v1/pods?watch=true'],
  ['/openapi/v2'],
];
const stalled = await Promise.all(forms.flatMap((form) => Array.from({ length: 20 }, () => ask(...form))));
for (const response of stalled) {
  if (response.statusCode !== 200 && response.statusCode !== 429) throw new Error(`status ${response.statusCode}`);
  // The server disconnects some of them.
  response.on('error', () => response.destroy());
}
let list = await ask('/api/v1/pods');
while (list.statusCode === 429) list = await ask('/api/v1/pods');
if (JSON.parse(Buffer.concat(await list.toArray()).toString()).kind !== 'PodList') throw new Error('no list');
process.exit(0);
