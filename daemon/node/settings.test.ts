import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { changeSettings, listSettings } from '../control-api/settings.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { NodeSettings } from '../settings/node-settings.ts';
import { ServerSettings } from '../settings/server-settings.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { StoreError } from '../store/store.ts';
import { checkSettings } from './check-settings.ts';

const logger = createLogger('test', 'silent');
const policy = (level: string) => `apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: ${level}}]\n`;

/** `earlier`: servers of a release that stores no settings. */
function createCluster(t, ...earlier: string[]) {
  const root = t.testdir();
  const state = { members: new Set(earlier), clusterId: 1n, comesBack: true, waitsFor: '' };
  const store = Object.assign(new MemoryStore(), {
    members: async () =>
      [...state.members].map((name) => ({ name, peerUrls: name === 'b' ? ['https://192.0.2.2:2380'] : [] })),
  });
  const servers = new Map();
  const nodeWith = (name: string, ...flags: string[]) =>
    new NodeSettings(
      configFromArguments([`--data-dir=${root}/${name}`, `--node-name=${name}`, '--node-ip=192.0.2.1', ...flags]),
      false,
      logger,
    );
  async function start(name: string, ...flags: string[]) {
    servers.get(name)?.stop();
    state.members.add(name);
    const node = nodeWith(name, ...flags);
    const running = { store, clusterId: state.clusterId, memberId: 1n };
    const server = new ServerSettings({ node, running, check: checkSettings, logger });
    servers.set(name, server);
    t.teardown(() => server.stop());
    await server.start({ onWaiting: (status) => Object.assign(state, { waitsFor: status }) });
    node.restart = () => {
      node.apply();
      if (state.comesBack) server.serving();
    };
    node.restart();
    return {
      node,
      server,
      config: node.config,
      problems: () =>
        server
          .problems()
          .map(({ message }) => message)
          .join('\n'),
      set: (name: string, value?: string, text?: string) => changeSettings(server, [{ name, value, text }], 'admin'),
    };
  }
  const file = (name: string, text: string) => {
    writeFileSync(join(root, name), text);
    return join(root, name);
  };
  return { start, nodeWith, file, state, store, root };
}

t.test('a single server follows its flags as they are added, edited and removed', async (t) => {
  const { start } = createCluster(t);
  for (const parts of [[], ['dns'], ['ingress'], []]) {
    const a = await start('a', ...parts.map((part) => `--disable=${part}`));
    t.same([a.config.disable, await a.server.partsToDelete(), a.problems()], [parts, parts, '']);
  }
});

t.test('a server that joins takes the settings, and one that differs changes nothing', async (t) => {
  const { start } = createCluster(t);
  await start('a', '--anonymous-auth=false', '--tls-san=a.example');
  for (const when of ['at its join', 'after a restart']) {
    const b = await start(
      'b',
      '--disable=ingress',
      '--tls-san=b.example',
      '--ingress-http-port=0',
      '--ingress-https-port=0',
    );
    t.match(b.config, { anonymousAuth: false, tlsSan: ['a.example', 'b.example'], serversHaveIngressPort: true }, when);
    t.same([b.config.disable, await b.server.partsToDelete()], [[], []]);
    t.match(b.problems(), /^--disable is ingress here.*config set disable=ingress$/);
  }
});

t.test('a rolling change holds from the first server, and a removal from the last', async (t) => {
  const { start } = createCluster(t);
  await start('a', '--request-timeout=5s');
  const b = await start('b', '--request-timeout=5s');
  await start('a', '--request-timeout=7s');
  await until(() => b.config.requestTimeout === 7000);
  t.equal((await start('b', '--request-timeout=5s')).config.requestTimeout, 7000, 'a reboot takes nothing back');
  t.equal((await start('b', '--request-timeout=7s')).problems(), '');
  t.equal((await start('a')).config.requestTimeout, 7000);
  t.equal((await start('b')).config.requestTimeout, 60_000);
});

t.test('the flags of an old disk image are no edit', async (t) => {
  const { start, file, root } = createCluster(t);
  await start('a', '--disable=dns');
  await start('b');
  const image = readFileSync(join(root, 'a/settings.json'), 'utf8');
  await start('a');
  file('a/settings.json', image);
  t.same((await start('a', '--disable=dns')).config.disable, []);
});

t.test('upgraded servers that differ keep their values and delete nothing', async (t) => {
  const { start } = createCluster(t, 'a', 'b');
  const a = await start('a', '--disable=ingress', '--anonymous-auth=false');
  t.equal(a.problems(), '');
  const b = await start('b', '--anonymous-auth=false');
  t.same([a.config.disable, b.config.disable, await a.server.partsToDelete()], [['ingress'], [], []]);
  t.match(b.problems(), /^--disable is '' here and ingress on a/);
  t.equal((await start('c')).config.anonymousAuth, false, 'what they agree on is stored');
  await b.set('disable', 'ingress');
  await until(() => b.config.disable.length === 1 && a.problems() + b.problems() === '');
});

t.test('a restored server keeps the settings, and its flags win', async (t) => {
  const { start, state, file } = createCluster(t);
  const [audit, tokens] = [file('audit', policy('None')), file('tokens', 'secret,robot,1\n')];
  await start(
    'a',
    '--disable=dns',
    '--request-timeout=5s',
    `--audit-policy-file=${audit}`,
    `--token-auth-file=${tokens}`,
  );
  for (const path of [audit, tokens]) rmSync(path);
  state.clusterId = 2n;
  for (const when of ['at first', 'after a restart']) {
    const { config, problems } = await start('a', '--request-timeout=9s');
    t.same([config.disable, config.requestTimeout, config.tokenAuthFile, problems()], [['dns'], 9000, '', ''], when);
    t.equal(readFileSync(config.auditPolicyFile, 'utf8'), policy('None'));
  }
});

t.test('files with credentials stay out of the store', async (t) => {
  const { start, file, state } = createCluster(t);
  const rbac =
    'apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\nauthorizers: [{type: Node, name: node}, {type: RBAC, name: rbac}]';
  const [tokens, authorizers] = [file('tokens', 'hunter2,robot,1\n'), file('authorizers', rbac)];
  const a = await start('a', `--token-auth-file=${tokens}`, `--authorization-config=${authorizers}`);
  t.notMatch(JSON.stringify(await a.server.read()), /hunter2/);
  await a.set('disable');
  const c = await start('c', `--token-auth-file=${file('other', 'other,robot,1\n')}`);
  t.match(c.problems(), /other differs from the file on a/);
  for (const path of [tokens, authorizers]) rmSync(path);
  const starting = start('b');
  await until(() => /--authorization-config: .* copy that file here/.test(state.waitsFor));
  file('authorizers', rbac);
  t.match((await starting).problems(), /--token-auth-file: .* copy that file here/);
  t.equal(a.config.tokenAuthFile, tokens, 'a running server keeps the tokens that it has read');
});

t.test('a poll resolves the settings again only after a change', async (t) => {
  const { start, file } = createCluster(t);
  const [tokens, audit] = [file('tokens', 'first,robot,1\n'), file('audit', policy('None'))];
  const { server, node, config, set } = await start('a', `--token-auth-file=${tokens}`, `--audit-policy-file=${audit}`);
  const resolvesAfter = async (change: () => unknown): Promise<boolean> => {
    // Each start runs one sync.
    for (let i = 0; i < 3; i++) await server.start({});
    const { wanted } = node;
    await change();
    await server.start({});
    return node.wanted !== wanted;
  };
  t.equal(await resolvesAfter(() => {}), false);
  t.ok(await resolvesAfter(() => file('tokens', 'second,robot,1\n')));
  t.ok(await resolvesAfter(() => writeFileSync(config.auditPolicyFile, 'damaged')));
  t.ok(await resolvesAfter(() => set('request-timeout', '5s')));
});

t.test('balsactl config', async (t) => {
  const { start } = createCluster(t);
  const a = await start('a', '--disable=dns', '--max-pods=7', '--join=192.0.2.2', '--role=server', '--token=hunter2');
  for (const [name, value, refusal, text] of [
    ['colour', 'red', /unknown option/],
    ['max-pods', '5', /a node's option/],
    ['pod-cidr', '10.1.0.0/16', /only by balsad's option/],
    ['disable', 'all', /not one of/],
    ['authorization-mode', 'Webhook', /needs --authorization-webhook-config-file/],
    ['max-stored-bytes', 'lots', /not a size/],
    ['token-auth-file', '/no/such/file', /to every server first/],
    ['audit-policy-file', '/audit.yaml', /audit.yaml:3/, policy('Loud')],
  ])
    await t.rejects(a.set(name, value, text), refusal);
  await a.set('historyRetention', '90m');
  const { options } = await listSettings(a.server, a.config);
  t.match(Object.fromEntries(options.map(({ name, value, source }) => [name, `${value}: ${source}`])), {
    disable: 'dns: option of a',
    'history-retention': '1h30m0s: balsactl config set, by admin',
    'max-pods': '7: --max-pods',
    token: '<hidden>',
  });
  await a.set('disable');
  t.same((await start('a', '--disable=dns')).config.disable, [], 'an unchanged flag does not undo it');
  t.equal((await start('a', '--history-retention=1s')).config.historyRetention, 1000, 'a new flag does');
  await t.rejects(start('a', '--authorization-mode=Webhook'), /Webhook needs/);
  t.same((await start('b')).config.authorizationMode, ['Node', 'RBAC'], 'a flag that fails the start is not stored');
});

const addNode = (store, name: string, address: string) =>
  store.put({
    key: Buffer.from(`/registry/minions/${name}`),
    value: Buffer.from(
      JSON.stringify({ metadata: { name }, status: { addresses: [{ type: 'InternalIP', address }] } }),
    ),
  });

t.test('addresses that are in use are refused, by command and by flag', async (t) => {
  const { start, store } = createCluster(t);
  const ranges = ['--pod-cidr=10.42.0.0/16', '--service-cidr=10.43.0.0/16'];
  await t.rejects(start('a', ...ranges, '--api-address=10.43.0.1'), /range of Services/, 'in a new cluster');
  await start('a', ...ranges);
  await start('b', ...ranges);
  await addNode(store, 'agent', '192.0.2.3');
  await addNode(store, 'six', 'fd00::3');
  for (const [name, value, refusal] of [
    ['api-address', '192.0.2.3', /--api-address: 192.0.2.3 is the address of the node agent/],
    ['api-address', '192.0.2.2', /node b/],
    ['api-address', 'fd00:0::03', /node six/],
    ['api-address', '10.42.7.7', /range of pods/],
    ['api-address', '127.0.0.1', /cannot be a host's/],
    ['load-balancer-pool', '198.51.100.0/28,192.0.2.3-192.0.2.9', /node agent/],
    ['load-balancer-pool', '10.43.255.250-10.44.0.5', /10.43.255.250 is in the range of Services/],
  ]) {
    await t.rejects((await start('a', ...ranges)).set(name, value), refusal);
    await t.rejects(start('a', ...ranges, `--${name}=${value}`), refusal);
  }
  const a = await start('a', ...ranges);
  t.same([a.config.apiAddress, a.config.loadBalancerPool], [undefined, []], 'nothing was stored');
  await a.set('load-balancer-pool', '192.0.2.8/29');
  await addNode(store, 'late', '192.0.2.9');
  await t.resolves((await start('a', ...ranges)).set('api-address', '192.0.2.4'), 'a stored value blocks nothing');
});

t.test('an upgraded cluster keeps a pool that covers a node', async (t) => {
  const { start, store } = createCluster(t);
  await addNode(store, 'agent', '192.0.2.3');
  t.same((await start('a', '--load-balancer-pool=192.0.2.0/24')).config.loadBalancerPool, ['192.0.2.0/24']);
});

t.test('a value with which the API does not come back reaches one server only', async (t) => {
  const { start, state } = createCluster(t);
  const both = [await start('a'), await start('b')];
  state.comesBack = false;
  await both[0].set('request-timeout', '100ms');
  await until(() => both.some(({ problems }) => /apply here once/.test(problems())));
  t.same(both.map(({ config }) => config.requestTimeout).sort(), [100, 60_000]);
  state.comesBack = true;
  await both[0].set('request-timeout', '2s');
  await until(() => both.every(({ config }) => config.requestTimeout === 2000));
});

t.test('a server starts on a full store', async (t) => {
  const { start, store } = createCluster(t);
  store.txn = () => Promise.reject(new StoreError('no_space', 'database space exceeded'));
  t.equal((await start('a', '--anonymous-auth=false')).config.anonymousAuth, false);
});

t.test('a remembered list of parts is no order to delete', async (t) => {
  const { start, file, root } = createCluster(t);
  file('restored-options.json', '{"format": 1, "options": {"disable": ["dns"]}}');
  const a = await start('a', `--data-dir=${root}`);
  t.same([a.config.disable, await a.server.partsToDelete()], [['dns'], []]);
  t.same(await (await start('a', `--data-dir=${root}`, '--disable=dns')).server.partsToDelete(), ['dns']);
});

t.test('an agent follows the cluster, and changes its pod network at its next start', async (t) => {
  const { nodeWith } = createCluster(t);
  const agent = nodeWith('n', '--role=agent');
  agent.restart = () => agent.apply();
  agent.follow({ disable: ['dns', 'network'] });
  t.same(agent.config.disable, ['dns']);
  t.same(nodeWith('n', '--role=agent').config.disable, ['dns', 'network']);
  t.same(nodeWith('n', '--role=agent', '--disable=ingress').config.disable, ['ingress']);
});

t.test("an agent reports a flag while it differs from the cluster's value", async (t) => {
  const agent = createCluster(t).nodeWith('n', '--role=agent', '--disable=ingress,dns');
  t.equal(agent.overrides(), undefined, 'the cluster has stored none');
  agent.follow({ disable: [], apiAddress: '192.0.2.9' });
  t.equal(agent.overrides(), "--disable is dns,ingress here and '' in the cluster");
  agent.follow({ disable: ['dns', 'ingress'] });
  t.equal(agent.overrides(), undefined);
});

t.test('an agent has fast-failover only once its cluster does', async (t) => {
  const { start, nodeWith } = createCluster(t);
  const agent = nodeWith('n', '--role=agent');
  t.equal(agent.wanted.fastFailover, false);
  agent.follow((await start('a')).node.remembered.values);
  t.equal(agent.wanted.fastFailover, true);
});

t.test('a new cluster serves the class traefik, and one with objects only when told', async (t) => {
  const fresh = createCluster(t);
  await fresh.start('a');
  await fresh.store.put({ key: Buffer.from('/registry/namespaces/default'), value: Buffer.from('{}') });
  for (const name of ['a', 'b'])
    t.has(
      (await fresh.start(name)).config,
      { ingressTraefikClass: true, k3sNames: true, maxRoutesPerNamespace: 5000, fastFailover: true },
      name,
    );
  await t.test('with a flag', async (t) => {
    t.equal((await createCluster(t).start('a', '--ingress-traefik-class=false')).config.ingressTraefikClass, false);
  });
  await t.test('upgraded or restored', async (t) => {
    const { start, store, state } = createCluster(t);
    await store.put({ key: Buffer.from('/registry/namespaces/default'), value: Buffer.from('{}') });
    t.has((await start('a')).config, {
      ingressTraefikClass: false,
      k3sNames: false,
      maxRoutesPerNamespace: 0,
      fastFailover: false,
    });
    state.clusterId = 2n;
    const restored = await start('a');
    t.equal(restored.config.ingressTraefikClass, false);
    await restored.set('ingress-traefik-class', 'true');
    await until(() => restored.config.ingressTraefikClass);
    await t.rejects(restored.set('ingress-default-certificate', 'wildcard'), /not the namespace\/name of a Secret/);
  });
});

t.test("an authentication file cannot name the cluster's configured issuer", async (t) => {
  const url = 'https://issuer.example';
  const { config } = createCluster(t).nodeWith('a', `--service-account-issuer=${url}`);
  const jwt = [{ issuer: { url, audiences: ['a'] }, claimMappings: { username: { claim: 'sub', prefix: '' } } }];
  const file = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'AuthenticationConfiguration', jwt };
  const texts = { authenticationConfig: JSON.stringify(file) };
  t.throws(() => checkSettings({ config: { ...config, authenticationConfig: 'file' }, texts }), /is the issuer of/);
});

t.test('a server reads a setting that it has not applied, and names the cluster after the oldest server', async (t) => {
  const { start } = createCluster(t);
  const [b, a] = [await start('b'), await start('a')];
  a.server.stop();
  await b.set('notify-url', 'https://a.test/new');
  t.equal(a.config.notifyUrl, '');
  t.equal((await a.server.storedConfig()).notifyUrl, 'https://a.test/new');

  t.equal(a.server.clusterNameIn(a.config), 'b');
  await b.set('cluster-name', 'home');
  t.equal(a.server.clusterNameIn(await a.server.storedConfig()), 'home');
});

t.test('+= and -= edit the stored list, or the default', async (t) => {
  const { start } = createCluster(t);
  const a = await start('a', '--oidc-required-claim=team=a,site=b');
  for (const [name, value, key, list] of [
    ['oidc-signing-algs+', 'ES256,PS256', 'oidcSigningAlgs', ['RS256', 'ES256', 'PS256']],
    ['oidc-signing-algs+', 'RS256', 'oidcSigningAlgs', ['RS256', 'ES256', 'PS256']],
    ['oidc-signing-algs-', 'RS256,PS256', 'oidcSigningAlgs', ['ES256']],
    ['oidc-required-claim+', 'team=c', 'oidcRequiredClaim', ['team=c', 'site=b']],
    ['oidc-required-claim-', 'site', 'oidcRequiredClaim', ['team=c']],
    ['disable+', 'dns', 'disable', ['dns']],
    ['disable-', 'dns', 'disable', []],
  ] as const) {
    await a.set(name, value);
    t.strictSame(a.config[key], list, `${name}=${value}`);
  }
});

t.test('edits of a list at the same time, or in one request, lose no entry', async (t) => {
  const { start } = createCluster(t);
  const [a, b] = [await start('a'), await start('b')];
  const twoEdits = ['c', 'd'].map((value) => ({ name: 'tls-san+', value }));
  await Promise.all([a.set('tls-san+', 'a'), b.set('tls-san+', 'b'), changeSettings(a.server, twoEdits, 'admin')]);
  t.strictSame((await a.server.storedConfig()).tlsSan.toSorted(), ['a', 'b', 'c', 'd']);
});

t.test('an edit keeps the hidden credentials of other entries, and does not show them', async (t) => {
  const { start } = createCluster(t);
  const a = await start('a');
  await a.set('service-account-issuer', 'https://user:hunter2@a.example');
  await a.set('service-account-issuer+', 'https://b.example');
  t.strictSame(a.config.serviceAccountIssuer, ['https://user:hunter2@a.example', 'https://b.example']);
  await t.rejects(a.set('service-account-issuer-', 'https://c.example'), /it has https:..<hidden>@a.example,/);
});

t.test('an edit that cannot apply is refused, with the whole request', async (t) => {
  const { start } = createCluster(t);
  const a = await start('a');
  for (const [name, value, refusal] of [
    ['history-retention+', '1h', /is not a list, so \+= does not apply: use history-retention=$/],
    ['disable+', 'coffee', /"coffee" is not one of/],
    ['disable+', '', /name an entry/],
    ['disable-', 'dns', /lacks dns: it is empty$/],
    ['tls-sam+', 'a', /unknown option "tls-sam"/],
    ['node-label+', 'a=b', /a node's option/],
  ] as const) {
    const changes = [
      { name: 'tls-san+', value: 'a' },
      { name, value },
    ];
    await t.rejects(changeSettings(a.server, changes, 'admin'), refusal);
  }
  t.strictSame((await a.server.storedConfig()).tlsSan, []);
});

t.test('a list on which the servers have not agreed cannot be edited', async (t) => {
  const { start } = createCluster(t, 'old');
  const a = await start('a', '--disable=dns');
  await t.rejects(a.set('disable+', 'ingress'), /do not share one list/);
});
