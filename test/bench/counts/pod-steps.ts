// What each of three servers does with one pod in its life: `npm run bench -- counts --only steps`.
// The pod's agent uses a follower. The pod is created, bound, given five statuses, marked for
// deletion and removed, so its spec has two versions and its status seven. Each cell says how often
// the spec / the status passes through a step.
//
//   step                        leader  the agent's follower  other follower  the least, in all
//   parsed                       0 / 5                 2 / 2           2 / 7              1 / 6
//   decoded by its schema        0 / 5                 2 / 7           2 / 7              0 / 5
//   copied                       2 / 1                 0 / 5           0 / 0              0 / 0
//   validated                    1 / 0                 0 / 5           0 / 0              1 / 5
//   diffed for managed fields    1 / 0                 0 / 5           0 / 0              1 / 5
//   encoded                      3 / 2                 0 / 5           0 / 0              2 / 7
//   written, as a whole              3                     7               0                  9
//
// The last column is what cannot be avoided. The controllers read the agent's five statuses, and
// the agent's first patch needs the bound pod. The result of each patch is decoded. Versions can
// share what has not changed. What a client has written is validated and diffed, and each version
// is encoded once. The tenth write sets the grace period to 0 before the removal, as upstream does.
// Beyond that, every server needs a few fields of each version, for selectors and for the
// authorization of nodes.
//
// The figures are means of two pods, in a copy of the bundle whose functions report their
// arguments. A part is recognized by a field that the server sets, so the bodies of requests are
// not counted, nor are shallow copies. A version is parsed again if the garbage collector has taken
// its decoded form.
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { every } from '../../../daemon/lib/periodic.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import type { Programs } from '../../harness/test-node.ts';
import type { Scope } from '../common/clean-up.ts';
import { printHeader, printRow } from '../common/markdown.ts';
import { Testbed } from '../common/testbed.ts';
import { type Counts, divide, minus } from './counts.ts';
import { hookedFunctions } from './pod-hooks.mjs';
import { preparePodLife } from './pod-life.ts';
import { type Server, startServer } from './server.ts';

const steps = ['parsed', 'decoded', 'copied', 'validated', 'diffed', 'encoded'];
const lives = 2;

/** Returns programs with a copy of balsad's bundle, in which `hookedFunctions` report their arguments. */
function withHooks(scope: Scope, programs: Programs): Programs {
  const bundle = programs.balsad.at(-1)!;
  const directory = temporaryDirectory(scope);
  for (const name of readdirSync(dirname(bundle))) symlinkSync(join(dirname(bundle), name), join(directory, name));
  let code = readFileSync(bundle, 'latin1');
  for (const name of Object.keys(hookedFunctions)) {
    // esbuild numbers the names that several modules have.
    const head = new RegExp(`function\\s+${name}\\d*\\([^)]*\\)\\s*\\{`, 'g');
    if (!head.test(code)) throw new Error(`${bundle} has no function ${name}: update pod-hooks.mjs`);
    code = code.replace(head, `$&onHookedCall("${name}",arguments);`);
  }
  writeFileSync(join(directory, 'hooked.mjs'), code, 'latin1');
  return { ...programs, balsad: programs.balsad.with(-1, join(directory, 'hooked.mjs')) };
}

async function leaderOf(servers: readonly Server[]): Promise<Server> {
  const path = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';
  const { spec } = JSON.parse(await servers[0]!.admin.send('GET', path));
  return servers.find(({ host }) => spec.holderIdentity.startsWith(host.name))!;
}

export async function printPodSteps(scope: Scope, title: string, programs: Programs): Promise<void> {
  const testbed = new Testbed(scope, withHooks(scope, programs));
  const start = (name: string, ...flags: string[]): Promise<Server> =>
    startServer(scope, testbed.host(name), ['--role=server', ...flags], {
      periodic: 'running',
      profile: '',
      hooks: 'pod',
    });
  const first = await start('server1');
  const servers = [first];
  const joinFlags = [`--join=${first.host.namespace.address}`, `--token=${await first.host.createToken('server')}`];
  for (const name of ['server2', 'server3']) servers.push(await start(name, ...joinFlags));
  const leader = await leaderOf(servers);
  const [serving, other] = servers.filter((server) => server !== leader) as [Server, Server];
  const { live, renewLease } = await preparePodLife(serving);
  scope.teardown(every(5000, {}, renewLease).stop);
  const read = async (server: Server): Promise<Counts> => ({ ...(await server.probes()), ...(await server.metrics()) });
  const readAll = (): Promise<Counts[]> => Promise.all([leader, serving, other].map(read));
  const before = await readAll();
  for (let life = 0; life < lives; life++) await live();
  const totals = await readAll();
  if ((await leaderOf(servers)) !== leader) throw new Error('the leader has changed: run the benchmark again');
  const costs = totals.map((total, at) => divide(minus(total, before[at]!), lives));
  printHeader([`${title}: a pod's spec / status`, 'leader', "the agent's follower", 'other follower']);
  for (const step of steps)
    printRow([step, ...costs.map((cost) => `${cost[`${step} spec`] ?? 0} / ${cost[`${step} status`] ?? 0}`)]);
  printRow(['written', ...costs.map((cost) => `${cost['podWrites']}`)]);
}
