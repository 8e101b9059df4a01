import t from 'tap';
import { pod } from '../../../apimachinery/testing/objects.ts';
import type { PodSpec } from '../../../apimachinery/types/core-v1.ts';
import { serveApi } from '../../testing/serve-api.ts';
import { clausesOf } from '../../validation/testing/rules.ts';
import { violations } from './checks.ts';
import { noPodSecurityConfig } from './configuration.ts';
import { podSecurity } from './pod-security.ts';
import { describeLevel, latest, policyOf } from './policy.ts';

const prefix = 'pod-security.kubernetes.io/';
const plain: PodSpec = { containers: [{ name: 'c', image: 'i' }] };
const hardened: PodSpec = {
  securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
  containers: [
    {
      name: 'c',
      image: 'i',
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    },
  ],
};
const restrictedText =
  'allowPrivilegeEscalation != false (container "c" must set securityContext.allowPrivilegeEscalation=false), ' +
  'unrestricted capabilities (container "c" must set securityContext.capabilities.drop=["ALL"]), ' +
  'runAsNonRoot != true (pod or container "c" must set securityContext.runAsNonRoot=true), ' +
  'seccompProfile (pod or container "c" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")';

t.test('labels', async (t) => {
  const policy = policyOf({ [`${prefix}enforce`]: 'restricted', [`${prefix}enforce-version`]: 'v1.24' });
  t.equal(describeLevel(policy.enforce), 'restricted:v1.24');
  t.equal(describeLevel(policy.warn), 'restricted:v1.24', 'warn follows a stricter enforce');
  t.equal(describeLevel(policy.audit), 'privileged:latest');
  const wrong = policyOf({ [`${prefix}enforce`]: 'strict', [`${prefix}warn-version`]: '1.2' });
  t.equal(wrong.enforce.level, 'restricted', 'what cannot be read is taken for the strictest');
  t.same(clausesOf(wrong.errors), [
    `metadata.labels[${prefix}enforce]: Invalid value: "strict": must be one of privileged, baseline, restricted`,
    `metadata.labels[${prefix}warn-version]: Invalid value: "1.2": must be "latest" or "v1.x"`,
  ]);
});

t.test('rules', async (t) => {
  const of = (level: 'baseline' | 'restricted', spec: PodSpec, minor = latest, annotations = {}) =>
    violations({ level, minor }, { annotations }, spec).map(({ reason, detail }) => `${reason} (${detail})`);
  const container = (extra: object): PodSpec => ({ containers: [{ name: 'c', image: 'i', ...extra }] });
  t.same(of('baseline', plain), []);
  t.same(of('restricted', hardened), []);
  t.equal(of('restricted', plain).join(', '), restrictedText);
  const cases: [PodSpec, string][] = [
    [{ ...plain, hostNetwork: true, hostPID: true }, 'host namespaces (hostNetwork=true, hostPID=true)'],
    [
      container({ securityContext: { privileged: true } }),
      'privileged (container "c" must not set securityContext.privileged=true)',
    ],
    [container({ ports: [{ containerPort: 1, hostPort: 80 }] }), 'hostPort (container "c" uses hostPort 80)'],
    [
      {
        ...plain,
        volumes: [
          { name: 'a', hostPath: { path: '/' } },
          { name: 'b', hostPath: { path: '/x' } },
        ],
      },
      'hostPath volumes (volumes "a", "b")',
    ],
    [
      container({ securityContext: { capabilities: { add: ['SYS_ADMIN', 'NET_ADMIN'] } } }),
      'non-default capabilities (container "c" must not include "NET_ADMIN", "SYS_ADMIN" in securityContext.capabilities.add)',
    ],
    [
      { ...plain, securityContext: { sysctls: [{ name: 'kernel.msgmax', value: '1' }] } },
      'forbidden sysctls (kernel.msgmax)',
    ],
    [
      { ...plain, securityContext: { seccompProfile: { type: 'Unconfined' } } },
      'seccompProfile (pod must not set securityContext.seccompProfile.type to "Unconfined")',
    ],
    [
      { ...plain, securityContext: { seLinuxOptions: { type: 'x', user: 'u' } } },
      'seLinuxOptions (pod set forbidden securityContext.seLinuxOptions: type "x"; user may not be set)',
    ],
    [
      container({ livenessProbe: { httpGet: { port: 1, host: 'a' } } }),
      'probe or lifecycle host (container "c" uses probe or lifecycle host "a")',
    ],
  ];
  for (const [spec, text] of cases) t.same(of('baseline', spec), [text]);
  t.same(of('baseline', cases.at(-1)![0], 33), [], 'a rule that the version does not have yet');
  t.same(of('baseline', { ...plain, securityContext: { sysctls: [{ name: 'net.ipv4.tcp_rmem', value: '1' }] } }, 31), [
    'forbidden sysctls (net.ipv4.tcp_rmem)',
  ]);
  for (const name of ['net.ipv4.tcp_slow_start_after_idle', 'net.ipv4.tcp_notsent_lowat']) {
    const tuned = { ...plain, securityContext: { sysctls: [{ name, value: '1' }] } };
    t.same([of('baseline', tuned, 36), of('baseline', tuned, 37)], [[`forbidden sysctls (${name})`], []]);
  }
  t.same(of('restricted', { ...hardened, volumes: [{ name: 'v', nfs: { server: 's', path: '/' } }] }), [
    'restricted volume types (volume "v" uses restricted volume type "nfs")',
  ]);
  t.same(of('baseline', plain, latest, { 'container.apparmor.security.beta.kubernetes.io/c': 'unconfined' }), [
    'forbidden AppArmor profile (container.apparmor.security.beta.kubernetes.io/c="unconfined")',
  ]);
});

t.test('each rule holds from its version on, for every sort of container', async (t) => {
  const [container] = hardened.containers;
  const withContext = (more: object, list = 'containers', pod: object = {}): PodSpec => ({
    ...hardened,
    ...pod,
    [list]: [{ ...container, securityContext: { ...container!.securityContext, ...more } }],
  });
  const breaks = (level: 'baseline' | 'restricted', minor: number, spec: PodSpec, annotations = {}) =>
    violations({ level, minor }, { annotations }, spec).map(({ reason }) => reason);
  const rules: [level: 'baseline' | 'restricted', since: number, context: object, reason: string][] = [
    ['baseline', 0, { privileged: true }, 'privileged'],
    ['baseline', 0, { procMount: 'Unmasked' }, 'procMount'],
    ['baseline', 0, { appArmorProfile: { type: 'Unconfined' } }, 'forbidden AppArmor profile'],
    ['baseline', 0, { seLinuxOptions: { role: 'r' } }, 'seLinuxOptions'],
    ['baseline', 0, { windowsOptions: { hostProcess: true } }, 'hostProcess'],
    ['baseline', 19, { seccompProfile: { type: 'Unconfined' } }, 'seccompProfile'],
    ['restricted', 0, { runAsNonRoot: false }, 'runAsNonRoot != true'],
    ['restricted', 8, { allowPrivilegeEscalation: true }, 'allowPrivilegeEscalation != false'],
    ['restricted', 22, { capabilities: { drop: ['ALL'], add: ['CHOWN'] } }, 'unrestricted capabilities'],
    ['restricted', 23, { runAsUser: 0 }, 'runAsUser=0'],
  ];
  for (const [level, since, context, reason] of rules) {
    for (const list of ['initContainers', 'containers', 'ephemeralContainers']) {
      const found = [since - 1, since, latest].map((minor) => breaks(level, minor, withContext(context, list)));
      t.same(found, [[], [reason], [reason]], `${reason} in ${list}`);
    }
  }
  const ownUsers = withContext({ procMount: 'Unmasked', runAsUser: 0 }, 'containers', { hostUsers: false });
  t.same(breaks('baseline', 34, ownUsers), ['procMount']);
  t.same(breaks('baseline', 35, ownUsers), []);
  t.same(breaks('restricted', 34, ownUsers), ['procMount', 'runAsUser=0']);
  t.same(
    breaks('restricted', 35, ownUsers),
    ['procMount'],
    'a user namespace does not unmask /proc of a restricted pod',
  );
  for (const key of ['seccomp.security.alpha.kubernetes.io/pod', 'container.seccomp.security.alpha.kubernetes.io/c']) {
    t.same(breaks('baseline', 18, plain, { [key]: 'unconfined' }), ['seccompProfile'], key);
    t.same(breaks('baseline', 18, plain, { [key]: 'localhost/a' }), []);
    t.same(breaks('baseline', 19, plain, { [key]: 'unconfined' }), []);
  }
});

t.test("a namespace that this server's cache lacks is enforced all the same", async (t) => {
  const object = { metadata: { labels: { [`${prefix}enforce`]: 'baseline' } } };
  const registry = { require: () => ({}), objects: { cached: () => undefined, current: async () => ({ object }) } };
  const { validate } = podSecurity(() => registry as never, noPodSecurityConfig);
  const row = { handle: { group: '', resource: 'pods' } };
  const request = { operation: 'CREATE', row, namespace: 'new', subresource: '', object: pod('p', { hostPID: true }) };
  await t.rejects(async () => validate!(request as never), /violates PodSecurity "baseline:latest"/);
});

t.test('namespaces enforce and warn', async (t) => {
  const { http } = await serveApi(t);
  const wrong = { metadata: { name: 'wrong', labels: { [`${prefix}enforce`]: 'strict' } } };
  const refused = await http.post('/api/v1/namespaces', wrong);
  t.equal(refused.code, 422);
  t.equal(
    refused.body.message,
    `Namespace "wrong" is invalid: metadata.labels[${prefix}enforce]: Invalid value: "strict": must be one of privileged, baseline, restricted`,
  );
  t.equal((await http.post('/api/v1/namespaces', { metadata: { name: 'safe' } })).code, 201);
  await http.post('/api/v1/namespaces/safe/serviceaccounts', { metadata: { name: 'default' } });
  const pods = '/api/v1/namespaces/safe/pods';
  t.equal((await http.post(pods, pod('early', plain, { namespace: undefined }))).code, 201);

  const labelled = await http.merge('/api/v1/namespaces/safe', {
    metadata: { labels: { [`${prefix}enforce`]: 'restricted' } },
  });
  t.same(labelled.headers['warning'], [
    '299 - "existing pods in namespace \\"safe\\" violate the new PodSecurity enforce level \\"restricted:latest\\""',
    '299 - "early: allowPrivilegeEscalation != false, unrestricted capabilities, runAsNonRoot != true, seccompProfile"',
  ]);
  const forbidden = await http.post(pods, pod('late', plain, { namespace: undefined }));
  t.equal(forbidden.code, 403);
  t.equal(
    forbidden.body.message,
    `pods "late" is forbidden: violates PodSecurity "restricted:latest": ${restrictedText}`,
  );
  t.equal((await http.post(pods, pod('good', hardened, { namespace: undefined }))).code, 201);
  const relabelled = await http.merge(`${pods}/early`, { metadata: { labels: { a: 'b' } } });
  t.equal(relabelled.code, 200, 'what does not touch containers is let be');

  const template = { metadata: { labels: { a: 'b' } }, spec: plain };
  const deployment = { metadata: { name: 'web' }, spec: { selector: { matchLabels: { a: 'b' } }, template } };
  const made = await http.post('/apis/apps/v1/namespaces/safe/deployments', deployment);
  t.equal(made.code, 201, 'what makes pods is only warned about');
  t.match(
    String(made.headers['warning']),
    'would violate PodSecurity \\"restricted:latest\\": allowPrivilegeEscalation',
  );
});
