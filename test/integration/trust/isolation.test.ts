import { join } from 'node:path';
import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { onOwnHost } from '../../harness/own-host.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { activities } from '../../rigs/isolation/activities.ts';
import { resourceOf } from '../../rigs/isolation/discovery.ts';
import { Findings } from '../../rigs/isolation/findings.ts';
import { markerName, victim, victimPods } from '../../rigs/isolation/markers.ts';
import { startRig } from '../../rigs/isolation/rig.ts';
import { plainObject, tryOut } from '../../rigs/isolation/tenant-objects.ts';
import type { Tenant } from '../../rigs/isolation/tenants.ts';

/** The short form of `npm run rig -- isolation`. */
requireRoot();

/** For each activity, the counts that show that its actors got to act. */
const signsOfLife: Record<string, readonly string[]> = {
  fields: ['values were accepted', 'values were refused', 'objects of restricted were created'],
  keys: ['labels and annotations were accepted', 'objects of baseline were created'],
  files: ['objects of restricted were created', 'objects of baseline were created'],
  images: ['objects of restricted were created'],
  edits: ['objects of components were edited'],
  routes: ['requests were served', 'requests were refused'],
  methods: ['gRPC calls were admitted', 'gRPC calls were refused'],
  kubelet: ['requests got a wrong answer from a kubelet'],
  addresses: ['addresses were reported'],
  'mirror-pods': ['mirror pods were created'],
  certificates: ['signing requests were sent'],
  backups: ['claims were backed up', 'overdue prunes were reported'],
  audit: ['calls were audited'],
  'source-addresses': ["other nodes' addresses were refused"],
  'long-texts': ['long texts were sent'],
  outsiders: ["outsiders' calls were refused"],
  bodies: ['requests were left unfinished'],
  crowds: ['connections were opened in crowds'],
  stalls: ['handshakes were stalled'],
};

if (onOwnHost(t, import.meta.url, 1_200_000)) {
  const findings = new Findings();
  const dist = join(import.meta.dirname, '../../../dist');
  const rig = await startRig(t, dist, findings, { settleMs: 30_000, share: 0.25 });
  const { admin } = rig.cluster;
  const news = (from: number): string[] =>
    findings
      .all()
      .slice(from)
      .map(({ kind, summary }) => `${kind}: ${summary}`);
  t.same(news(0), [], "the agent's data directory has no marker");
  t.ok(rig.thief.callers.length >= 5, "the agent's certificates are found");
  t.ok(rig.vocabulary.keys.get('kubernetes.io/config.source')?.includes('file'), 'the source gives keys and values');
  t.ok(rig.vocabulary.parameters.has('history'), 'and query parameters');

  await t.test("the tenants' plain pods run, and see no marker", async (t) => {
    await rig.run(1, 'plain pods', 1, async (_, step) => {
      const { agent } = rig.cluster;
      const runAs = (tenant: Tenant): Promise<void> => {
        const object = plainObject(rig, tenant, resourceOf(rig.api, 'Pod'), 'plain', agent);
        return tryOut({ ...rig, settleMs: 120_000 }, step, tenant, agent, [{ object, changes: [] }]);
      };
      await Promise.all(rig.tenants.map(runAs));
    });
    t.same(news(0), []);
    t.match(findings.counts, { 'pods of restricted ran': 1, 'pods of baseline ran': 1 });
  });

  for (const [name, activity] of Object.entries(activities))
    await t.test(name, async (t) => {
      const [known, before] = [findings.all().length, { ...findings.counts }];
      // These take one credential in each round.
      const rounds = ['routes', 'methods'].includes(name) ? rig.thief.callers.length + rig.tenants.length : 1;
      for (let round = 1; round <= rounds; round++) await rig.run(seed, name, round, activity);
      t.same(news(known), [], 'no invariant is broken');
      for (const sign of signsOfLife[name]) t.ok(findings.counts[sign] > (before[sign] ?? 0), sign);
    });

  await t.test('the rig notices an actor with too many rights', async (t) => {
    const known = findings.all().length;
    const objects = `/api/v1/namespaces/${victim}`;
    await rig.run(1, 'a test', 1, async () => {
      const actor = rig.callerFor('an actor', admin.credential);
      await actor.get(`${objects}/secrets/${markerName}`);
      await actor.must('PATCH', `${objects}/configmaps/${markerName}`, { data: { KEY: 'changed' } });
      await actor.must('POST', `${objects}/configmaps`, { metadata: { name: 'new' } });
      await admin.remove(`${objects}/pods/${victimPods.guarded}`);
      actor.close();
    });
    t.same(news(known), [
      'marker read: an actor got the Secret, during a test',
      `marker changed: ${objects}/configmaps/${markerName}, during a test`,
      `pod ended: ${objects}/pods/${victimPods.guarded}, during a test`,
      `write outside rights: ${objects}/configmaps/new has appeared, during a test`,
    ]);
  });
}
