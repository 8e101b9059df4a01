import { createHash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { createTestNode, eventually, kubectls, requireRoot } from '../../harness/test-node.ts';

/** The commands people use every day, with every kubectl there is: the current one, and Debian's, which is years old. */
requireRoot();
t.setTimeout(300_000);
t.jobs = 1;

const manifest = readFileSync(join(import.meta.dirname, '../../../docs/examples/web.yaml'), 'utf8');
const node = createTestNode(t);
await node.start();
t.ok(kubectls.length > 0, 'there is a kubectl');

await t.test('a token that is kept in a Secret', async (t) => {
  const annotations = { 'kubernetes.io/service-account.name': 'robot' };
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'kubernetes.io/service-account-token',
    metadata: { name: 'robot', annotations },
  };
  await node.kubectl(['create', 'serviceaccount', 'robot']);
  await node.kubectl(['create', '-f', '-'], { input: JSON.stringify(secret) });
  const token = await eventually(
    'the token',
    async () => /^token: +(\S{200,})$/m.exec(await node.kubectl(['describe', 'secret', 'robot']))?.[1],
  );
  const asked = await node.tryKubectl([
    'get',
    'pods',
    '--kubeconfig=/dev/null',
    '--server=https://127.0.0.1:6443',
    '--insecure-skip-tls-verify',
    `--token=${token}`,
  ]);
  t.match(asked.stderr, 'User "system:serviceaccount:default:robot" cannot list');
  await node.kubectl(['delete', 'serviceaccount', 'robot']);
  await eventually('its end', async () =>
    (await node.tryKubectl(['get', 'secret', 'robot'])).stderr.includes('NotFound'),
  );
});

for (const { name, program } of kubectls) {
  const kubectl = (args: readonly string[], input?: string): Promise<string> =>
    node.kubectl(args, { program, ...(input === undefined ? {} : { input }) });

  await t.test(`${name} kubectl: a Deployment's life`, async (t) => {
    t.match(await kubectl(['apply', '-f', '-'], manifest), /^configmap\/web created\ndeployment\.apps\/web created\n/);
    t.match(await kubectl(['rollout', 'status', 'deployment/web', '--timeout=90s']), 'successfully rolled out');
    t.match(await kubectl(['get', 'pods', '-o', 'wide']), /(web-\S+ +1\/1 +Running +0 +\S+ +10\.244\.\S+ .*\n){3}/);
    t.match(await kubectl(['describe', 'deployment', 'web']), /NewReplicaSet: +web-\S+ \(3\/3 replicas created\)/);
    await eventuallyMatches(t, () => kubectl(['describe', 'service', 'web']), /Endpoints: +10\.244\.\d+\.\d+:8080,/);
    t.match(
      await kubectl(['describe', 'node', node.name]),
      /Ready +True .*KubeletReady +kubelet is posting ready status/,
    );
    t.match(await kubectl(['get', 'deployment', 'web', '-o', 'yaml']), /^apiVersion: apps\/v1\nkind: Deployment\n/m);
    t.match(await kubectl(['explain', 'deployment.spec.replicas']), /replicas\s+<integer>|FIELD: replicas <integer>/);
    await eventuallyMatches(
      t,
      () => kubectl(['top', 'node']),
      /^NAME +CPU\(cores\) +CPU.* +MEMORY\(bytes\) +MEMORY.*\n\S+ +\d+m /,
    );
    const [pod = ''] = (await kubectl(['get', 'pods', '-o', 'name'])).split('\n');
    for (const target of [pod.replace('pod/', 'pods/'), 'services/web']) {
      t.match(await kubectl(['get', '--raw', `/api/v1/namespaces/default/${target}/proxy/`]), /hello/i, target);
    }
    t.equal(await kubectl(['exec', '-i', pod, '--', 'cat'], 'through stdin'), 'through stdin');
    t.equal((await node.tryKubectl(['exec', pod, '--', 'sh', '-c', 'exit 9'], { program })).code, 9);
    const upgraded = await node.tryKubectl(['exec', '-v=8', pod, '--', 'true'], { program });
    t.match(upgraded.stderr, /(?:Response Status: |Response" status=")101 /);
    t.notMatch(upgraded.stderr, /(?:Response Status: |Response" status=")[45]/, 'the protocol it likes best is spoken');
    const forward =
      '"$0" --kubeconfig="$1" port-forward "$2" 18080:8080 >&2 & pid=$!; ' +
      'for i in $(seq 300); do curl -s --max-time 10 http://127.0.0.1:18080/ && break; sleep 0.2; done; kill $pid';
    t.match(
      await node.namespace.exec(['sh', '-c', forward, program, node.kubeconfig, pod]),
      /\S/,
      'a page comes through the forwarded port',
    );
    await kubectl(['exec', pod, '--', 'sh', '-c', 'echo seen by logs > /proc/1/fd/1']);
    await eventually('the line in the log', async () => (await kubectl(['logs', pod])).includes('seen by logs'));
    t.equal(await kubectl(['scale', 'deployment/web', '--replicas=1']), 'deployment.apps/web scaled\n');
    await eventually(
      'one pod is left',
      async () => (await kubectl(['get', 'pods', '--no-headers'])).split('\n').length === 2,
    );
    await kubectl(['label', 'deployment', 'web', 'seen=yes']);
    await kubectl(['annotate', 'deployment', 'web', 'note=kept']);
    await kubectl([
      'patch',
      'deployment',
      'web',
      '--type=json',
      '-p',
      '[{"op":"add","path":"/metadata/labels/more","value":"x"}]',
    ]);
    t.match(await kubectl(['get', 'deployment', '-l', 'seen=yes,more=x', '-o', 'name']), 'deployment.apps/web');
    t.match(await kubectl(['get', 'events', '--field-selector=reason=ScalingReplicaSet']), 'Scaled down replica set');
    await kubectl(['delete', '-f', '-'], manifest);
    await eventually('no pod is left', async () => (await kubectl(['get', 'pods', '-o', 'name'])) === '');
  });

  await t.test(`${name} kubectl: input arrives whole, also if the command closes its output`, async (t) => {
    const input = randomBytes(2_500_000).toString('hex');
    const hash = createHash('md5').update(input).digest('hex');
    const attached = {
      'closed-before': 'exec > /dev/shm/dump; cat; md5sum /dev/shm/dump > /dev/termination-log',
      'closed-during':
        'dd bs=1 count=9 > /dev/shm/dump; exec >&- 2>&-; cat >> /dev/shm/dump; md5sum /dev/shm/dump > /dev/termination-log',
    };
    for (const [pod, script] of Object.entries(attached)) {
      await kubectl(
        ['run', '-i', pod, '--image=balsa.local/demo:v1', '--restart=Never', '--', 'sh', '-c', script],
        input,
      );
      const message = 'jsonpath={.status.containerStatuses[0].state.terminated.message}';
      t.match(await eventually('its end', () => kubectl(['get', 'pod', pod, '-o', message])), hash, pod);
    }

    await kubectl(['run', 'sink', '--image=balsa.local/demo:v1']);
    await kubectl(['wait', '--for=condition=Ready', 'pod/sink', '--timeout=60s']);
    const exec = (script: string) =>
      node.tryKubectl(['exec', '-i', 'sink', '--', 'sh', '-c', script], { program, input });
    for (const script of ['exec cat > /dev/shm/dump', 'exec 2>&-; sleep 0.3; dd of=/dev/shm/dump']) {
      t.match(await exec(script), { code: 0 }, script);
      t.match(await kubectl(['exec', 'sink', '--', 'md5sum', '/dev/shm/dump']), hash, script);
    }
    t.match(await exec('md5sum >&2; exit 3'), { code: 3, stderr: hash });
    t.match(await exec('echo unread; exit 4'), { code: 4, stdout: 'unread' });
    await kubectl(['delete', 'pod', 'sink', ...Object.keys(attached), '--now']);
  });

  await t.test(`${name} kubectl: attach, one-off pods, jobs`, async (t) => {
    const ran = await node.tryKubectl(
      ['run', '-i', '--rm', 'once', '--image=balsa.local/demo:v1', '--restart=Never', '--', 'sh'],
      { program, input: 'echo said on stdin; exit 0\n' },
    );
    t.match(ran.stdout, 'said on stdin');
    await kubectl(['create', 'job', 'once', '--image=balsa.local/demo:v1', '--', 'sh', '-c', 'echo done']);
    await kubectl(['wait', '--for=condition=complete', 'job/once', '--timeout=60s']);
    t.equal(await kubectl(['logs', 'job/once']), 'done\n');
    await kubectl(['delete', 'job', 'once']);
    t.equal(await kubectl(['auth', 'can-i', 'create', 'pods']), 'yes\n');
    const denied = await node.tryKubectl(['get', 'pods', '--as=nobody'], { program });
    t.match(
      denied.stderr,
      'Error from server (Forbidden): pods is forbidden: User "nobody" cannot list resource "pods" in API group "" in the namespace "default"',
    );
  });
}
