// A node in a user namespace, as in an unprivileged LXC container.
import { readFileSync } from 'node:fs';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { eventually, requireRoot, TestNode } from '../../harness/test-node.ts';
import { bootUserNamespace } from '../../harness/user-namespace.ts';
import { claim } from '../../harness/volumes.ts';

requireRoot();
const timeout = 300_000 * Number(process.env['BALSA_LAB_SLOWNESS'] ?? 1);
t.setTimeout(timeout);

const host = await bootUserNamespace(`balsa-userns-${process.pid}`);
const node = new TestNode(host);
t.teardown(async () => {
  host.destroy();
  await node.destroy();
  await host.remove();
});

const image = 'balsa.local/demo:v1';
const demo = (name, fields = {}) => pod(name, { image, ...fields }, { labels: { app: name } });
const sh = (name, script) => node.kubectl(['exec', name, '--', 'sh', '-ec', script]);
const eventsOf = (name) => () => node.kubectl(['get', 'events', `--field-selector=involvedObject.name=${name}`]);

await node.start(timeout);
await eventually('the default ServiceAccount', () => node.kubectl(['get', 'serviceaccount', 'default']));
const volumes = [
  { name: 'claim', persistentVolumeClaim: { claimName: 'data' } },
  { name: 'memory', emptyDir: { medium: 'Memory' } },
  { name: 'secret', secret: { secretName: 'password' } },
];
const volumeMounts = [
  { name: 'claim', mountPath: '/claim' },
  { name: 'memory', mountPath: '/memory' },
  { name: 'secret', mountPath: '/password', subPath: 'password', readOnly: true },
];
await node.apply(
  { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'password' }, stringData: { password: 'sesame' } },
  claim('data'),
  demo('web', {
    volumes,
    securityContext: { runAsUser: 1000, fsGroup: 2000 },
    container: { volumeMounts, resources: { limits: { cpu: '500m', memory: '32Mi' } } },
  }),
  demo('privileged', { hostNetwork: true, container: { securityContext: { privileged: true } } }),
  demo('high-user', { container: { securityContext: { runAsUser: 100_000 } } }),
  demo('high-group', { securityContext: { supplementalGroups: [100_000] } }),
  demo('apparmor', { securityContext: { appArmorProfile: { type: 'RuntimeDefault' } } }),
  demo('own-users', { hostUsers: false }),
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'front' },
    spec: { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080 }] },
  },
);

await t.test('pods run with volumes, limits, Services and DNS', async (t) => {
  await eventually('the pods', () => node.kubectl(['wait', '--for=condition=Ready', 'pod/web', 'pod/privileged']));
  t.equal(await sh('web', 'touch /claim/a /memory/a; cat /password; stat -c " %u:%g" /memory/a'), 'sesame 1000:2000\n');
  const limit = 'cd /sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes';
  t.equal(Number(await sh('web', limit)), 32 << 20);
  await eventuallyMatches(t, () => sh('web', 'timeout 3 wget -qO- http://front'), /hello from web/);
});

await t.test('nftables takes large changes, up to a limit that the error names', async (t) => {
  const commit = (bytes) => {
    const script = `const { loadNetlink } = await import('${new URL('../../../daemon/netlink/netlink.ts', import.meta.url)}');
      const table = { operation: 'addTable', family: 'ip', table: 't'.repeat(200) };
      await loadNetlink().nftablesCommit(Array(Math.ceil(${bytes} / 228)).fill(table));`;
    return host.exec([
      'env',
      'TSX_DISABLE_CACHE=1',
      process.execPath,
      `--import=${import.meta.resolve('tsx')}`,
      '--input-type=module',
      '-e',
      script,
    ]);
  };
  await t.resolves(commit(300_000));
  await t.rejects(
    commit(2.1 * Number(readFileSync('/proc/sys/net/core/wmem_max'))),
    /raise net.core.wmem_max on the host/,
  );
});

await t.test('what cannot work there is reported', async (t) => {
  await eventuallyMatches(t, eventsOf('high-user'), /user namespace without the uid 100000: choose one of 0-65535/);
  await eventuallyMatches(t, eventsOf('high-group'), /user namespace without the gid 100000/);
  await eventuallyMatches(t, eventsOf('apparmor'), /Cannot enforce AppArmor: this node runs in a user namespace/);
  await eventuallyMatches(t, eventsOf('own-users'), /hostUsers: false needs 65536 free IDs/);
});

await t.test('doctor names a container that allows no nesting', async (t) => {
  const doctor = `${node.programs.balsactl.join(' ')} doctor || true`;
  t.match(await host.exec(['sh', '-c', doctor]), /user namespace +pods run, without AppArmor/);
  // A mount that covers a part of /proc is locked in a further user namespace, as LXC's are without nesting.
  const covered = 'mount --bind /dev/null /proc/loadavg; exec unshare --map-root-user --mount sh -c "$0"';
  t.match(await host.exec(['unshare', '--mount', 'sh', '-ec', covered, doctor]), /nesting=1/);
});
