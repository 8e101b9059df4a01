// From nothing to a ready cluster: `balsa/testing` beside etcd with kube-apiserver, which is what envtest starts.
//
// The time runs from a new process until its nodes are Ready, as the median of five. The peer's etcd runs without
// fsync, and the peer has no controllers or nodes.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { withCleanUp } from './common/clean-up.ts';
import {
  apiUrl,
  ControlPlane,
  enterControlPlaneNetwork,
  kubernetesVersions,
  prepareApiserver,
} from './common/control-planes.ts';
import { figure, printHeader, printNote, printRow, ratio } from './common/markdown.ts';
import { sized } from './common/size.ts';

const rounds = sized(5, 1);
// Downloads come first: the private network has no way out.
const peer = kubernetesVersions();
enterControlPlaneNetwork(import.meta.url);

/** Milliseconds from before the import until all are ready, in a new process. */
async function timeBalsa(nodes: number, clusters = 1): Promise<number> {
  const script = `const began = performance.now();
    const { startCluster } = await import('${new URL('../../bin/testing.js', import.meta.url)}');
    const all = await Promise.all(Array.from({ length: ${clusters} }, () => startCluster({ nodes: ${nodes} })));
    console.log(performance.now() - began);
    await Promise.all(all.map((cluster) => cluster.stop()));`;
  return Number((await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script])).stdout);
}

/** Milliseconds from the start of etcd until `/readyz` says so. The certificates are made before. */
const timeKubernetes = (): Promise<number> =>
  withCleanUp(async (scope) => {
    const plane = ControlPlane.create(scope);
    // As envtest runs it.
    const { caFile, start } = prepareApiserver(plane, { etcd: ['--unsafe-no-fsync'] });
    const ca = readFileSync(caFile);
    const isReady = (): Promise<boolean> =>
      new Promise((resolve) =>
        get(`${apiUrl}/readyz`, { ca }, (response) => resolve(response.resume().statusCode === 200)).on('error', () =>
          resolve(false),
        ),
      );
    const began = performance.now();
    await start();
    while (!(await isReady())) {
      if (performance.now() - began > 60_000) throw new Error(`kube-apiserver is not ready\n${plane.logs()}`);
      await delay(25);
    }
    return performance.now() - began;
  });

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;

const times = { one: [] as number[], three: [] as number[], kubernetes: [] as number[] };
for (let round = 0; round < rounds; round++) {
  times.one.push(await timeBalsa(1));
  times.three.push(await timeBalsa(3));
  times.kubernetes.push(await timeKubernetes());
}
const theirs = median(times.kubernetes);
printNote(`Medians of ${rounds} starts; ${peer}, without scheduler, controllers or nodes.`);
printHeader(['until ready, ms', 'Balsa', 'etcd and kube-apiserver', 'ratio']);
for (const [title, ours] of [
  ['1 node', median(times.one)],
  ['3 nodes', median(times.three)],
] as const)
  printRow([title, figure(ours), figure(theirs), ratio(theirs, ours)]);
const [nodes, clusters] = [sized(100, 5), sized(8, 2)];
printRow([`${nodes} nodes`, figure(await timeBalsa(nodes)), '', '']);
printRow([`${clusters} clusters at once`, figure(await timeBalsa(1, clusters)), '', '']);
