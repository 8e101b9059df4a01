// The quick form. The API judges each change in a dry run, and the readers that need no connection get the result.

import { viewOf } from '../../../ctl/console/object-view.ts';
import type { Health } from '../../../ctl/console/protocol.ts';
import { rowFacts } from '../../../ctl/console/rows.ts';
import { buildRows } from '../../../ctl/console/topology.ts';
import { describeObject } from '../../../ctl/objects/describe.ts';
import { problemsText } from '../../../ctl/status/problems.ts';
import { rowsOf } from '../../../ctl/volumes/volume-rows.ts';
import { standingOf } from '../../../ctl/why/checks/health-rules.ts';
import { conclude, ranked } from '../../../ctl/why/conclusion.ts';
import { nameOf } from '../../../ctl/why/explanation.ts';
import { unhealthyObjects } from '../../../ctl/why/index.ts';
import { checkObject, stateOf } from '../../../ctl/why/kinds.ts';
import { thoroughFacts } from '../../../ctl/why/testing/thorough-facts.ts';
import { explanationText } from '../../../ctl/why/text.ts';
import { walkFrom } from '../../../ctl/why/walk.ts';
import { type KubernetesObject, withItemTypes } from '../../../daemon/apimachinery/resource.ts';
import type { Node, PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { judgeCluster } from '../../../daemon/health/judge.ts';
import { formats } from '../../../daemon/health/notifications/formats.ts';
import { serverStatus } from '../../../daemon/health/server-status.ts';
import { listOf } from '../../../daemon/health/testing/objects.ts';
import type { RestCaller } from '../../../daemon/rpc/rest-caller.ts';
import { StatusResponse } from '../../../proto/generated/balsa/control/v1/control.ts';
import { startMemoryStore } from '../../../sdk/test-cluster/process/store.ts';
import { Random } from '../simulation/random.ts';
import { startCluster } from './cluster.ts';
import { customKinds, type Input, inputs, pluralOf } from './inputs.ts';
import { expect, expectHarmless, expectNotified, expectSound, faultOf, maxSummaryLength } from './properties.ts';
import { type Round, randomChanges } from './round.ts';
import { changed, describeChange } from './values.ts';
import { longAgo, Writers } from './writers.ts';

/** Of the processor, for one reader or write. A machine that is busy does not count against it. */
const maxMicroseconds = 3e6;

const keyOf = ({ kind, metadata }: KubernetesObject): string => `${kind}/${metadata?.name}`;
const objectPathOf = ({ path, identity }: Input): string =>
  identity ? `${path}/${identity.name}` : path.replace(/\/status$/, '');

const server = {
  ...{ store: startMemoryStore(), version: 'v1', components: () => [], isApiReady: () => true },
  plugins: () => ({ directory: '', items: [] }),
};
const caller = { identity: { name: 'a', groups: ['system:masters'] } } as unknown as RestCaller;

async function readStatus(objects: readonly KubernetesObject[]): Promise<void> {
  const answer = await serverStatus(server, caller, {}, listOf(objects));
  const bytes = StatusResponse.encode(answer.reply).finish();
  expect(bytes.length < 4 * maxSummaryLength, `the reply has ${bytes.length} bytes`);

  const reply = StatusResponse.decode(bytes);
  const facts = { now: Date.now(), reply, answers: new Map([[reply.store!.memberId, reply]]) };
  const verdict = judgeCluster(facts, JSON.parse(JSON.stringify(answer.judgement)));
  expectHarmless(problemsText(verdict.problems));
  expectSound(problemsText(verdict.problems), maxSummaryLength);
  await expectNotified(verdict, { json: formats.json });
}

async function readAll(objects: readonly KubernetesObject[], asked: readonly KubernetesObject[], log: string) {
  const held = Object.groupBy(objects, ({ kind = '' }) => pluralOf(kind));

  function why(start: KubernetesObject): void {
    const facts = thoroughFacts(held, {
      logTail: () => log.split('\n').slice(-5),
      skip: ({ what, reason }) => customKinds.test(what) || expectSound(`${what}: ${reason}`),
    });
    const causes = ranked(walkFrom(start, checkObject, facts));
    const found = { object: nameOf(start), state: stateOf(start, facts), causes, checked: [], notChecked: [] };
    const text = explanationText(conclude(found, standingOf(start, causes, facts), false), false);
    expectHarmless(text);
    expect(text.length < maxSummaryLength / 2, `the output has ${text.length} characters`);
    if (!customKinds.test(text)) expectSound(text);
  }

  function rows(): void {
    const shown = objects.filter(({ kind = '' }) => Object.hasOwn(rowFacts, kind));
    const all = [...buildRows(shown, new Map<string, Health>(), new Map()).values()];
    const isText = all.every(({ status, detail }) => typeof status === 'string' && typeof detail === 'string');
    expect(isText, 'the page gets something else for a text');
  }

  const readers: (readonly [string, () => unknown])[] = [
    ['status', () => readStatus(objects)],
    ['volume list', () => rowsOf(held['persistentvolumes'] as PersistentVolume[], held['nodes'] as Node[])],
    ["the console's rows", rows],
    ["the console's problems", () => expect(JSON.stringify(unhealthyObjects(held)).includes('ledger'), 'no witness')],
    ...asked.flatMap((one) => [
      [`why ${keyOf(one)}`, () => why(one)] as const,
      [`page of ${keyOf(one)}`, () => [viewOf(one, false), describeObject(one, [], Date.now())]] as const,
    ]),
  ];
  const faults: string[] = [];
  for (const [name, read] of readers)
    try {
      const before = process.cpuUsage();
      await read();
      expect(process.cpuUsage(before).user < maxMicroseconds, 'it takes seconds');
    } catch (error) {
      faults.push(faultOf(name, error));
    }
  return faults;
}

export interface Survey {
  /** Changes one input of each object. */
  run(seed: number, only?: RegExp): Promise<Round>;
  stop(): Promise<void>;
}

export async function startSurvey(): Promise<Survey> {
  const cluster = await startCluster(false);
  const writers = new Writers(cluster);
  await longAgo(async () => {
    await writers.prepare();
    for (const input of inputs) await writers.write(input, input.sample);
  });

  const stored = new Map<string, KubernetesObject>();
  for (const path of writers.collections)
    for (const object of withItemTypes<KubernetesObject>((await cluster.http.get(path)).body).items)
      stored.set(`${path}/${object.metadata?.name}`, object);
  const byObject = Map.groupBy(
    inputs.filter(({ verb }) => verb !== 'answer'),
    objectPathOf,
  );

  async function run(seed: number, only = /./): Promise<Round> {
    const random = new Random(seed);
    const objects = new Map(stored);
    const [asked, accepted, faults] = [[], [], []] as [KubernetesObject[], string[], string[]];
    let refused = 0;

    for (const [path, ofObject] of byObject) {
      const input = random.pick(ofObject);
      for (const change of only.test(input.name) ? randomChanges(seed)(input) : []) {
        const description = `${input.name}: ${describeChange(change)}`;
        const before = process.cpuUsage();
        const { code, body, text } = await writers.send(input, changed(input.sample, change), true);
        if (process.cpuUsage(before).user > maxMicroseconds) faults.push(`the API takes seconds for ${description}`);
        if (code >= 500) faults.push(`the API fails on ${description}: ${text.slice(0, 200)}`);
        if (code >= 300) {
          refused++;
          continue;
        }

        const { metadata: { name, uid, creationTimestamp } = {}, status } = stored.get(path) as Node;
        const metadata = { ...body.metadata, name, uid, creationTimestamp };
        objects.set(path, input.verb === 'create' ? { ...body, metadata, ...(status && { status }) } : body);
        asked.push(objects.get(path)!);
        accepted.push(description);
        break;
      }
    }

    const log = inputs.find(({ name }) => name === 'log')!;
    const [{ value = log.sample } = {}] = randomChanges(seed)(log);
    const read = await readAll([...objects.values()], asked, typeof value === 'string' ? value : '');
    return { accepted, refused, faults: [...faults, ...read] };
  }
  return { run, stop: cluster.stop };
}
