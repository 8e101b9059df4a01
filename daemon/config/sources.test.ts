import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { configFromArguments, loadConfig, resolveConfig } from './config.ts';
import { environmentWarnings, givenOptions } from './sources.ts';

t.test('an error in the configuration file names file, line and key', async (t) => {
  const config = join(t.testdir(), 'balsad.yaml');
  for (const line of [
    'nodeName: Not_A_Name',
    'apiPort: many',
    'nodeTaint: [a]',
    'role: []',
    'loadBalancerPool: x',
    'evictionHard: {a: 1}',
    'etcdS3Bucket: b',
    'podCidr: 10.244.0.0/16,fd00::/56',
  ]) {
    writeFileSync(config, `\uFEFF# A node\r\nmaxPods: 5 # few\r\n${line}\r\n`);
    t.throws(() => loadConfig({ config }, {}), { message: `${config}:3: ${line.split(':')[0]}` });
  }
  writeFileSync(config, 'nodeName: good\n');
  t.throws(() => loadConfig({ config, nodeName: '_' }, {}), { message: /^--node-name: / });
});

t.test('a variable is traced to the environment file only if that set it', async (t) => {
  const file = join(t.testdir({ balsad: '# Options\nBALSA_NODE_NAME="A"\r\nBALSA_TLS_SAN="a" # b\n' }), 'balsad');
  const load = (name: string) => () => resolveConfig(givenOptions({}, { BALSA_NODE_NAME: name }, file));
  t.throws(load('A'), { message: `${file}:2: BALSA_NODE_NAME: "A" is not` });
  t.throws(load('B'), { message: /^BALSA_NODE_NAME: "B" is not/ });
  t.match(environmentWarnings({ BALSA_TLS_SAN: 'a# b' }, file), [`${file}:3: BALSA_TLS_SAN: the text after #`]);
  t.strictSame(environmentWarnings({ BALSA_OIDC_USERNAME_PREFIX: 'issuer#' }, file), []);
});

t.test('the join port is refused wherever it is set', async (t) => {
  const config = join(t.testdir({ 'balsad.yaml': 'joinPort: 7441\n' }), 'balsad.yaml');
  t.throws(() => configFromArguments(['--join-port=7441']), { message: /^--join-port: this option is gone/ });
  t.throws(() => loadConfig({}, { BALSA_JOIN_PORT: '7441' }), { message: /^BALSA_JOIN_PORT: this option is gone/ });
  t.throws(() => loadConfig({ config }, {}), { message: /:1: joinPort: this option is gone/ });
});

t.test('lines that systemd skips are reported', async (t) => {
  const file = join(
    t.testdir({ balsad: '\uFEFFBALSA_ROLE=agent\n# export BALSA_JOIN=a\nexport BALSA_JOIN=b\n' }),
    'balsad',
  );
  t.match(environmentWarnings({}, file), [/:1: BALSA_ROLE: .* byte order mark/, /:3: BALSA_JOIN: .* "export"/]);
});

t.test('variables whose value is dropped are reported', async (t) => {
  const file = join(t.testdir({ balsad: 'BALSA_DISABLE=dns\nBALSA_COLOUR=red\nBALSA_DISABLE=helm\n' }), 'balsad');
  const environment = { BALSA_VERSION: '1', BALSA_MAX_POD: '5', BALSA_CLUSTER_CIDR: 'x', BALSA_COLOUR: 'red' };
  t.match(environmentWarnings(environment, file), [
    /write BALSA_MAX_PODS$/,
    /write BALSA_POD_CIDR$/,
    /:2: BALSA_COLOUR is ignored/,
    /:1: BALSA_DISABLE is ignored, because line 3/,
  ]);
});
