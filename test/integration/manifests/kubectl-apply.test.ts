// The manifests directory and the real `kubectl apply` get the same generated edits, each in a namespace of its own.
// The directory must take each edit that kubectl takes, with the same result.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import t from 'tap';
import { serveApi } from '../../../daemon/api/testing/serve-api.ts';
import { crds, untilCrd } from '../../../daemon/api/testing/set-up.ts';
import { equalJson } from '../../../daemon/apimachinery/json-value.ts';
import { customDefinition } from '../../../daemon/apimachinery/testing/custom-kind.ts';
import { ProgramError, runProgram } from '../../../daemon/lib/run-program.ts';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { manifestApplier } from '../../../daemon/manifests/testing/applier.ts';
import { historyOf, subjects } from './edits.ts';

const historiesOfSubject = seed === 1 ? 5 : 25;
const steps = 8;

t.setTimeout(600_000);
const { server, http } = await serveApi(t);
const { apply } = manifestApplier(t, server);
const directory = t.testdir();
for (const name of ['directory', 'kubectl']) await http.create('/api/v1/namespaces', { metadata: { name } });
await http.create(crds, customDefinition('Widget'));
await untilCrd(http, 'widgets.example.com');

/** Returns the names of the objects that kubectl has taken. */
async function kubectlApply(items: object[]): Promise<Set<string>> {
  const file = join(directory, 'all.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const env = { PATH: process.env['PATH'], HOME: directory, KUBECONFIG: server.kubeconfig };
  const { stdout } = await runProgram('kubectl', ['apply', '-f', file], { env, timeoutMs: 120_000 }).catch((error) => {
    if (error instanceof ProgramError && error.exitCode === 1) return error;
    throw error;
  });
  return new Set(stdout.match(/(?<=\/)\S+(?= (created|configured|unchanged))/g));
}

const allocated = new Set(['clusterIP', 'clusterIPs', 'nodePort', 'healthCheckNodePort']);

async function contentAt(path: string) {
  const { metadata, ...content } = JSON.parse((await http.get(path)).text, (key, value) => allocated.has(key) || value);
  const { 'kubectl.kubernetes.io/last-applied-configuration': _, ...annotations } = metadata.annotations ?? {};
  return { ...content, labels: metadata.labels ?? {}, annotations };
}

const histories = [];
for (const subject of subjects) {
  const { apiVersion, kind, resource } = subject;
  const drawn = await fc.sample(fc.noBias(historyOf(subject, steps)), { seed, numRuns: historiesOfSubject });
  for (const [index, edits] of drawn.entries()) {
    const name = `${kind.toLowerCase()}-${index}`;
    const root = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
    histories.push({
      name,
      edits,
      patchType: subject.patchType,
      pathIn: (namespace: string) => `${root}/namespaces/${namespace}/${resource}/${name}`,
      manifestIn(namespace: string, step: number) {
        const { manifest } = edits[step];
        return { apiVersion, kind, ...manifest, metadata: { ...manifest.metadata, name, namespace } };
      },
    });
  }
}

let running = histories;
let compared = 0;
for (let step = 0; step < steps; step++) {
  for (const { edits, patchType, pathIn } of running)
    for (const namespace of ['directory', 'kubectl'])
      if (edits[step].patch) await http.patch(pathIn(namespace), patchType, edits[step].patch);
  const taken = await kubectlApply(running.map(({ manifestIn }) => manifestIn('kubectl', step)));

  // A history goes on for as long as both objects are the same, also if both have refused an edit.
  const same = [];
  for (const history of running) {
    const refusal = await apply(history.manifestIn('directory', step)).catch((error) => error.message);
    const [ours, theirs] = [await contentAt(history.pathIn('directory')), await contentAt(history.pathIn('kubectl'))];
    const isSame = equalJson(ours, theirs);
    if (isSame) same.push(history);
    if (!taken.has(history.name)) continue;
    compared++;
    if (refusal === undefined && isSame) continue;
    const edits = JSON.stringify(history.edits.slice(0, step + 1));
    t.strictSame(refusal ?? ours, theirs, `${history.name}, step ${step}`, { edits });
  }
  running = same;
}
t.ok(compared > 0.7 * histories.length * steps, `kubectl has taken ${compared} of ${histories.length * steps} edits`);
