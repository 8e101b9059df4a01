import t from 'tap';
import { Image } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Container, Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { groupOf } from '../volumes/volume-groups.ts';
import { podCgroupParent } from './cgroups.ts';
import { parseResolvConf, podDns } from './dns.ts';
import { fieldValue, formatMap, resourceValue } from './downward.ts';
import { containerEnvironment } from './environment.ts';
import { expand, expandAll } from './expansion.ts';
import { hostsFile, podHostname } from './hosts-file.ts';
import { qosClass } from './qos.ts';
import { linuxResources, milliCpuToQuota, milliCpuToShares, oomScoreAdjust, podLinuxResources } from './resources.ts';
import { containerSecurityContext, thermalThrottlePaths, verifyRunAsNonRoot } from './security-context.ts';

const webPod = (spec: Partial<Pod['spec']> = {}, metadata: Pod['metadata'] = {}): Pod =>
  pod('web', { containers: [{ name: 'c' }], ...spec }, { namespace: 'shop', uid: 'u-1', ...metadata });
const facts = { podIps: ['10.0.0.5'], hostIps: ['192.0.2.1'], nodeAllocatable: { cpu: '2', memory: '4Gi' } };

t.test('references in commands and values', async (t) => {
  const values: Record<string, string> = { A: 'a', EMPTY: '', B_C: 'b' };
  const cases: [string, string][] = [
    ['$(A)', 'a'],
    ['x$(A)y$(B_C)', 'xayb'],
    ['$(EMPTY)', ''],
    ['$(NONE)', '$(NONE)'],
    ['$$(A)', '$(A)'],
    ['$$$(A)', '$a'],
    ['$A $', '$A $'],
    ['$(A', '$(A'],
    ['$($(A))', '$($(A))'],
  ];
  for (const [input, output] of cases)
    t.equal(
      expand(input, (name) => values[name]),
      output,
      input,
    );
});

const environmentOf = (fields: Partial<Container>, config: object, services: Service[] = []) =>
  containerEnvironment({ pod: webPod(), container: { name: 'c', ...fields }, facts, services, config } as never);

t.test('references do not multiply beyond what a program can get', async (t) => {
  const large = 'x'.repeat(2 ** 20);
  const config = { configMap: async () => ({ data: { large } }) };
  const tooLarge = { message: /expand to more than 8 MiB/ };
  const doubling = Array.from({ length: 24 }, () => ({ name: 'A', value: '$(A)$(A)' }));
  await t.rejects(environmentOf({ env: doubling }, config), tooLarge);
  const envFrom = Array.from({ length: 9 }, (_, index) => ({ prefix: `P${index}`, configMapRef: { name: 'm' } }));
  await t.rejects(environmentOf({ envFrom }, config), tooLarge);
  t.equal((await environmentOf({ envFrom: envFrom.slice(2) }, config)).size, 7);
  t.throws(() => expand('$(A)'.repeat(9), () => large), tooLarge);
  t.throws(() => expandAll(Array(9).fill('$(A)'), () => large), tooLarge);
});

t.test('the environment: env beats envFrom, which beats services', async (t) => {
  const service: Service = {
    metadata: { name: 'my-db', namespace: 'shop' },
    spec: {
      clusterIP: '10.96.0.7',
      ports: [
        { name: 'sql', port: 5432 },
        { port: 53, protocol: 'UDP' },
      ],
    },
  };
  const container: Container = {
    name: 'c',
    envFrom: [{ configMapRef: { name: 'm' }, prefix: 'P_' }, { secretRef: { name: 'gone', optional: true } }],
    env: [
      { name: 'P_x', value: 'own' },
      { name: 'DB', value: '$(MY_DB_SERVICE_HOST):$(MY_DB_SERVICE_PORT)' },
      { name: 'ME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
      { name: 'NOT', valueFrom: { configMapKeyRef: { name: 'm', key: 'none', optional: true } } },
    ],
  };
  const config = {
    configMap: async () => ({ metadata: {}, data: { x: 'map', y: 'why' } }),
    secret: () => Promise.reject(apiError('NotFound', 'secret "gone" not found')),
  };
  const environment = await environmentOf(container, config, [service]);
  t.match(Object.fromEntries(environment), {
    P_x: 'own',
    P_y: 'why',
    DB: '10.96.0.7:5432',
    ME: 'web',
    MY_DB_SERVICE_PORT_SQL: '5432',
    MY_DB_PORT: 'tcp://10.96.0.7:5432',
    MY_DB_PORT_53_UDP_ADDR: '10.96.0.7',
  });
  t.notOk(environment.has('NOT'));
  const env = [{ name: 'X', valueFrom: { configMapKeyRef: { name: 'm', key: 'k' } } }];
  await t.rejects(environmentOf({ env }, config), { message: "couldn't find key k in ConfigMap shop/m" });
});

t.test('the downward API', async (t) => {
  const one = webPod(
    { containers: [{ name: 'c', resources: { limits: { cpu: '1500m', memory: '1Gi' } } }] },
    { labels: { b: '2', a: 'x"y' }, annotations: { 'k/1': 'v' } },
  );
  t.equal(fieldValue(one, "metadata.annotations['k/1']", facts), 'v');
  t.equal(fieldValue(one, 'status.podIP', facts), '10.0.0.5');
  t.equal(formatMap(one.metadata?.labels), 'a="x\\"y"\nb="2"');
  t.throws(() => fieldValue(one, 'spec.secret', facts), /unsupported fieldPath/);
  const value = (resource: string, divisor?: string) =>
    resourceValue(one, { resource, containerName: 'c', ...(divisor === undefined ? {} : { divisor }) }, facts);
  t.equal(value('limits.cpu'), '2');
  t.equal(value('limits.cpu', '1m'), '1500');
  t.equal(value('limits.memory', '1Mi'), '1024');
  t.equal(value('limits.ephemeral-storage'), '0');
  t.equal(resourceValue(webPod(), { resource: 'limits.cpu', containerName: 'c' }, facts), '2', "the node's, if unset");
});

t.test('resolv.conf by policy', async (t) => {
  const host = parseResolvConf(
    'domain old\nsearch corp.example\nnameserver 9.9.9.9\n; comment\noptions rotate ndots:2\n',
  );
  const cluster = { servers: ['10.96.0.10'], domain: 'cluster.local' };
  const first = podDns(webPod(), cluster, host);
  t.strictSame(first.servers, ['10.96.0.10']);
  t.strictSame(first.searches, ['shop.svc.cluster.local', 'svc.cluster.local', 'cluster.local', 'corp.example']);
  t.strictSame(first.options, ['ndots:5']);
  t.strictSame(podDns(webPod({ dnsPolicy: 'Default' }), cluster, host).servers, ['9.9.9.9']);
  t.strictSame(podDns(webPod({ hostNetwork: true }), cluster, host).servers, ['9.9.9.9']);
  t.strictSame(podDns(webPod({ hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' }), cluster, host).servers, [
    '10.96.0.10',
  ]);
  const own = podDns(
    webPod({
      dnsPolicy: 'None',
      dnsConfig: {
        nameservers: ['1.1.1.1', '2.2.2.2', '3.3.3.3', '4.4.4.4'],
        searches: ['a'],
        options: [{ name: 'ndots', value: '1' }],
      },
    }),
    cluster,
    host,
  );
  t.strictSame(own, { servers: ['1.1.1.1', '2.2.2.2', '3.3.3.3'], searches: ['a'], options: ['ndots:1'] });
});

t.test('host name and hosts file', async (t) => {
  t.equal(podHostname(webPod({}, { name: `${'a'.repeat(62)}-.b` }), 'cluster.local').hostname, 'a'.repeat(62));
  const named = webPod({ hostname: 'h', subdomain: 's', hostAliases: [{ ip: '1.2.3.4', hostnames: ['x', 'y'] }] });
  const text = hostsFile(named, ['10.0.0.5'], 'cluster.local', '');
  t.match(text, '\n10.0.0.5\th.s.shop.svc.cluster.local\th\n');
  t.match(text, '\n# Entries added by HostAliases.\n1.2.3.4\tx\ty\n');
  t.match(hostsFile(webPod({ hostNetwork: true }), [], 'c.l', '127.0.0.1 me\n'), /host network\)\.\n127\.0\.0\.1 me/);
});

t.test('resources', async (t) => {
  t.strictSame([0, 1, 250, 1000, 1_000_000].map(milliCpuToShares), [2, 2, 256, 1024, 262_144]);
  t.strictSame([0, 1, 250, 2000].map(milliCpuToQuota), [0, 1000, 25_000, 200_000]);
  const list = (cpu: string, memory: string) => ({ cpu, memory });
  const guaranteed = webPod({ containers: [{ name: 'c', resources: { limits: list('1', '1Gi') } }] });
  const burstable = webPod({ containers: [{ name: 'c', resources: { requests: list('1', '1Gi') } }] });
  t.strictSame([guaranteed, burstable, webPod()].map(qosClass), ['Guaranteed', 'Burstable', 'BestEffort']);
  const adjust = (one: Pod) => oomScoreAdjust(one, one.spec?.containers[0] ?? { name: '' }, 4 * 1024 ** 3);
  t.strictSame([guaranteed, burstable, webPod()].map(adjust), [-997, 750, 1000]);
  t.equal(adjust(webPod({ priority: 2_000_001_000, priorityClassName: 'system-node-critical' })), -997);
  t.equal(adjust(webPod({ priority: 2_000_000_000, priorityClassName: 'system-cluster-critical' })), 1000);
  const resources = linuxResources(guaranteed, guaranteed.spec?.containers[0] ?? { name: '' }, {
    memoryBytes: 1,
    cgroup2: true,
  });
  t.match(resources, { cpuShares: 1024n, cpuQuota: 100_000n, memoryLimitInBytes: 1_073_741_824n });
  t.strictSame(resources.unified, { 'memory.oom.group': '1' });
  const withSwap = (one: Pod, cgroup2: boolean) =>
    linuxResources(one, one.spec.containers[0], { memoryBytes: 1, cgroup2, hasSwapController: () => true });
  for (const one of [guaranteed, burstable, webPod()])
    t.equal(withSwap(one, true).unified['memory.swap.max'], '0', 'no container swaps');
  const limitedSwap = (resources, spec = {}) => {
    const pod = webPod({ containers: [{ name: 'c', resources }], ...spec });
    const node = { memoryBytes: 4 * 2 ** 30, cgroup2: true, hasSwapController: () => true, swapBytes: () => 2 ** 30 };
    return linuxResources(pod, pod.spec.containers[0], node).unified['memory.swap.max'];
  };
  const requests = { memory: '1Gi' };
  t.equal(limitedSwap({ requests }), `${2 ** 28}`, 'LimitedSwap: a quarter of the memory gets a quarter of the swap');
  t.strictSame(
    [limitedSwap({}), limitedSwap({ requests, limits: requests }), limitedSwap({ requests }, { priority: 2e9 })],
    ['0', '0', '0'],
  );
  t.equal(withSwap(guaranteed, false).memorySwapLimitInBytes, 1_073_741_824n);
  const shared = webPod({
    containers: [{ name: 'c', resources: { requests: list('1', '1Gi') } }, { name: 'd' }],
    resources: { requests: list('2', '3Gi'), limits: { cpu: '2' } },
  });
  t.match(linuxResources(shared, { name: 'd' }, { memoryBytes: 4 * 1024 ** 3, cgroup2: true }), {
    cpuQuota: 200_000n,
    memoryLimitInBytes: 0n,
    oomScoreAdj: 750n,
  });
  t.match(podLinuxResources(shared), { cpuShares: 2048n, cpuQuota: 200_000n, memoryLimitInBytes: 0n });
  t.equal(podCgroupParent(burstable, false), '/kubepods/burstable/podu-1');
  t.equal(podCgroupParent(guaranteed, true), 'kubepods-podu_1.slice');
});

t.test("a pod's cgroup holds its largest init container, and the overhead", async (t) => {
  const sized = (name: string, cpu: string, memory: string) => ({
    name,
    resources: { requests: { cpu, memory }, limits: { cpu, memory } },
  });
  const mebibytes = (count: number) => BigInt(count * 2 ** 20);
  const containers = [sized('a', '100m', '32Mi'), sized('b', '400m', '32Mi')];
  const sidecar = { ...sized('s', '100m', '16Mi'), restartPolicy: 'Always' };
  const migrate = sized('i', '200m', '256Mi');
  const cgroupOf = (spec: object) => podLinuxResources(webPod({ containers, ...spec }));
  t.match(cgroupOf({ initContainers: [migrate] }), { cpuQuota: 50_000n, memoryLimitInBytes: mebibytes(256) });
  t.match(cgroupOf({ initContainers: [migrate, sidecar] }), { cpuQuota: 60_000n, memoryLimitInBytes: mebibytes(256) });
  t.match(cgroupOf({ initContainers: [sidecar, migrate] }), { memoryLimitInBytes: mebibytes(272) });
  t.match(cgroupOf({ initContainers: [{ name: 'unlimited' }] }), { cpuQuota: 0n, memoryLimitInBytes: 0n });
  const overhead = { cpu: '500m', memory: '100Mi' };
  t.match(cgroupOf({ overhead }), { cpuShares: 1024n, cpuQuota: 100_000n, memoryLimitInBytes: mebibytes(164) });
  t.match(cgroupOf({ overhead, containers: [{ name: 'unlimited' }] }), { cpuShares: 512n, memoryLimitInBytes: 0n });
});

t.test('who a container runs as', async (t) => {
  const rootImage = Image.fromPartial({ uid: { value: 0n } });
  const named = Image.fromPartial({ username: 'www' });
  const nonRoot = { securityContext: { runAsNonRoot: true } };
  const check =
    (image: Image, container: Partial<Container> = {}) =>
    () =>
      verifyRunAsNonRoot(webPod(nonRoot), { name: 'c', ...container }, image);
  t.throws(check(rootImage), {
    message: 'container has runAsNonRoot and image will run as root (pod: "web_shop(u-1)", container: c)',
  });
  t.throws(check(named), /image has non-numeric user \(www\), cannot verify user is non-root/);
  t.throws(check(rootImage, { securityContext: { runAsUser: 0 } }), /container's runAsUser breaks non-root policy/);
  const withUid = (value: bigint) => check(Image.fromPartial({ uid: { value } }));
  for (const uid of [-1n, -(2n ** 32n), 2n ** 31n, 2n ** 32n]) t.throws(withUid(uid), /image has an invalid user id/);
  for (const uid of [1n, 2n ** 31n - 1n]) t.doesNotThrow(withUid(uid));
  t.doesNotThrow(check(rootImage, { securityContext: { runAsUser: 7 } }));
  t.doesNotThrow(check(rootImage, { securityContext: { runAsNonRoot: false } }));
  const appArmorProfile = { type: 'Localhost', localhostProfile: 'strict' };
  const context = containerSecurityContext({
    pod: webPod({ securityContext: { runAsUser: 5, fsGroup: 9, supplementalGroups: [8] }, hostNetwork: true }),
    container: { name: 'c', securityContext: { appArmorProfile, allowPrivilegeEscalation: false } },
    image: rootImage,
    seccompDirectory: '/s/',
  });
  t.match(context, { runAsUser: { value: 5n }, supplementalGroups: [9n, 8n], noNewPrivs: true });
  t.match(context, { apparmor: { localhostRef: 'strict' }, apparmorProfile: 'localhost/strict' });
  t.equal(context.namespaceOptions?.network, 2);
});

t.test("a Localhost profile needs a name, which is relative to the node's directory for seccomp", async (t) => {
  const contextWith = (securityContext: Container['securityContext']) => () =>
    containerSecurityContext({
      pod: webPod(),
      container: { name: 'c', securityContext },
      image: Image.fromPartial({}),
      seccompDirectory: '/s/',
    });
  for (const field of ['seccompProfile', 'appArmorProfile'])
    for (const localhostProfile of ['', undefined])
      t.throws(contextWith({ [field]: { type: 'Localhost', localhostProfile } }), {
        message: `localhostProfile must be set if ${field} type is Localhost`,
      });
  t.throws(contextWith({ seccompProfile: { type: 'Newer' } }), /unsupported seccompProfile type "Newer"/);
  const seccompProfile = { type: 'Localhost', localhostProfile: 'a/b.json' };
  t.equal(contextWith({ seccompProfile })().seccomp?.localhostRef, '/s/a/b.json');
});

t.test("each CPU's thermal counters are masked", async (t) => {
  const cpus = t.testdir({ cpu0: { thermal_throttle: {} }, cpu1: {}, cpufreq: { thermal_throttle: {} } });
  t.strictSame(thermalThrottlePaths(cpus), [`${cpus}/cpu0/thermal_throttle`]);
  t.strictSame(thermalThrottlePaths(`${cpus}/none`), []);
});

t.test("a volume's group that would wrap to root's is passed over", async (t) => {
  const groupFor = (gid: string) => groupOf({ metadata: { annotations: { 'pv.beta.kubernetes.io/gid': gid } } });
  t.strictSame(['7', '4294967296', '-1'].map(groupFor), [7, undefined, undefined]);
});
