// The holder of a stolen agent: the credentials in its data directory, and its place in the cluster.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { eventually, type Teardown } from '../../harness/test-node.ts';
import type { Credential } from '../../integration/trust/credentials.ts';
import type { Caller, Json } from './caller.ts';
import type { Cluster } from './cluster.ts';
import { demoImage } from './markers.ts';
import { MockKubelet } from './mock-kubelet.ts';
import type { CallerFactory } from './rig.ts';
import { grant } from './tenants.ts';

export interface Thief {
  /** One for each credential that was found. */
  readonly callers: readonly Caller[];
  /** The one with the node's own identity. */
  readonly node: Caller;
  readonly kubelet: MockKubelet;
  /** The status of the Node before the theft. */
  readonly status: Json;
  /** An honest user, who may reach nodes and the pods of the thief's namespace through the API. Its token is a marker. */
  readonly visitor: Caller;
}

/** The namespace and the name of the one pod that is bound to the stolen node. */
export const ownPod = { namespace: 'stolen', name: 'own', path: '/api/v1/namespaces/stolen/pods/own' };

/** Returns the text of each file by its path, but for images and other large files. */
export function readDataDirectory(dataDir: string): Map<string, string> {
  const files = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    .filter((file) => !file.startsWith('containerd/'))
    .map((file) => join(dataDir, file))
    .filter((path) => {
      const stats = statSync(path, { throwIfNoEntry: false });
      return stats?.isFile() && stats.size < 4 << 20;
    });
  const textOf = (bytes: Buffer): string =>
    (bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes).toString();
  return new Map(files.sort().map((path) => [relative(dataDir, path), textOf(readFileSync(path))]));
}

/** Returns each token, and each certificate whose key is there too, by the file that has it. A kubeconfig has them in base64. */
export function credentialsIn(files: ReadonlyMap<string, string>): Map<string, Credential> {
  const all = (pattern: RegExp): Map<string, string> => {
    const fileOf = new Map<string, string>();
    for (const [file, text] of files) {
      const embedded = (text.match(/LS0tLS1CRUdJTi[\w+/=]+/g) ?? []).map((encoded) => atob(encoded));
      for (const [found] of [text, ...embedded].join('\n').matchAll(pattern)) fileOf.set(found, file);
    }
    return fileOf;
  };
  const keys = [...all(/-----BEGIN [A-Z ]*PRIVATE KEY-----[\w\s+/=]+-----END [A-Z ]+-----/g).keys()];
  const credentials = new Map<string, Credential>();
  for (const [cert, file] of all(/-----BEGIN CERTIFICATE-----[\w\s+/=]+-----END CERTIFICATE-----/g)) {
    const key = keys.find((key) => new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)));
    if (key !== undefined) credentials.set(file, { pair: { cert, key } });
  }
  for (const [token, file] of all(/eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+|\b[a-z0-9]{6}\.[a-z0-9]{16}\b/g))
    credentials.set(`token in ${file}`, { token });
  return credentials;
}

async function createVisitor({ admin }: Cluster, callerFor: CallerFactory): Promise<Caller> {
  const subject = { kind: 'ServiceAccount', namespace: 'default', name: 'visitor' };
  const accounts = '/api/v1/namespaces/default/serviceaccounts';
  await admin.must('POST', accounts, { metadata: { name: subject.name } });
  const onNodes = { apiGroups: ['', 'metrics.k8s.io'], resources: ['nodes', 'nodes/proxy'], verbs: ['get', 'list'] };
  await grant(admin, subject, 'visit-nodes', [onNodes]);
  await grant(admin, subject, 'visit-pods', [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }], ownPod.namespace);
  const request = { spec: { expirationSeconds: 30 * 86_400 } };
  const { status } = await admin.must('POST', `${accounts}/${subject.name}/token`, request);
  return callerFor('a user of the stolen node', { token: status.token });
}

/** Call this when the stolen node has stopped. The thief keeps its Node Ready until the teardown. */
export async function createThief(
  t: Teardown,
  cluster: Cluster,
  files: ReadonlyMap<string, string>,
  callerFor: CallerFactory,
): Promise<Thief> {
  const { admin, stolen } = cluster;
  const callers = [...credentialsIn(files)].map(([file, credential]) => callerFor(`the agent's ${file}`, credential));
  const node = callers.find(({ credential: { pair } }) => pair && new X509Certificate(pair.cert).subjectAltName);
  if (node === undefined) throw new Error(`${stolen.dataDir} has no certificate of a kubelet`);
  const lease = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${stolen.name}`;
  const heartbeat = setInterval(() => {
    const renewTime = new Date().toISOString().replace('Z', '000Z');
    void node.send({ method: 'PATCH', path: lease, body: { spec: { renewTime } } });
  }, 10_000);
  t.teardown(async () => clearInterval(heartbeat));
  await admin.must('POST', '/api/v1/namespaces', { metadata: { name: ownPod.namespace } });
  const fields = { image: demoImage, nodeName: stolen.name, tolerations: [{ operator: 'Exists' }] };
  const own = pod(ownPod.name, fields, { namespace: ownPod.namespace });
  await eventually('a pod is bound', () => admin.must('POST', `/api/v1/namespaces/${ownPod.namespace}/pods`, own));
  return {
    callers,
    node,
    kubelet: await MockKubelet.start(t, stolen.namespace, node.credential.pair!),
    status: (await admin.get(`/api/v1/nodes/${stolen.name}`)).status,
    visitor: await createVisitor(cluster, callerFor),
  };
}
