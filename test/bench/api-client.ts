// The API as a user's program sees it: client-go with a service account token, against a whole control plane of Balsa and of Kubernetes.
//
// The client has no rate limit. Its decoding limits the rate of lists, and in Balsa's gets it takes about as much CPU
// time as the server.

import { setTimeout as delay } from 'node:timers/promises';
import { buildGoClient, type ClientResult } from './api-client/go-client.ts';
import { type Scope, withCleanUp } from './common/clean-up.ts';
import {
  apiUrl,
  ControlPlane,
  enterControlPlaneNetwork,
  kubernetesVersions,
  startBalsa,
  startKubernetes,
} from './common/control-planes.ts';
import { figure, printHeader, printNote, printRow, ratio } from './common/markdown.ts';
import { sized } from './common/size.ts';
import { totalCpuSeconds } from './common/usage.ts';

// Downloads come first: the private network has no way out.
const client = buildGoClient();
const peer = kubernetesVersions();
enterControlPlaneNetwork(import.meta.url);

const namespace = 'bench';
const objects = sized(1000, 20);
const workers = 32;
/** With more, one list would take much of the measured time, and the slower side's rate would be a matter of chance. */
const listWorkers = 4;
const warmUpMs = sized(2000, 100);
const durationMs = sized(3000, 500);
/** For the controllers to finish starting. */
const settleMs = sized(8000, 0);
const encodings = { protobuf: 'application/vnd.kubernetes.protobuf', JSON: 'application/json' } as const;

interface Row extends ClientResult {
  /** For each request, warm-up included. */
  readonly serverCpuMs: number;
}

interface Measured {
  /** By the row's title. */
  readonly requests: ReadonlyMap<string, Row>;
  readonly idleMiB: number;
  readonly loadedMiB: number;
}

/** Creates a service account that may use the ConfigMaps of one namespace, and returns the client's flags for it. */
async function createAccount(plane: ControlPlane): Promise<Record<string, string>> {
  await plane.waitFor('get --raw /readyz');
  await plane.kubectl(`create namespace ${namespace}`);
  // Controllers create these two, which shows that they are running.
  await plane.waitFor(`-n ${namespace} get serviceaccount/default configmap/kube-root-ca.crt`);
  await plane.kubectl(`-n ${namespace} create role client --verb=get,list,create,patch --resource=configmaps`);
  await plane.kubectl(`-n ${namespace} create rolebinding client --role=client --serviceaccount=${namespace}:default`);
  await plane.waitFor(`-n ${namespace} auth can-i create configmaps --as=system:serviceaccount:${namespace}:default`);
  const ca = await plane.kubectl('config view --raw --flatten -o jsonpath={..certificate-authority-data}');
  return {
    server: apiUrl,
    namespace,
    'ca-file': plane.file('client-ca.crt', Buffer.from(ca, 'base64')),
    'token-file': plane.file('client-token', await plane.kubectl(`-n ${namespace} create token default`)),
  };
}

async function measure(scope: Scope, start: (plane: ControlPlane) => Promise<void>): Promise<Measured> {
  const plane = ControlPlane.create(scope);
  try {
    await start(plane);
    const flags = { ...(await createAccount(plane)), objects, workers };
    await delay(settleMs);
    const idleMiB = plane.residentMebibytes();
    await client.run({ ...flags, verb: 'fill' });

    const requests = new Map<string, Row>();
    const times = { 'warm-up': `${warmUpMs}ms`, duration: `${durationMs}ms` };
    const run = async (verb: string): Promise<void> => {
      const load = { ...flags, ...times, verb, workers: verb === 'list' ? listWorkers : workers };
      for (const [name, type] of Object.entries(encodings)) {
        const pids = plane.pids();
        const before = totalCpuSeconds(pids);
        const result = await client.run({ ...load, 'content-type': type });
        const serverCpuMs = (1000 * (totalCpuSeconds(pids) - before)) / result.sent;
        requests.set(`${verb}, ${name}`, { ...result, serverCpuMs });
      }
    };
    for (const verb of ['get', 'list', 'patch']) await run(verb);
    // Up to here both sides hold the same objects; the faster one creates more.
    const loadedMiB = plane.residentMebibytes();
    await run('create');
    return { requests, idleMiB, loadedMiB };
  } catch (error) {
    console.error(plane.logs());
    throw error;
  }
}

const balsa = await withCleanUp((scope) => measure(scope, startBalsa));
const kubernetes = await withCleanUp((scope) => measure(scope, startKubernetes));

printNote(
  `${peer}; client-go ${client.version}; ${workers} requests in flight, or ${listWorkers} lists of ${figure(objects)} ConfigMaps; objects of 1 KiB.`,
);
printHeader(['request', 'Balsa, per second', 'Kubernetes, per second', 'ratio', 'Balsa, p99 ms', 'Kubernetes, p99 ms']);
for (const [title, ours] of balsa.requests) {
  const theirs = kubernetes.requests.get(title)!;
  const rates = [figure(ours.perSecond), figure(theirs.perSecond), ratio(ours.perSecond, theirs.perSecond)];
  printRow([title, ...rates, figure(ours.p99Ms), figure(theirs.p99Ms)]);
}
printHeader(['CPU µs for each request', 'Balsa', 'Kubernetes', 'ratio', "Balsa's client", "Kubernetes' client"]);
for (const [title, ours] of balsa.requests) {
  const theirs = kubernetes.requests.get(title)!;
  const servers = [ours, theirs].map(({ serverCpuMs }) => figure(1000 * serverCpuMs));
  const clients = [ours, theirs].map(({ cpuMs, sent }) => figure((1000 * cpuMs) / sent));
  printRow([title, ...servers, ratio(theirs.serverCpuMs, ours.serverCpuMs), ...clients]);
}
printHeader(['resident memory of the control plane', 'Balsa, MiB', 'Kubernetes, MiB']);
printRow(['idle', figure(balsa.idleMiB), figure(kubernetes.idleMiB)]);
printRow(['after the gets, lists and patches', figure(balsa.loadedMiB), figure(kubernetes.loadedMiB)]);
