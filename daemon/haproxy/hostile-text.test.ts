import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import t from 'tap';
import { gatewayRouting } from '../gateway/routing.ts';
import { honouredAnnotations } from '../ingress/annotations.ts';
import { readHostRecord } from '../ingress/host-owners.ts';
import { ingressRouting } from '../ingress/routing.ts';
import { configFiles, haproxyConfig } from './haproxy-config.ts';
import { safeRegex } from './regex.ts';
import { InvalidValue } from './routing.ts';

const seed = Number(process.env['BALSA_SEED'] ?? 1);
/** If it shows up as a word of its own, text has become configuration. */
const canary = 'INJECTED';
const syntax = [
  ...' \t\n\r\0"\'#\\$%{}[]()<>,;:|&!?*+^.-/=@~`é😀',
  '$HOME',
  '%[src]',
  '$1',
  '$host',
  '\\x0a',
  ' if ',
  ' -f ',
  '(*',
  'a',
  '0',
];
const hostile = fc
  .array(fc.constantFrom(...syntax, ` ${canary} `, `\n${canary}\n`), { maxLength: 4 })
  .map((parts) => parts.join(''));
/** Mostly text that validation lets through, so that the encoding is reached. */
const after = (...starts: string[]) => fc.tuple(fc.constantFrom(...starts), hostile).map((parts) => parts.join(''));

const userNames = await fc.sample(hostile, { seed, numRuns: 400 });

const references = {
  service: (key) =>
    key === 'n/s' ? { metadata: { namespace: 'n', name: 's' }, spec: { ports: [{ port: 80 }] } } : undefined,
  slicesOf: () => [],
  configMap: () => undefined,
  secret: (key) => {
    const names = userNames.slice(40 * (key.length % 10)).slice(0, 40);
    const auth = names.map((name, index) => `${name}:${index % 2 ? 'abJnggxhB/yWI' : '{PLAIN}x'}`).join('\n');
    return { metadata: {}, data: { auth: Buffer.from(auth).toString('base64') } };
  },
};

function assertSafe(t, routing, atLeast: number): void {
  const settings = {
    socket: '/run/x.sock',
    metricsPort: 0,
    ipv6: false,
    defaultCertificate: '',
    trustedProxies: ['10.0.0.0/8'],
    proxyProtocol: true,
    accessLog: true,
  };
  const config = haproxyConfig(routing, settings);
  t.ok(config.backends.size > atLeast, `${config.backends.size} different actions got through`);
  const directory = t.testdir();
  for (const [name, text] of configFiles(config, new Map())) {
    writeFileSync(join(directory, name), text);
    // A user's name is one word, and may begin with the canary.
    t.notOk(new RegExp(`(^|(?<!  user)\\s)${canary}|[^\\n -~]`).test(text), name);
  }
  const { status, stderr } = spawnSync('haproxy', ['-c', '-f', 'haproxy.cfg'], { cwd: directory, encoding: 'utf8' });
  t.equal(status, 0, stderr);
  t.notMatch(stderr, /WARNING.*(parsing|backend|frontend)/);
}

t.test('HAProxy accepts any annotation and path, and none is read as its configuration', async (t) => {
  const enabling = {
    'enable-cors': 'true',
    affinity: 'cookie',
    'auth-url': 'http://a.test/',
    'auth-type': 'basic',
    'auth-secret': 's',
    'limit-rps': '1',
    'proxy-body-size': '1m',
    'use-regex': 'true',
  };
  const valueAndPath = fc.tuple(after('', 'a', '/', 'https://a.test/', '10.0.0.1'), after('/', '/(.*)'));
  const samples = await Promise.all(
    honouredAnnotations.map((_, first) => fc.sample(valueAndPath, { seed: seed + first, numRuns: 20 })),
  );
  const ingresses = honouredAnnotations.flatMap((name, first) =>
    samples[first].flatMap(([value, path], index) => {
      const host = `h${first}-${index}`;
      const make = (suffix, annotations) => ({
        metadata: {
          namespace: 'n',
          name: host + suffix,
          annotations: Object.fromEntries(
            Object.entries(annotations).map(([key, text]) => [`nginx.ingress.kubernetes.io/${key}`, text]),
          ),
        },
        spec: {
          rules: [
            {
              host,
              http: {
                paths: [path, '/'].map((one) => ({
                  path: one,
                  backend: { service: { name: 's', port: { number: 80 } } },
                })),
              },
            },
          ],
        },
      });
      if (!name.startsWith('canary'))
        return make('', { ...(/^(cors|session|auth|limit)/.test(name) && enabling), [name]: value });
      return [make('', {}), make('-canary', { canary: 'true', 'canary-by-header': 'x', [name]: value })];
    }),
  );
  assertSafe(
    t,
    ingressRouting({ ingresses, recorded: readHostRecord(undefined), references, httpPort: 80, httpsPort: 0 }),
    200,
  );
});

t.test('HAProxy accepts any snippet', async (t) => {
  const forms = [
    'add_header X-A @;',
    'more_set_headers @;',
    'proxy_set_header X-A @;',
    'set $a @; return 302 $a;',
    'default_type @; return 200 @;',
    'rewrite (.*) @ last;',
    'rewrite @ /$1 break;',
  ];
  const blocks = [
    '%',
    'location @ { % }',
    'location ~ @ { deny all; % }',
    'if ($uri = @) { % }',
    'if ($args ~ @) { % }',
  ];
  const snippet = fc
    .tuple(fc.constantFrom(...blocks), fc.constantFrom(...forms), after('', '/', 'a:'))
    .map(([block, form, text]) =>
      block.replace('%', () => form).replaceAll('@', () => `"${text.replace(/["\\]/g, '\\$&')}"`),
    );
  const paths = [{ backend: { service: { name: 's', port: { number: 80 } } } }];
  const ingresses = (await fc.sample(snippet, { seed, numRuns: 300 })).map((text, index) => ({
    metadata: {
      namespace: 'n',
      name: `h${index}`,
      annotations: { [`nginx.ingress.kubernetes.io/${index % 2 ? 'server' : 'configuration'}-snippet`]: text },
    },
    spec: { rules: [{ host: `h${index}`, http: { paths } }] },
  }));
  assertSafe(
    t,
    ingressRouting({ ingresses, recorded: readHostRecord(undefined), references, httpPort: 80, httpsPort: 0 }),
    100,
  );
});

t.test('HAProxy accepts any route, also one that no schema has checked', async (t) => {
  const rarely = (usual, odd) => fc.oneof({ weight: 12, arbitrary: usual }, odd);
  const junk = fc.jsonValue({ maxDepth: 1 });
  const name = rarely(fc.constant('x-a'), fc.oneof(hostile, junk));
  const text = rarely(after('a', '/'), junk);
  const type = fc.constantFrom('Exact', 'RegularExpression');
  const pairs = rarely(fc.array(fc.record({ type, name, value: text }), { maxLength: 1 }), junk);
  const path = fc.record({
    type: fc.constantFrom('ReplaceFullPath', 'ReplacePrefixMatch'),
    replaceFullPath: text,
    replacePrefixMatch: text,
  });
  const target = fc.record({ hostname: name, path, port: rarely(fc.constant(1), junk) }, { requiredKeys: [] });
  const filter = fc.oneof(
    fc.record({
      type: fc.constant('RequestHeaderModifier'),
      requestHeaderModifier: fc.record({ set: pairs, remove: fc.array(name, { maxLength: 1 }) }),
    }),
    fc.record({ type: fc.constant('ResponseHeaderModifier'), responseHeaderModifier: fc.record({ add: pairs }) }),
    fc.record({ type: fc.constant('RequestRedirect'), requestRedirect: target }),
    fc.record({ type: fc.constant('URLRewrite'), urlRewrite: target }),
  );
  const method = rarely(
    fc.oneof(fc.constant('GET'), fc.record({ type, service: text, method: text }, { requiredKeys: [] })),
    junk,
  );
  const match = fc.record(
    {
      path: fc.record({ type, value: after('/') }, { requiredKeys: ['value'] }),
      headers: pairs,
      queryParams: pairs,
      method,
    },
    { requiredKeys: [] },
  );
  const backend = fc.record({ name: fc.constant('s'), port: fc.constant(80), weight: rarely(fc.nat(3), junk) });
  const rule = fc.record({
    matches: rarely(fc.array(match, { maxLength: 1 }), junk),
    filters: rarely(fc.tuple(filter), junk),
    backendRefs: rarely(fc.tuple(backend, backend), junk),
  });
  const spec = fc.record({
    parentRefs: rarely(fc.constant([{ name: 'g' }]), junk),
    hostnames: rarely(fc.tuple(name), junk),
    rules: rarely(fc.tuple(rule), junk),
  });
  const routes = (await fc.sample(spec, { seed, numRuns: 3000 })).map((one, index) => ({
    kind: index % 3 ? 'HTTPRoute' : 'GRPCRoute',
    metadata: { namespace: 'n', name: `r${index}` },
    spec: one,
  }));
  const listener = fc.record({
    name,
    hostname: fc.oneof(name, junk),
    port: fc.oneof(fc.constant(81), junk),
    protocol: fc.constantFrom('HTTP', 'HTTPS', null),
    tls: junk,
    allowedRoutes: junk,
  });
  const gateway = (name, listeners) => ({
    kind: 'Gateway',
    metadata: { namespace: 'n', name },
    spec: { gatewayClassName: 'c', listeners },
  });
  const snapshot = {
    classes: [{ metadata: { name: 'c' }, spec: { controllerName: 'balsa.io/gateway' } }],
    gateways: [
      gateway('g', [{ name: 'http', port: 80, protocol: 'HTTP' }]),
      ...(await fc.sample(fc.oneof(fc.tuple(listener), junk), { seed, numRuns: 200 })).map((one, index) =>
        gateway(`g${index}`, one),
      ),
    ],
    routes,
    grants: [],
    listenerSets: [],
    policies: [],
    labelsOf: () => ({}),
  };
  assertSafe(t, gatewayRouting(snapshot, references), 100);
});

t.test('a regular expression matches the same after it is written again', async (t) => {
  const pattern = fc.array(
    fc.constantFrom(...'ab/.-*+?|()^$ "\'#', '[a-b]', '[^/]', '\\.', '\\d', '{1,2}', '(?:', '(?!'),
    { maxLength: 7 },
  );
  const subject = fc.string({ unit: fc.constantFrom(...'ab/.-1 "\'#'), maxLength: 4 });
  await fc.assert(
    fc.property(pattern, fc.array(subject, { minLength: 10 }), (parts, subjects) => {
      let source: string;
      try {
        source = safeRegex(parts.join(''), 'none').source;
      } catch (error) {
        return error instanceof InvalidValue;
      }
      const [given, written] = [parts.join(''), source.replace(/^\(\*\w+=\d+\)/, '')].map((one) => new RegExp(one));
      return subjects.every((text) => given.test(text) === written.test(text));
    }),
    { seed, numRuns: 3000 },
  );
  for (const refused of ['(a)\\1', '(?R)', '(*ACCEPT)', 'a)|(b', '\\Qa', '[[:alpha:]]', '[a', 'a\\'])
    t.throws(() => safeRegex(refused, 'whole'), /^regular expression/, refused);
});
