import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { on } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t, { type Test } from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { rankServers } from '../../../daemon/membership/join/server-ranking.ts';
import { readPair, writePair } from '../../../daemon/pki/pki.ts';
import { issue } from '../../../daemon/transport/tls/certificate.ts';
import { deployment } from '../../harness/manifests.ts';
import { createTestNodes, eventually, kubectls, onEtcd, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';
import { shownAt } from './shown-certificate.ts';
import type { Credentials, Report, Target } from './steady-clients.ts';

/** From one server to three, and on without the one that led. */
requireRoot();
t.setTimeout(600_000);
t.jobs = 1;

/** So short that every certificate is replaced, and the first ones expire, while these tests run. */
const lifetime = '--certificate-lifetime=60s';
const [first, second, third, agent] = createTestNodes(t, 4, lifetime) as [TestNode, TestNode, TestNode, TestNode];
const nodes = [first, second, third];

interface Member {
  readonly name: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
}

async function members(asked: TestNode): Promise<readonly Member[]> {
  const { stdout, stderr } = await asked.balsactl('status', '-o', 'json');
  if (stdout === '') throw new Error(stderr);
  return (JSON.parse(stdout) as { members: Member[] }).members;
}

const apiOf = (node: TestNode): string => `https://${node.namespace.address}:6443`;

/** All pods on one node: that a node is dead shows only after 40 s, and until then pods would be placed on it too. */
const deploymentOn = (name: string, node: TestNode) =>
  deployment(name, { nodeSelector: { 'kubernetes.io/hostname': node.name } }, { replicas: 2 });

const secrets = t.testdir({ agent: randomBytes(32).toString('hex'), server: randomBytes(32).toString('hex') });
const tokenFile = `--token-file=${join(secrets, 'agent')}`;
const serverTokenFile = `--server-token-file=${join(secrets, 'server')}`;

await t.test('three servers that start together form a cluster', async (t) => {
  const joining = [`--join=${first.namespace.address}`, serverTokenFile, '--role=server,agent'];
  await Promise.all([
    second.start(90_000, joining),
    third.start(90_000, joining),
    first
      .start(90_000, [tokenFile, serverTokenFile])
      .then(() => first.kubectl(['create', 'configmap', 'early', '--from-literal=written=before'])),
  ]);
  for (const node of [second, third]) {
    for (const file of ['ca.key', 'etcd/ca.key', 'sa.key'])
      t.equal(statSync(join(node.dataDir, 'pki', file)).mode & 0o777, 0o600, file);
  }
  const all = await members(third);
  t.same(all.map((member) => member.name).sort(), nodes.map((node) => node.name).sort());
  t.notOk(all.some((member) => member.isLearner));
});

await t.test('every server answers, and what one writes the others read', async (t) => {
  for (const node of nodes) {
    t.equal(await node.kubectl(['get', 'configmap', 'early', '-o', 'jsonpath={.data.written}']), 'before');
    await node.kubectl(['create', 'configmap', `from-${node.name}`]);
    const listed = await node.kubectl(['get', 'nodes']);
    for (const other of nodes) t.match(listed, new RegExp(`^${other.name} +Ready `, 'm'));
  }
  for (const node of nodes)
    for (const other of nodes)
      await eventually(
        `${node.name} reads`,
        async () => (await node.tryKubectl(['get', 'configmap', `from-${other.name}`])).code === 0,
      );
});

await t.test('an agent joins at any of them', async (t) => {
  await agent.start(90_000, [`--join=${second.namespace.address}`, tokenFile]);
  t.match(await first.kubectl(['get', 'nodes']), new RegExp(`^${agent.name} +Ready `, 'm'));
});

await t.test('the lead is handed over', async (t) => {
  await first.balsactlOutput('silence', `node/${second.name}`, '--for=1h', '--level=down');
  const moved = await first.balsactl('leader', 'transfer', second.name);
  t.equal(moved.code, 0, moved.stderr);
  await eventuallyMatches(
    t,
    async () => (await third.balsactl(...(onEtcd ? ['status'] : ['member', 'list']))).stdout,
    new RegExp(`^${second.name} +(\\w+ +)?leader`, 'm'),
  );
  await third.apply(deploymentOn('handed-over', third));
  await third.kubectl(['rollout', 'status', 'deployment/handed-over', '--timeout=60s']);
});

await t.test('a server is demoted, answers on, and votes again', async (t) => {
  const isLearner = async () => (await members(first)).find(({ name }) => name === third.name)?.isLearner;
  const demoted = await first.balsactl('member', 'demote', third.name);
  if (onEtcd) return void t.match(demoted, { code: 1, stderr: /etcdctl member/ });
  t.equal(demoted.code, 0, demoted.stderr);
  t.equal(await isLearner(), true);
  await third.kubectl(['create', 'configmap', 'by-a-learner']);
  await eventually('it has caught up', async () => (await first.balsactl('member', 'promote', third.name)).code === 0);
  t.equal(await isLearner(), false);
});

/** As a user of the agent has it: at an address of its own, which reaches any server. */
const kubectlOnAgent = (...args: string[]): Promise<string> =>
  agent.namespace.exec([
    kubectls[0]?.program ?? 'kubectl',
    `--kubeconfig=${join(agent.dataDir, 'node.kubeconfig')}`,
    ...args,
  ]);

/** A client certificate from one of the first server's CAs, below `pki`. */
async function credentials(name: string, directory: string): Promise<Credentials> {
  const ca = join(first.dataDir, directory, 'ca.crt');
  const issuer = readPair(join(first.dataDir, directory), 'ca')!;
  const request = { commonName: name, organizations: ['system:masters'], usages: ['client'] as const, days: 1 };
  writePair(first.directory, name, await issue(issuer, request, new Date()));
  return { ca, cert: join(first.directory, `${name}.crt`), key: join(first.directory, `${name}.key`) };
}

/** Resolves when steady-clients.ts is calling these servers, with a function that stops it. */
async function startSteadyClients(t: Test, servers: readonly TestNode[]): Promise<() => Promise<Report>> {
  const api = await credentials('steady-api', 'pki');
  const store = onEtcd ? undefined : await credentials('steady-store', 'pki/etcd');
  const targets: Target[] = servers.map(({ namespace: { address } }) => ({ address, api, store }));
  const program = fileURLToPath(new URL('steady-clients.ts', import.meta.url));
  const command = first.namespace.enter([process.execPath, ...typeScriptFlags, program, JSON.stringify(targets)]);
  const child = spawn(...command, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
  t.teardown(() => void child.kill());
  const messages = on(child, 'message', { close: ['close'] });
  const next = async () => {
    const { done, value } = await messages.next();
    if (done) throw new Error('the clients have ended');
    return value[0];
  };
  await next();
  return () => {
    if (child.connected) child.send('stop');
    return next();
  };
}

/** It is also the server that the agent was talking to. */
await t.test('after kill -9 of the leader writes go on and controllers run elsewhere', async (t) => {
  await kubectlOnAgent('get', 'node', agent.name);
  const stopClients = await startSteadyClients(t, [first, third]);
  await second.kill();
  const { failures, created, puts } = await stopClients();
  t.same(failures, [], 'no write, read or lease renewal at another server fails');
  for (const { acknowledged, applied } of puts) t.equal(applied, acknowledged, 'each put is applied once');
  t.equal(
    (await third.kubectl(['get', 'configmaps', '-l', 'steady', '-o', 'name'])).match(/steady-/g)?.length,
    created,
  );
  await eventually('kubectl on the agent goes on', () => kubectlOnAgent('get', 'node', agent.name));
  await eventually('a new leader', async () =>
    (await members(first)).some((m) => m.isLeader && m.name !== second.name),
  );
  await eventually('the Lease names it', async () => {
    const path = 'jsonpath={.spec.holderIdentity}';
    const lease = ['get', 'lease', '-n', 'kube-system', 'kube-controller-manager', '-o', path];
    const leader = (await members(first)).find((member) => member.isLeader);
    return (await first.kubectl(lease)).startsWith(`${leader?.name}_`);
  });
  await first.apply(deploymentOn('after', agent));
  await eventually('pods of the new deployment', async () =>
    /after +2\/2 /.test(await third.kubectl(['get', 'deployment', 'after'])),
  );
});

await t.test('the dead server is no endpoint of the API any more', async () => {
  const path = 'jsonpath={.endpoints[*].addresses[*]}';
  await eventually('two endpoints', async () => {
    const listed = await third.kubectl(['get', 'endpointslice', 'kubernetes', '-o', path]);
    return listed === [first, third].map((node) => node.namespace.address).join(' ');
  });
});

await t.test('a silence from before both changes of the leader covers the dead server', async (t) => {
  const id = `node/${second.name}`;
  const { problems, silenced } = JSON.parse((await third.balsactl('status', '-o', 'json')).stdout);
  const isListed = (list: { id: string }[]): boolean => list.some((problem) => problem.id === id);
  t.strictSame([isListed(silenced), isListed(problems)], [true, false]);
  await third.balsactlOutput('silence', id, '--end');
});

await t.test('the server that was killed comes back, without a token', async () => {
  await second.start();
  await eventually('it has caught up', async () =>
    /after +2\/2 /.test(await second.kubectl(['get', 'deployment', 'after'])),
  );
});

/** Of the deployment that was made for the agent. */
const podOnAgent = (): Promise<string> =>
  first.kubectl(['get', 'pods', '-l', 'app=after', '-o', 'jsonpath={.items[0].metadata.name}']);

/** The follower that the agent prefers. */
async function preferredServer(asked: TestNode = first): Promise<TestNode> {
  const leader = (await members(asked)).find(({ isLeader }) => isLeader)?.name;
  const followers = nodes.filter(({ name }) => name !== leader).map((node) => ({ server: apiOf(node) }));
  const [best] = rankServers(agent.name, followers);
  return nodes.find((node) => apiOf(node) === best)!;
}

/** Adds up a server's series of requests over the network, which here only the agent makes for these resources. */
async function requestsAt(server: TestNode, metric: string, verb: string): Promise<number> {
  const series = (await server.kubectl(['get', '--raw', '/metrics']))
    .split('\n')
    .filter((line) => line.startsWith(`${metric}{`) && line.includes(`verb="${verb}"`))
    .filter((line) => /resource="(services|networkpolicies|ingressclasses)"/.test(line));
  return series.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

async function movesToReturnedFollower(t): Promise<void> {
  const returned = await preferredServer();
  await returned.stop();
  await returned.start();
  // A server that is asked for its status lists IngressClasses itself.
  const other = nodes.find((node) => node !== returned)!;
  await eventually('all its watches are there', async () => {
    const wanted = await preferredServer(other);
    const open = await Promise.all(nodes.map((node) => requestsAt(node, 'apiserver_longrunning_requests', 'WATCH')));
    return nodes.every((node, index) => open[index] === (node === wanted ? 3 : 0));
  });
  t.equal(await requestsAt(returned, 'apiserver_request_total', 'LIST'), 0, 'they resume without a list');
}

await t.test('after the first certificates have expired all goes on, with new ones', async (t) => {
  const ports = {
    api: [first, 6443],
    kubelet: [agent, 10250],
    control: [second, 6440],
    join: [third, 6443, 'join.balsa.invalid'],
    ...(onEtcd ? {} : { peer: [third, 2380] }),
  } as const;
  const shown = await Promise.all(Object.values(ports).map((target) => shownAt(...target)));
  const expired = Math.max(...shown.map(({ validTo }) => Date.parse(validTo)));
  await t.test(
    'meanwhile the agent moves to the follower that it prefers, when that comes back',
    movesToReturnedFollower,
  );
  await eventually('their end', async () => Date.now() > expired, 120_000);
  for (const [name, target] of Object.entries(ports))
    await eventually(
      `${name} shows a good one`,
      async () => Date.parse((await shownAt(...target)).validTo) > Date.now(),
    );
  await eventually('the agent writes to the API', async () => {
    const path = 'jsonpath={.spec.renewTime}';
    const renewed = await first.kubectl(['get', 'lease', '-n', 'kube-node-lease', agent.name, '-o', path]);
    return Date.parse(renewed) > expired;
  });
  const pod = await podOnAgent();
  t.equal(await first.kubectl(['exec', pod, '--', 'hostname']), `${pod}\n`);
});

await t.test('the authorities are replaced while everything runs', async (t) => {
  const ca = () => readFileSync(join(agent.dataDir, 'pki/ca.crt'), 'utf8');
  const before = ca();
  const rotated = await first.balsactl('ca', 'rotate');
  t.equal(rotated.code, 0, rotated.stderr);
  t.match(rotated.stdout, /the old CAs are removed/);
  t.notMatch(ca(), before.trim());
  t.equal(ca().match(/BEGIN/g)?.length, 1);
  const pod = await podOnAgent();
  await eventually('exec on the agent', async () =>
    (await first.kubectl(['exec', pod, '--', 'hostname'])).includes(pod),
  );
  const path = 'jsonpath={.data.ca\\.crt}';
  await eventually('what pods are told to believe is the new authority alone', async () => {
    return (await third.kubectl(['get', 'configmap', 'kube-root-ca.crt', '-o', path])) === ca();
  });
});

await t.test('while one server is down, none that is up may go', async (t) => {
  await third.kill();
  const refused = await first.balsactl('member', 'remove', second.name);
  t.equal(refused.code, 1);
  t.match(refused.stderr, onEtcd ? /etcdctl member/ : /unhealthy cluster/);
  if (onEtcd) return;

  await first.apply(deploymentOn('held', second));
  await eventually('its pods run', async () => /held +2\/2 /.test(await first.kubectl(['get', 'deployment', 'held'])));
  const obstacle = new RegExp(`lose its quorum without ${second.name}.*balsactl node remove ${third.name}`);
  const [dryRun, drain, removal] = await Promise.all([
    first.balsactl('node', 'drain', second.name, '--dry-run', '-o', 'json'),
    first.balsactl('node', 'drain', second.name, '--timeout=0'),
    first.balsactl('node', 'remove', second.name, '--timeout=0'),
  ]);
  t.match(JSON.parse(dryRun.stdout).obstacles, [{ reason: 'Quorum', message: obstacle }]);
  t.match(drain, { code: 1, stderr: obstacle });
  t.match(removal, { code: 1, stdout: obstacle, stderr: /was not removed/ });
  t.notMatch(await first.kubectl(['get', 'node', second.name]), 'SchedulingDisabled');

  const pod = await first.kubectl(['get', 'pods', '-l', 'app=held', '-o', 'jsonpath={.items[0].metadata.name}']);
  const file = join(first.directory, 'eviction.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } }));
  const evict = (query = '') =>
    first.tryKubectl(['create', '--raw', `/api/v1/namespaces/default/pods/${pod}/eviction${query}`, '-f', file]);
  t.match(await evict('?dryRun=All'), { code: 0 }, 'without a cordon, a pod may be evicted');
  await first.kubectl(['cordon', second.name]);
  t.match((await evict()).stderr, new RegExp(`TooManyRequests.*${obstacle.source}`));
  t.match(await first.balsactl('node', 'drain', second.name, '--force'), { code: 0, stderr: /the drain goes on/ });
  await first.kubectl(['delete', 'deployment', 'held']);
  await first.kubectl(['uncordon', second.name]);
});

/** Whether a port of the store answers who has a certificate as `holder` had it before the tests began to remove servers. */
async function opensStore(holder: TestNode, server: TestNode, port: number): Promise<boolean> {
  const pki = join(first.dataDir, 'pki/etcd');
  const ca = readPair(pki, 'ca')!;
  const request = { commonName: holder.name, node: holder.name, usages: ['client'] as const, days: 1 };
  writePair(first.directory, 'shown', await issue(ca, request, beforeRemoval));
  const shown = ['--cert', join(first.directory, 'shown.crt'), '--key', join(first.directory, 'shown.key')];
  const url = `https://${server.namespace.address}:${port}/version`;
  try {
    await first.namespace.exec(['curl', '-sS', '--cacert', join(pki, 'ca.crt'), ...shown, url]);
    return true;
  } catch {
    return false;
  }
}
const beforeRemoval = new Date();

await t.test('a server that is dead is removed from the store', async (t) => {
  const removed = await first.balsactl(onEtcd ? 'node' : 'member', 'remove', third.name);
  t.equal(removed.code, 0, removed.stderr);
  t.same((await members(first)).map((member) => member.name).sort(), [first.name, second.name].sort());
  await first.kubectl(['create', 'configmap', 'after-removal']);
  if (onEtcd) return;
  await eventually('its certificate opens the store no more', async () => {
    for (const server of [first, second])
      for (const port of [2379, 2380]) if (await opensStore(third, server, port)) return false;
    return true;
  });
  for (const port of [2379, 2380]) t.ok(await opensStore(second, first, port), `those of others open port ${port}`);
});

await t.test('nodes leave, until one server is the cluster', async (t) => {
  for (const node of [agent, second]) {
    const credentials = readFileSync(join(node.dataDir, 'node.kubeconfig'));
    t.match(await node.balsad('leave', ...(node === agent ? ['--force'] : [])), `${node.name} has left the cluster`);
    t.notMatch(await first.kubectl(['get', 'nodes']), node.name);
    await t.rejects(node.start(), /this node left its cluster on .*run balsad rejoin/);
    if (node !== agent) continue;
    // What the node had still names a user, whose certificate lasts for months.
    writeFileSync(join(first.dataDir, 'of-agent.kubeconfig'), credentials);
    const flags = [`--kubeconfig=${join(first.dataDir, 'of-agent.kubeconfig')}`, `--server=${apiOf(first)}`];
    const refused = await first.tryKubectl(['get', 'nodes', ...flags]);
    t.match(refused.stderr, /Unauthorized|must be logged in/);
  }
  t.same(
    (await members(first)).map((member) => member.name),
    [first.name],
  );
  await first.kubectl(['create', 'configmap', 'alone-again']);
  await t.rejects(first.balsad('leave'), /this is the only server/);
});
