// The data that a release is given to store, and the checks that a later release still has it.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { eventually, type TestNode } from '../harness/test-node.ts';
import { deployAndFetch, greeting } from '../integration/installation/web-deployment.ts';

const stored = `
apiVersion: v1
kind: Secret
metadata: { name: password }
stringData: { password: sealed-by-the-release }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: boats.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { plural: boats, kind: Boat }
  versions:
    - { name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
`;

const database = (nodeName: string): string => `
apiVersion: v1
kind: Pod
metadata: { name: db }
spec:
  nodeSelector: { kubernetes.io/hostname: ${nodeName} }
  terminationGracePeriodSeconds: 1
  containers: [{ name: db, image: 'balsa.local/demo:v1', volumeMounts: [{ name: data, mountPath: /data }] }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
`;

export const formatOf = (node: TestNode): number =>
  JSON.parse(readFileSync(join(node.dataDir, 'format.json'), 'utf8')).format;
export const inDatabase = (server: TestNode, script: string) =>
  server.kubectl(['exec', 'db', '--', 'sh', '-c', script]);
export const containers = (server: TestNode) => server.kubectl(['get', 'pods', '-o', 'jsonpath={..containerID}']);

type StoredObject = { metadata: { uid: string }; spec?: { group?: string }; status?: unknown };

export async function objects(server: TestNode): Promise<unknown> {
  const kinds = 'secrets,configmaps,services,ingresses,deployments,replicasets,boats,pvc,pv,crds';
  const { items }: { items: StoredObject[] } = JSON.parse(await server.kubectl(['get', kinds, '-o', 'json']));
  const isAddedByUpgrade = ({ spec }: StoredObject) => spec?.group === 'helm.cattle.io';
  return items
    .filter((item) => !isAddedByUpgrade(item))
    .map(({ metadata, status: _, ...content }) => ({ uid: metadata.uid, ...content }));
}

export async function history(server: TestNode): Promise<unknown[]> {
  return JSON.parse(await server.balsactlOutput('history', 'secret/password', '--show-secrets', '-o', 'json')).changes;
}

export async function startDatabase(server: TestNode, host: TestNode): Promise<void> {
  await server.apply(database(host.name));
  await server.kubectl(['wait', '--for=condition=Ready', 'pod/db', '--timeout=90s']);
}

/** Gives the Deployment a new Service and Ingress, and waits until the DNS, the proxy and HAProxy of `host` serve them. */
export async function expose(server: TestNode, host: TestNode, name: string): Promise<void> {
  await server.kubectl(['expose', 'deployment/web', `--name=${name}`, '--port=80', '--target-port=8080']);
  await server.kubectl(['create', 'ingress', name, `--rule=${name}.test/*=${name}:80`]);
  const wget = `timeout 5 wget -qO- http://${name}.default.svc.cluster.local/`;
  await eventually(`the Service ${name}`, async () => greeting.test(await inDatabase(server, wget)));
  const curl = ['curl', '-sSf', '-m', '5', '--noproxy', '*', '-H', `Host: ${name}.test`, host.namespace.address];
  await eventually(`the Ingress ${name}`, async () => greeting.test(await server.namespace.exec(curl)));
}

/** Stores objects, a history and, on `host`, a volume. */
export async function populate(server: TestNode, host: TestNode): Promise<void> {
  await server.apply(stored);
  await server.kubectl(['patch', 'secret/password', '-p', '{"stringData":{"password":"changed-by-the-release"}}']);
  await Promise.all([deployAndFetch(server), startDatabase(server, host)]);
  const boat = '{"apiVersion":"example.com/v1","kind":"Boat","metadata":{"name":"raft"},"logs":9007199254740993}';
  await eventually('the CRD is served', () => server.apply(boat));
  await inDatabase(server, 'echo precious > /data/file');
  await expose(server, host, 'before');
}

/** Returns what an upgrade must keep. */
export async function contentsOf(server: TestNode) {
  return {
    objects: await objects(server),
    containers: await containers(server),
    history: await history(server),
  };
}

export type Contents = Awaited<ReturnType<typeof contentsOf>>;

export async function checkContents(t: Test, server: TestNode, before: Partial<Contents>): Promise<void> {
  t.strictSame(await objects(server), before.objects);
  t.match(await server.kubectl(['get', 'boat/raft', '-o', 'json']), '"logs": 9007199254740993');
  if (before.history !== undefined) {
    t.equal(before.history.length, 2);
    t.strictSame(await history(server), before.history);
  }
}

export async function checkVolume(t: Test, server: TestNode): Promise<void> {
  t.equal(await inDatabase(server, 'cat /data/file'), 'precious\n', 'a new pod finds the volume');
  const generation = 'jsonpath={.items[0].metadata.annotations.balsa\\.io/directory-generation}';
  t.equal(await server.kubectl(['get', 'pv', '-o', generation]), '1', 'the volume has its identity');
}
