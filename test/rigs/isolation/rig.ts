// Sets the rig up, and runs a step of an activity under the invariants.
import type { Teardown } from '../../harness/test-node.ts';
import type { Credential } from '../../integration/trust/credentials.ts';
import { Caller } from './caller.ts';
import { type Cluster, joinAndStop, startCutOffNodes } from './cluster.ts';
import { type Api, discover } from './discovery.ts';
import type { Findings } from './findings.ts';
import { Markers } from './markers.ts';
import { followMemory } from './memory.ts';
import { followLog } from './node-log.ts';
import { joinAndRemoveNode, type RemovedNode } from './removed-node.ts';
import { Step } from './step.ts';
import { createTenant, type Tenant } from './tenants.ts';
import { createThief, readDataDirectory, type Thief } from './thief.ts';
import { optionComplaint } from './values.ts';
import { readVocabulary, type Vocabulary } from './vocabulary.ts';

/** Returns a caller whose every answer is searched for markers. */
export type CallerFactory = (name: string, credential: Credential) => Caller;

export type Activity = (rig: Rig, step: Step) => Promise<void>;

export interface Rig {
  readonly cluster: Cluster;
  readonly api: Api;
  readonly vocabulary: Vocabulary;
  readonly markers: Markers;
  readonly findings: Findings;
  readonly tenants: readonly Tenant[];
  readonly thief: Thief;
  readonly removedNode: RemovedNode;
  /** How long a pod gets to run or to fail. */
  readonly settleMs: number;
  readonly callerFor: CallerFactory;
  /** Reports the markers in a text that an actor has got. */
  inspect(actor: string, source: string, text: string, request?: unknown): void;
  /** Runs one step, and then checks the invariants. Throws if a node has ended. */
  run(seed: number, name: string, round: number, activity: Activity): Promise<void>;
}

/** Call this on a host of its own. `dist` has the nodes' programs. A `share` below 1 shortens every step. */
export async function startRig(
  t: Teardown,
  dist: string,
  findings: Findings,
  { settleMs = 15_000, share = 1 } = {},
): Promise<Rig> {
  const cluster = await startCutOffNodes(t, dist);
  const nodes = [cluster.server, cluster.secondServer, cluster.agent];
  const api = await discover(cluster.admin);
  const markers = new Markers(cluster, api, findings);
  await markers.plant(t);
  let step: Step | undefined;

  const inspect: Rig['inspect'] = (actor, source, text, request) => {
    const evidence = { request, sent: step?.sent };
    for (const place of markers.placesIn(text)) {
      const kind = /^(guarded|open) page$/.test(place) && source.includes('/log') ? 'policy passed' : 'marker read';
      findings.add(kind, `${actor} got the ${place}, during ${findings.step.activity}`, { source, ...evidence });
    }
    const complaint = optionComplaint.exec(text);
    if (complaint === null) return;
    const context = text.slice(Math.max(0, complaint.index - 300), complaint.index + 100);
    findings.add('text became an option', `of ${actor}, during ${findings.step.activity}`, { context, ...evidence });
  };
  const callerFor: CallerFactory = (name, credential) =>
    new Caller(name, credential, cluster.server.namespace.address, (request, { text, headers }) =>
      inspect(name, `${request.method ?? 'GET'} ${request.path}`, text + Object.values(headers).join(), request),
    );

  const [tenants, removedNode] = await Promise.all([
    Promise.all((['restricted', 'baseline'] as const).map((level) => createTenant(cluster, api, callerFor, level))),
    joinAndRemoveNode(cluster),
    joinAndStop(cluster.server, cluster.stolen),
  ]);
  const files = readDataDirectory(cluster.stolen.dataDir);
  for (const [file, text] of files) inspect("the agent's data directory", file, text);
  const thief = await createThief(t, cluster, files, callerFor);
  t.teardown(async () => {
    for (const caller of [...thief.callers, thief.visitor, ...tenants.map(({ caller }) => caller)]) caller.close();
  });
  const logChecks = nodes.map((node) => followLog(node, findings));
  let hasEnded: string | undefined;
  for (const node of nodes) void node.ended.then(() => (hasEnded = node.tail()));

  const rig: Rig = {
    ...{ cluster, api, vocabulary: readVocabulary(dist), markers, findings, tenants, thief, settleMs },
    ...{ removedNode, callerFor, inspect },
    async run(seed, name, round, activity) {
      step = new Step(seed, name, round, share);
      const { sent } = step;
      findings.step = { activity: name, round };
      const checkMemory = followMemory(nodes, findings);
      await activity(rig, step).catch((error) => findings.add('step failed', `${name}: ${error.message}`, sent));
      checkMemory(sent);
      for (const { body } of cluster.notifications.splice(0)) {
        findings.count('notifications');
        inspect('the receiver of notifications', 'a message', body);
        // Only a tenant or the thief can have caused this.
        if (body.includes('"unseen/')) findings.add('node failed', `a rule of health failed, during ${name}`, body);
      }
      for (const check of logChecks) check(sent);
      if (hasEnded !== undefined) {
        findings.add('node failed', `balsad has ended, during ${name}`, { log: hasEnded, sent });
        throw new Error('a node has ended');
      }
      await markers.check(sent);
      await markers.checkNewObjects(sent);
    },
  };
  return rig;
}
