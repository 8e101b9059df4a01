// The items of kube-bench's k3s-cis-1.9, as behaviour. kube-bench itself reads k3s's flags and paths, which Balsa does not have.
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { runCommand } from '../../harness/commands.ts';
import { eventually, onEtcd, type TestNode } from '../../harness/test-node.ts';

export interface Cluster {
  readonly server: TestNode;
  readonly agent: TestNode;
  /** New, and without labels. */
  readonly namespace: string;
}

export const restrictedPod = (name: string, namespace: string, spec = {}) =>
  pod(
    name,
    {
      securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: 'RuntimeDefault' } },
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: 'main',
          image: 'balsa.local/demo:v1',
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
        },
      ],
      ...spec,
    },
    { namespace },
  );

export const dryRun = (server: TestNode, object: object, ...flags: string[]) =>
  server.tryKubectl(['create', '--dry-run=server', '-o', 'json', '-f', '-', ...flags], {
    input: JSON.stringify(object),
  });

const pair = (node: TestNode, name: string): string[] => [
  ...['--cert', join(node.dataDir, 'pki', `${name}.crt`)],
  ...['--key', join(node.dataDir, 'pki', `${name}.key`)],
];

/** Returns the status code, or 000 if the connection or the handshake fails. */
async function statusOf(from: TestNode, url: string, ...flags: string[]): Promise<string> {
  const curl = ['curl', '-sk', '-m', '20', '--noproxy', '*', '-o', '/dev/null', '-w', '%{http_code}', ...flags, url];
  return (await runCommand(...from.namespace.enter(curl), {})).stdout;
}

const at = (node: TestNode, port: number, path: string): string => `https://${node.namespace.address}:${port}${path}`;
const getJson = async (server: TestNode, ...args: string[]) =>
  JSON.parse(await server.kubectl(['get', ...args, '-o', 'json']));

function auditEvents({ dataDir }: TestNode) {
  const file = join(dataDir, 'audit.log');
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line));
}

async function optionValue(server: TestNode, option: string): Promise<string> {
  const { options } = JSON.parse((await server.balsactl('config', 'list', '-o', 'json')).stdout);
  return options.find(({ name }) => name === option).value;
}

/** Each check throws unless the cluster meets its items. The key is their numbers, and what they ask for. */
export const items: Record<string, (cluster: Cluster) => Promise<void>> = {
  async '1.1.9-1.1.11 1.1.13-1.1.21 4.1.3-4.1.8: only root reaches keys, kubeconfigs, the store and CNI files'({
    server,
    agent,
  }) {
    for (const { dataDir } of [server, agent]) {
      const secrets = readdirSync(dataDir).filter((name) => name.endsWith('.kubeconfig'));
      const pki = readdirSync(join(dataDir, 'pki'), { recursive: true }).map((name) => join('pki', String(name)));
      for (const path of ['.', 'pki', ...secrets, ...pki]) {
        const { uid, gid, mode } = statSync(join(dataDir, path));
        assert.deepEqual([path, uid, gid, mode & 0o077], [path, 0, 0, 0]);
      }
    }
  },
  async '1.2.1: the API refuses anonymous requests'({ server }) {
    assert.equal(await statusOf(server, at(server, 6443, '/version')), '401');
  },
  async '1.2.3: a Service cannot have externalIPs'({ server, namespace }) {
    const spec = { externalIPs: ['192.0.2.1'], ports: [{ port: 80 }] };
    const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'external', namespace }, spec };
    assert.match((await dryRun(server, service)).stderr, /external IPs/i);
  },
  async '1.2.4 1.2.5 4.2.1-4.2.3 4.2.9: the kubelet authenticates and authorizes its clients'({ server, agent }) {
    const [url, trust] = [at(agent, 10250, '/pods'), ['--no-insecure', '--cacert', join(server.dataDir, 'pki/ca.crt')]];
    assert.equal(await statusOf(server, url, ...trust, ...pair(server, 'apiserver-kubelet-client')), '200');
    assert.equal(await statusOf(server, url), '401');
    assert.match(await statusOf(server, url, ...pair(server, 'etcd/healthcheck-client')), /401|000/);
    const token = (await server.kubectl(['create', 'token', 'default'])).trim();
    assert.equal(await statusOf(server, url, '-H', `Authorization: Bearer ${token}`), '403');
  },
  async '1.2.6-1.2.8 1.2.10 1.2.14: users need a role, and nodes are restricted'({ server, agent }) {
    const asNode = [`--as=system:node:${agent.name}`, '--as-group=system:nodes'];
    assert.match((await server.tryKubectl(['get', 'pods', '--as=jane'])).stderr, /Forbidden/);
    assert.match((await server.tryKubectl(['get', 'secrets', ...asNode])).stderr, /Forbidden/);
    const label = ['label', 'node', agent.name, 'node-restriction.kubernetes.io/a=b', ...asNode];
    assert.match((await server.tryKubectl(label)).stderr, /not allowed to modify labels/);
  },
  async '1.2.9: a flood of events is cut off'({ server, namespace }) {
    const event = JSON.stringify({ metadata: { generateName: 'e' }, involvedObject: { namespace: 'kube-public' } });
    const url = at(server, 6443, `/api/v1/namespaces/kube-public/events?fieldManager=${namespace}[1-1500]`);
    const flags = ['--parallel', '-H', 'Content-Type: application/json', '-d', event, ...pair(server, 'admin')];
    assert.match(await statusOf(server, url, ...flags), /429/);
  },
  async '1.2.11: a pod always pulls its image'({ server, namespace }) {
    const { spec } = JSON.parse((await dryRun(server, restrictedPod('p', namespace))).stdout);
    assert.equal(spec.containers[0].imagePullPolicy, 'Always');
  },
  async '1.2.12 1.2.13: a pod needs its ServiceAccount and its namespace'({ server, namespace }) {
    const withoutAccount = restrictedPod('p', namespace, { serviceAccountName: 'absent' });
    assert.match((await dryRun(server, withoutAccount)).stderr, /serviceaccount "absent" not found/);
    assert.match((await dryRun(server, restrictedPod('p', 'absent'))).stderr, /namespaces "absent" not found/);
  },
  async '1.2.15 1.3.2 1.4.1: there is no profiling'({ server }) {
    const url = at(server, 6443, '/debug/pprof/profile?seconds=1');
    assert.equal(await statusOf(server, url, ...pair(server, 'admin')), '404');
  },
  async '1.2.16 3.2.1 3.2.2: requests are audited, without the values of Secrets'({ server, namespace }) {
    await server.kubectl(['-n', namespace, 'create', 'secret', 'generic', 'audited', '--from-literal=a=b']);
    assert.ok(existsSync(join(server.dataDir, 'audit.log')));
    const isCreation = ({ verb, objectRef }) => verb === 'create' && objectRef?.name === 'audited';
    const event = await eventually('the audit event', () => auditEvents(server).find(isCreation));
    assert.deepEqual([event.user.username, event.requestObject], ['kubernetes-admin', undefined]);
    assert.equal(statSync(join(server.dataDir, 'audit.log')).mode & 0o077, 0);
  },
  // daemon/hardening.test.ts shows what these options do.
  async '1.2.17-1.2.19: the audit log is rotated'({ server }) {
    const values = ['maxage', 'maxbackup', 'maxsize'].map((name) => optionValue(server, `audit-log-${name}`));
    assert.deepEqual(await Promise.all(values), ['30', '10', '100']);
  },
  async '1.2.21 1.2.22 1.3.4: a token ends with its ServiceAccount'({ server, namespace }) {
    await server.kubectl(['-n', namespace, 'create', 'serviceaccount', 'brief']);
    const token = (await server.kubectl(['-n', namespace, 'create', 'token', 'brief'])).trim();
    const status = () => statusOf(server, at(server, 6443, '/api'), '-H', `Authorization: Bearer ${token}`);
    assert.equal(await status(), '200');
    await server.kubectl(['-n', namespace, 'delete', 'serviceaccount', 'brief']);
    await eventually('the token is refused', async () => (await status()) === '401');
  },
  async '1.2.23 1.2.26 2.1-2.7: the store takes only certificates of its own CA'({ server }) {
    if (onEtcd) return;
    const health = at(server, 2379, '/health');
    assert.equal(await statusOf(server, health, ...pair(server, 'etcd/healthcheck-client')), '200');
    for (const url of [health, at(server, 2380, '/')])
      for (const flags of [[], pair(server, 'admin')]) assert.equal(await statusOf(server, url, ...flags), '000');
  },
  async '1.2.24 1.2.25 1.2.29 4.2.12: the API and the kubelet have strong ciphers only'({ server, agent }) {
    const trust = ['--no-insecure', '--cacert', join(server.dataDir, 'pki/ca.crt'), ...pair(server, 'admin')];
    for (const url of [at(server, 6443, '/healthz'), at(agent, 10250, '/healthz')]) {
      const status = (ciphers: string) => statusOf(server, url, ...trust, '--tls-max', '1.2', '--ciphers', ciphers);
      assert.equal(await status('ECDHE+AESGCM'), '200');
      assert.equal(await status('ALL:!ECDHE+AESGCM:!ECDHE+CHACHA20'), '000');
    }
  },
  async '1.2.27 1.2.28: Secrets are encrypted in the store'({ server, namespace }) {
    const [secret, plain] = [`secret-of-${namespace}`, `config-of-${namespace}`];
    await server.kubectl(['-n', namespace, 'create', 'secret', 'generic', 'sealed', `--from-literal=${secret}=a`]);
    await server.kubectl(['-n', namespace, 'create', 'configmap', 'open', `--from-literal=${plain}=a`]);
    if (onEtcd) return;
    const isStored = async (text: string) =>
      (await runCommand('grep', ['-rqF', text, join(server.dataDir, 'store')], {})).code === 0;
    assert.deepEqual([await isStored(plain), await isStored(secret)], [true, false]);
  },
  async '1.3.3 1.3.5: each controller acts as itself, and publishes the CA'({ server, namespace }) {
    const { data } = await eventually('the CA', () => getJson(server, '-n', namespace, 'configmap/kube-root-ca.crt'));
    assert.equal(data['ca.crt'], readFileSync(join(server.dataDir, 'pki/ca.crt'), 'utf8'));
    const isPublished = ({ verb, objectRef }) =>
      verb === 'create' && objectRef?.namespace === namespace && objectRef.name === 'kube-root-ca.crt';
    const { stdout } = await server.balsactl('history', '-n', namespace, 'configmap/kube-root-ca.crt', '-o', 'json');
    assert.match(JSON.stringify([auditEvents(server).find(isPublished), stdout]), /kube-system:root-ca-cert-publisher/);
  },
  async '1.3.7 1.4.2 4.2.4 4.3.1: no further port is open to the network'({ server, agent }) {
    for (const url of [at(server, 10257, '/'), at(server, 10259, '/')]) assert.equal(await statusOf(agent, url), '000');
    for (const port of [10249, 10255])
      assert.equal(await statusOf(server, `http://${agent.namespace.address}:${port}/metrics`), '000');
    assert.equal(await statusOf(agent, 'http://127.0.0.1:10249/metrics'), '200');
  },
  async '4.2.13: a pod has a limit of processes'({ server, namespace }) {
    await server.apply(restrictedPod('limited', namespace));
    await server.kubectl(['-n', namespace, 'wait', '--for=condition=Ready', 'pod/limited', '--timeout=90s']);
    const { uid } = (await getJson(server, '-n', namespace, 'pod/limited')).metadata;
    const find = ['/sys/fs/cgroup/', '-path', `*pod${uid.replaceAll('-', '?')}*/pids.max`, '-exec', 'cat', '{}', '+'];
    assert.match((await runCommand('find', find, {})).stdout, /^4096$/m);
  },
  async '5.1.1 5.1.3: only the usual roles have every right'({ server }) {
    const { items: bindings } = await getJson(server, 'clusterrolebindings');
    const admins = bindings.filter(({ roleRef }) => roleRef.name === 'cluster-admin');
    assert.deepEqual(
      admins.flatMap(({ subjects }) => subjects.map(({ name }) => name)),
      ['system:masters'],
    );
    const { items: roles } = await getJson(server, 'clusterroles,roles', '-A');
    const usual =
      /^(cluster-admin|system:(kube-controller-manager|kubelet-api-admin|controller:(namespace-controller|disruption-controller|generic-garbage-collector|horizontal-pod-autoscaler|resourcequota-controller)))$/;
    const wide = roles.filter(
      ({ metadata, rules }) => JSON.stringify(rules)?.includes('["*"]') && !usual.test(metadata.name),
    );
    assert.deepEqual(
      wide.map(({ metadata }) => metadata.name),
      [],
    );
  },
  async '5.1.5 5.1.6: the default ServiceAccount mounts no token'({ server, namespace }) {
    const account = await getJson(server, '-n', namespace, 'serviceaccount/default');
    assert.equal(account.automountServiceAccountToken, false);
    for (const each of [namespace, 'default'])
      assert.equal(JSON.parse((await dryRun(server, restrictedPod('p', each))).stdout).spec.volumes, undefined);
  },
  async '5.2.1-5.2.13 5.7.2 5.7.3: pods must meet the restricted standard'({ server, namespace }) {
    assert.match(
      (await dryRun(server, pod('p', {}, { namespace }))).stderr,
      /violates PodSecurity "restricted:latest"/,
    );
  },
};
