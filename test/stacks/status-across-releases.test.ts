// `balsactl status` of this build and of the previous release, each against the servers of both.
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { runCommand } from '../harness/commands.ts';
import { builtPrograms, createTestNodesOf, eventually, type Programs, requireRoot } from '../harness/test-node.ts';
import { previousRelease, programsOf } from './release.ts';

requireRoot();
t.setTimeout(1_800_000);

const released = programsOf(previousRelease);
const node = createTestNodesOf(t, released, 1)[0]!;

/** The fields below these are Kubernetes', and the differential tests compare them. */
const kubernetesFields = /\.(metadata|spec|status|template|events\[\])$/;

function fieldsOf(value: unknown, path = ''): string[] {
  if (value === null) return [];
  if (Array.isArray(value)) return [`${path || '.'} array`, ...value.flatMap((item) => fieldsOf(item, `${path}[]`))];
  if (typeof value !== 'object' || kubernetesFields.test(path)) return [`${path} ${typeof value}`];
  return Object.entries(value).flatMap(([key, item]) => fieldsOf(item, `${path}.${key}`));
}

const columnsOf = (text: string): string[] =>
  text
    .split('\n')
    .filter((line) => /^[A-Z]{2}([A-Z%/ -]|\(\S*\))*$/.test(line))
    .map((line) => `columns ${line.trim().split(/ {2,}/).join(' | ')}`);

/** Returns the earlier facts that no longer hold. New fields are no break, and neither are new columns at a table's end. */
const lostFacts = (earlier: readonly string[], found: readonly string[]): string[] =>
  earlier.filter((fact) => !found.some((other) => other === fact || other.startsWith(`${fact} | `)));

/** Returns what a script can rely on: the exit code, the JSON's fields, the tables' columns, and what is down. */
async function statusBy({ balsactl }: Programs) {
  const run = (...flags: string[]) =>
    runCommand(...node.namespace.enter([...balsactl, `--kubeconfig=${node.kubeconfig}`, 'status', ...flags]));
  const [json, text] = [await run('-o', 'json', '--no-causes'), await run('--no-causes')];
  const problems: { id: string; isWarning?: boolean }[] = JSON.parse(json.stdout).problems;
  return {
    code: json.code,
    facts: [`exit ${json.code}`, ...fieldsOf(JSON.parse(json.stdout)), `exit ${text.code}`, ...columnsOf(text.stdout)],
    down: problems.flatMap(({ id, isWarning }) => (isWarning ? [] : id)).sort(),
  };
}

const down = ['deployment/strict/refused', 'ingress/default/shop', 'pod/default/nowhere'];

const statusWith = (programs: Programs, ids: readonly string[]) =>
  eventually(
    `only this is down: ${ids}`,
    () => statusBy(programs).then((status) => status.down.join() === ids.join() && status),
    180_000,
    3000,
  );

await node.start(300_000);
const calm = await statusWith(released, []);

await t.test("a sound cluster of the previous release passes this build's status", async (t) => {
  t.equal(calm.code, 0);
  t.strictSame(lostFacts(calm.facts, (await statusWith(builtPrograms, [])).facts), []);
});

let troubled: typeof calm;

await t.test("this build's status finds the same problems on the previous release's server", async (t) => {
  await node.kubectl(['create', 'ingress', 'shop', '--rule=shop.test/*=absent:80']);
  await node.apply(pod('nowhere', { nodeSelector: { disk: 'absent' } }));
  await node.kubectl(['create', 'namespace', 'strict']);
  await node.kubectl(['label', 'namespace', 'strict', 'pod-security.kubernetes.io/enforce=restricted']);
  await node.kubectl(['create', 'deployment', 'refused', '-n', 'strict', '--image=balsa.local/demo:v1']);
  troubled = await statusWith(released, down);
  t.equal(troubled.code, 1);
  t.strictSame(lostFacts(troubled.facts, (await statusWith(builtPrograms, down)).facts), []);
});

await t.test("both find them on this build's server, and their end", async (t) => {
  await node.stop();
  node.programs = builtPrograms;
  await node.start(300_000);
  for (const programs of [released, builtPrograms])
    t.strictSame(lostFacts(troubled.facts, (await statusWith(programs, down)).facts), []);

  await node.kubectl(['delete', 'ingress/shop', 'pod/nowhere', 'namespace/strict']);
  for (const programs of [released, builtPrograms])
    t.strictSame(lostFacts(calm.facts, (await statusWith(programs, [])).facts), []);
});
