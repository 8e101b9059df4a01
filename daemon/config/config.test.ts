import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ConfigError, configFromArguments } from './config.ts';

t.test('a flag beats the environment, which beats the file, which beats the default', async (t) => {
  const file = join(t.testdir(), 'balsad.yaml');
  writeFileSync(file, 'apiPort: 7001\nkubeletPort: 7002\nclusterDomain: from.file\n');
  const config = configFromArguments(['--config', file, '--api-port', '7003'], {
    BALSA_API_PORT: '7004',
    BALSA_KUBELET_PORT: '7005',
  });
  t.equal(config.apiPort, 7003);
  t.equal(config.kubeletPort, 7005);
  t.equal(config.clusterDomain, 'from.file');
  t.equal(config.controlPort, 6440);
});

t.test('what depends on other options follows them', async (t) => {
  t.equal(configFromArguments(['--service-cidr', '10.112.0.0/16']).clusterDns, '10.112.0.10');
  t.same(configFromArguments(['--role', 'agent']).role, ['agent']);
  t.equal(configFromArguments(['--request-timeout', '1m30s']).requestTimeout, 90_000);
});

t.test('durations are written as in Go', async (t) => {
  const read = (text: string): number =>
    configFromArguments(['--node-monitor-grace-period', text]).nodeMonitorGracePeriod;
  t.equal(read('1m30s'), 90_000);
  t.equal(read('1.5h'), 5_400_000);
  t.equal(read('250ms'), 250);
  t.equal(configFromArguments([]).nodeMonitorGracePeriod, 50_000);
  t.equal(configFromArguments([]).certificateLifetime, 90 * 86_400_000);
});

t.test('a bad value names its source and the rule', async (t) => {
  const cases: [string[], NodeJS.ProcessEnv, RegExp][] = [
    [['--api-port', '70000'], {}, /^--api-port: "70000" is not a whole number from 0 to 65535$/],
    [[], { BALSA_POD_CIDR: '10.0.0.0/33' }, /^BALSA_POD_CIDR: "10\.0\.0\.0\/33" is not a CIDR/],
    [['--role', 'king'], {}, /^--role: "king" is not one of server, agent$/],
    [['--node-name', 'Not_A_Name'], {}, /--node-name: .* is not a DNS-1123 subdomain/],
    [['--node-port-range', '40-30'], {}, /--node-port-range/],
    [['--request-timeout', '5 minutes'], {}, /is not a duration such as 1m30s$/],
    [['--node-ip', 'nowhere'], {}, /--node-ip: "nowhere" is not an IP address/],
    [['--api-address=10.0.0.1', '--node-ip=10.0.0.1'], {}, /--api-address: 10\.0\.0\.1 is this node's own/],
    [['--api-address=10.0.0.9', '--load-balancer-pool=10.0.0.8/29'], {}, /--api-address: .* Services are given/],
    [['--certificate-lifetime', '1s'], {}, /--certificate-lifetime: .* at least ten seconds/],
    [['--config', '/nonexistent.yaml'], {}, /--config: cannot read/],
    [['--node-monitor-period', '5'], {}, /^--node-monitor-period: "5" is not a duration such as 1m30s$/],
    [['--node-eviction-rate=-1'], {}, /^--node-eviction-rate: "-1" is not a number from 0 up$/],
    [['--pod-cidr', '10.244.0.0/16,10.245.0.0/16'], {}, /^--pod-cidr: .* nor one of each family/],
    [['--pod-cidr', '10.244.0.0/16,fd00::/56'], {}, /either both have an IPv6 range, or none has/],
    [['--nodeport-addresses=primary,10.0.0.1'], {}, /"10.0.0.1" is neither a CIDR/],
    [['--nodeport-addresses=10.0.0.0/0008'], {}, /is neither a CIDR/],
    [['--ingress-bind-address=10.0.0.0/8'], {}, /^--ingress-bind-address: .* is not an IP address/],
    [['--node-cidr-mask-size', '8'], {}, /must lie between 17 and 30/],
  ];
  for (const [args, environment, message] of cases)
    t.throws(() => configFromArguments(args, environment), { name: 'ConfigError', message });
  const file = join(t.testdir(), 'balsad.yaml');
  writeFileSync(file, 'apiport: 1\n');
  t.throws(
    () => configFromArguments(['--config', file]),
    new ConfigError(`${file}:1: unknown option "apiport": write apiPort`),
  );
});

t.test('a config file means the same however it was saved', async (t) => {
  const file = join(t.testdir(), 'balsad.yaml');
  const read = (content: string | Buffer) => {
    writeFileSync(file, content);
    return configFromArguments(['--config', file]);
  };
  const text = 'nodeName: no\ntlsSan:\nanonymousAuth: no\nrole:\n  - agent\n';
  for (const saved of [
    text,
    `\uFEFF${text}---\n`,
    text.replaceAll('\n', '\r'),
    Buffer.from(`\uFEFF${text}`, 'utf16le'),
  ]) {
    const { nodeName, tlsSan, anonymousAuth, role } = read(saved);
    t.strictSame([nodeName, tlsSan, anonymousAuth, role], ['no', [], false, ['agent']]);
  }
  t.throws(() => read('role:\n  - agent\n apiPort: 1\n'), { name: 'ConfigError', message: /balsad\.yaml:3: / });
  t.throws(() => read('tlsSan:\n  a: b\n'), /tlsSan: .* is not a list of strings/);
});
