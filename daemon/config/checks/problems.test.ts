import { once } from 'node:events';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import t from 'tap';
import { findOption } from '../cluster-settings.ts';
import { resolveConfig } from '../config.ts';
import { givenOptions } from '../sources.ts';
import type { Severity } from './check.ts';
import { allChecks, isRefused, listenProblem, optionProblems } from './problems.ts';

const directory = t.testdir({ text: 'text', 'resolv.conf': 'nameserver 192.0.2.1\n' });
const [text, none] = [`${directory}/text`, `${directory}/none`];

function configOf(flags: string, environment = {}) {
  const given = [...flags.matchAll(/--([\w-]+)=(\S*)/g)].map(([, flag, value]) => [findOption(flag!)!.name, value]);
  const base = { BALSA_DATA_DIR: `${directory}/data`, BALSA_NODE_IP: '127.0.0.1', ...environment };
  return resolveConfig(givenOptions(Object.fromEntries(given), base, none));
}

const cases: [flags: string, Severity, RegExp][] = [
  ['--control-port=6443', 'refuse', /^--api-port and --control-port: both are 6443/],
  ['--ingress-http-port=10250', 'warn', /^--kubelet-port and --ingress-http-port: both/],
  ['--store-peer-port=0', 'warn', /port 0/],
  ['--service-cidr=10.244.0.0/16', 'refuse-new', /overlap/],
  ['--pod-cidr=10.0.0.0/8', 'warn', /overlap/],
  ['--pod-cidr=127.0.0.0/16', 'refuse-new', /loopback/],
  ['--service-cidr=224.0.0.0/16', 'refuse-new', /multicast/],
  ['--pod-cidr=10.1.0.0/16,fd00:1::/112 --service-cidr=10.2.0.0/16,fd00:2::/112', 'refuse-new', /than the \/64/],
  ['--cluster-dns=10.5.0.10', 'warn', /outside 10.96.0.0\/12/],
  ['--cluster-dns=10.96.0.1', 'refuse-new', /the Service kubernetes/],
  ['--cluster-domain=.local', 'refuse-new', /not a DNS name/],
  ['--tls-san=https://api.test:6443', 'warn', /without a scheme/],
  ['--node-ip=0.0.0.0', 'warn', /no node can reach/],
  ['--node-ip=203.0.113.77', 'warn', /^--node-ip: this host does not have/],
  ['--node-ipv6=2001:db8::77', 'warn', /^--node-ipv6: this host does not have/],
  ['--node-ipv6=127.0.0.1', 'warn', /not an IPv6 address/],
  ['--bind-address=127.0.0.2', 'warn', /nothing listens on the node's address/],
  ['--request-timeout=0s', 'refuse-new', /0s cannot work/],
  ['--request-timeout=1000h', 'refuse-new', /cannot work/],
  ['--node-monitor-period=0s', 'warn', /cannot work/],
  ['--certificate-lifetime=2000000h', 'warn', /cannot work/],
  ['--node-monitor-grace-period=5s', 'warn', /become NotReady/],
  ['--unhealthy-zone-threshold=55', 'warn', /never reached/],
  ['--max-requests-inflight=0 --max-mutating-requests-inflight=0', 'warn', /their sum/],
  ['--history-max-bytes=256m', 'warn', /at least 1Mi/],
  ['--authorization-mode=Node', 'warn', /add RBAC/],
  ['--oidc-signing-algs=RS256,HS256', 'warn', /"HS256"/],
  ['--oidc-required-claim=org', 'warn', /claim=value/],
  ['--oidc-username-claim=', 'warn', /name a user/],
  ['--oidc-issuer-url=https://a.test/.well-known/openid-configuration', 'warn', /claim iss/],
  ['--max-pods=254', 'advise', /addresses for 253.* --node-cidr-mask-size 23$/],
  ['--node-cidr-mask-size=26', 'advise', /accepts 110 pods.* --max-pods 61/],
  ['--shutdown-delay-duration=1m', 'advise', /after 30s/],
  ['--oidc-required-claim=a=1,a=2', 'advise', /a has several values/],
  ['--node-label=a=1,b=1,a=2', 'warn', /a has several values/],
  ['--system-reserved=cpu=100m,memory=512m', 'warn', /512m for memory is counted in bytes/],
  ['--eviction-hard=nodefs.available<10', 'warn', /counted in bytes/],
  ['--eviction-soft=nodefs.available<5% --eviction-soft-grace-period=nodefs.available=1m', 'warn', /no grace period/],
  ['--ingress-bind-address=203.0.113.77', 'warn', /not an address of this host/],
  ['--nodeport-addresses=203.0.113.0/24', 'warn', /no node port/],
  ['--max-pods=0', 'warn', /no pod/],
  ['--pod-max-pids=2', 'warn', /no container/],
  ['--allowed-unsafe-sysctls=vm.max_map_count', 'warn', /set it on the host/],
  ['--container-runtime-endpoint=tcp://127.0.0.1:1', 'warn', /absolute path/],
  [`--container-runtime-endpoint=unix://${text}`, 'warn', /is not a socket/],
  ['--system-reserved=memory=1Pi', 'refuse', /no memory is left/],
  ['--eviction-hard=memory.available<1Pi', 'refuse', /no memory is left/],
  ['--kube-reserved=cpu=50000', 'refuse', /no cpu is left/],
  [`--run-dir=${text}`, 'refuse', /is not a directory/],
  [`--manifests-dir=${none}`, 'warn', /^--manifests-dir: .*none does not exist/],
  [`--images-dir=${text}`, 'warn', /is not a directory/],
  [`--pod-logs-dir=${text}/logs`, 'warn', /is below a file/],
  [`--oidc-ca-file=${text}`, 'warn', /no PEM certificate/],
  [`--resolv-conf=${text}`, 'warn', /no nameserver/],
  [`--registry-auth-file=${text}`, 'warn', /not JSON/],
  [`--private-registry=${directory}`, 'warn', /is a directory/],
  [`--audit-log-path=${directory}`, 'warn', /is a directory/],
];

t.test('a value that cannot work has one problem', async (t) => {
  for (const [flags, severity, message] of cases) {
    const found = optionProblems(configOf(flags));
    t.match([found.length, ...found], [1, { check: { severity: new RegExp(`^${severity}$`) }, message }], flags);
  }
});

t.test('values that work have none', async (t) => {
  for (const flags of [
    '',
    '--max-pods=253 --nodeport-addresses=primary --eviction-hard=memory.available<0,nodefs.inodesFree<100',
    '--max-pods=500 --node-cidr-mask-size=23',
    '--max-pods=500 --disable=network',
    '--eviction-soft=nodefs.available<20% --eviction-soft-grace-period=nodefs.available=1m',
    '--join=server --control-port=10250 --request-timeout=0s',
    `--role=server --kubelet-port=6443 --resolv-conf=${none}`,
    '--store-endpoints=http://127.0.0.1:2379 --control-port=2380',
    '--ingress-http-port=0 --ingress-https-port=0 --api-relay-port=0',
    '--disable=network,dns --pod-cidr=10.0.0.0/8 --cluster-dns=169.254.20.10',
    '--tls-san=*.api.test,fd00::1,API.test --allowed-unsafe-sysctls=net.*,kernel.msgmax',
    `--resolv-conf=${directory}/resolv.conf --pod-logs-dir=${none} --bind-address=127.0.0.1`,
  ])
    t.same(optionProblems(configOf(flags)), [], flags);
});

t.test('a problem names its source, and stops no cluster that has run with it', async (t) => {
  const [problem] = optionProblems(configOf('', { BALSA_SERVICE_CIDR: '10.244.0.0/16' }));
  t.match(problem!.message, /^--pod-cidr and BALSA_SERVICE_CIDR: /);
  t.same([isRefused(problem!, true), isRefused(problem!, false)], [true, false]);
  t.throws(() => configOf('', { BALSA_SERVICE_CIDR: '10.96.0.0/29' }), /BALSA_SERVICE_CIDR: .* too small/);
});

t.test('a file that the cluster stores is judged by its text', async (t) => {
  const config = { ...configOf(''), oidcCaFile: none };
  t.same(optionProblems(config, allChecks, { oidcCaFile: '-----BEGIN CERTIFICATE-----' }), []);
  t.match(optionProblems(config, allChecks, { oidcCaFile: 'text' }), [{ message: /no PEM/ }]);
});

t.test('a port that cannot be had', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close());
  const agent = (address: string, port: number) =>
    listenProblem(configOf(`--role=agent --bind-address=${address} --kubelet-port=${port}`));
  t.match(await agent('127.0.0.1', (server.address() as AddressInfo).port), /^--kubelet-port: port \d+ is in use/);
  t.match(await agent('203.0.113.77', 0), /^--bind-address: this host cannot listen on 203.0.113.77/);
  t.equal(await agent('127.0.0.1', 0), undefined);
});

t.test('backups need rsync on a node that runs pods', async (t) => {
  const { restore } = t.capture(fs, 'accessSync', () => {
    throw new Error('no such program');
  });
  syncBuiltinESMExports();
  t.teardown(() => {
    restore();
    syncBuiltinESMExports();
  });
  const problems = (flags: string) => optionProblems(configOf(flags)).map(({ message }) => message);
  t.match(problems(`--backup-config=${text}`), [/rsync is not installed/]);
  t.strictSame(problems(`--backup-config=${text} --role=server`), []);
  t.strictSame(problems(''), []);
});
