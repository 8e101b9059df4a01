// `profile=cis`, set on a running server and agent.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { createTestNodes, eventually, requireRoot } from '../../harness/test-node.ts';
import { dryRun, items, restrictedPod } from './cis-items.ts';

requireRoot();
t.setTimeout(600_000);

const [server, agent] = createTestNodes(t, 2);
server.configure('--role=server');
await server.start();
await agent.start(90_000, [`--join=${server.namespace.address}`, `--token=${await server.createToken()}`]);

/** Returns the errors of the checks that fail, by their first item. */
async function failures(namespace) {
  await server.kubectl(['create', 'namespace', namespace]);
  await eventually('the ServiceAccount', () => server.kubectl(['-n', namespace, 'get', 'serviceaccount/default']));
  const found = {};
  for (const [name, check] of Object.entries(items))
    await check({ server, agent, namespace }).catch((error) => {
      found[/^[\d.]+/.exec(name)[0]] = error.message;
    });
  return found;
}

const set = (...settings) => server.balsactl('config', 'set', ...settings);

await t.test('without the profile, the checks find what is missing', async (t) => {
  const found = await failures('before');
  const expected = ['1.2.1', '1.2.3', '1.2.9', '1.2.11', '1.2.15', '1.2.16', '1.2.17', '4.2.13', '5.1.5', '5.2.1'];
  t.strictSame(Object.keys(found), expected, 'these fail', { found });
});

await t.test('with the profile, every item is met', async (t) => {
  t.match(await set('profile=cis'), { code: 0 });
  const configz = ['get', '--raw', `/api/v1/nodes/${agent.name}/proxy/configz`];
  await eventually(
    'the agent follows',
    async () => /"podPidsLimit": ?4096/.test(await server.kubectl(configz)),
    90_000,
  );
  t.strictSame(await failures('after'), {});
  await eventually('the cluster is healthy', async () => (await server.balsactl('status')).code === 0, 90_000);
});

await t.test('kube-system, and a pod that asks for its token, are left alone', async (t) => {
  const volumesOf = async (object) => JSON.parse((await dryRun(server, object)).stdout).spec.volumes.length;
  t.equal(await volumesOf(pod('p', { hostPID: true }, { namespace: 'kube-system' })), 1);
  t.equal(await volumesOf(restrictedPod('p', 'after', { automountServiceAccountToken: true })), 1);
});

await t.test('an option that contradicts the profile is refused', async (t) => {
  const [tokens, authorizers] = ['tokens.csv', 'authorizers.yaml'].map((name) => join(server.directory, name));
  writeFileSync(tokens, 'a-static-token,jane,1\n');
  writeFileSync(
    authorizers,
    'apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\nauthorizers: [{type: AlwaysAllow, name: all}]',
  );
  for (const setting of [
    'anonymous-auth=true',
    `token-auth-file=${tokens}`,
    'authorization-mode=AlwaysAllow',
    `authorization-config=${authorizers}`,
    'disable-admission-plugins=PodSecurity',
    'terminated-pod-gc-threshold=0',
  ])
    t.match((await set(setting)).stderr, `--${setting.split('=')[0]}: --profile cis needs`);
});

await t.test('a flag sets the profile, and other options adjust it', async (t) => {
  t.match(await server.balsactl('config', 'unset', 'profile'), { code: 0 });
  await server.stop();
  await server.start(90_000, [
    '--profile=cis',
    '--disable-admission-plugins=AlwaysPullImages',
    '--audit-log-maxage=90',
  ]);
  const { stdout } = await server.balsactl('config', 'list');
  t.match(stdout, /^audit-log-maxage +option of \S+ +90$/m);
  t.match(stdout, /^anonymous-auth +profile +false$/m);
  const { spec } = JSON.parse((await dryRun(server, restrictedPod('p', 'before'))).stdout);
  t.strictSame([spec.containers[0].imagePullPolicy, spec.volumes], ['IfNotPresent', undefined]);
});
