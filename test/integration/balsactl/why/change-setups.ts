import { until } from '../../../../daemon/lib/testing/eventually.ts';
import { cronJob, demoPod, deployment, ingress, job, object, policy, service } from '../../../harness/manifests.ts';
import type { Place, Setup } from './setups.ts';

const http = { ports: [{ name: 'http', containerPort: 8080 }] };
const app = (name, container = {}, options = {}) =>
  deployment(name, { container: { ...http, ...container }, ...options });
const settings = (data) => object('v1', 'ConfigMap', 'settings', { data });
const fromSettings = { envFrom: [{ configMapRef: { name: 'settings' } }] };
const crashing = { simulate: { exitCode: 1, ready: false, output: 'giving up' } };
const login = (stringData) => object('v1', 'Secret', 'login', { stringData });
const withPassword = { env: [{ name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'login', key: 'password' } } }] };

/** An Ingress, a front that finds its API in a ConfigMap, and the API. */
const shop = [
  ...[app('web', fromSettings), service('web'), settings({ API_URL: 'http://api' })],
  ...[app('api', withPassword), service('api'), login({ password: 'hunter2-value' })],
];

/** The application works, and then `change` is made. */
const after = (change: (place: Place) => Promise<unknown>, ...more): Pick<Setup, 'ask' | 'objects' | 'next'> => ({
  ask: 'ingress/shop',
  objects: [...shop, ingress('shop', {}), ...more],
  async next(place) {
    for (const name of ['web', 'api'])
      await place.waitFor(`deployment/${name}`, ({ status }) => status?.availableReplicas === 1);
    await change(place);
  },
});

/** Causes that the history explains. The command of each is an undo, unless its name says otherwise. */
export const changed: Record<string, Setup> = {
  'changed-host-beside-a-harmless-change': {
    ...after(async ({ apply }) => {
      await apply(settings({ API_URL: 'http://apu' }));
      await apply(service('web', { sessionAffinity: 'ClientIP' }));
    }),
    causes: ['MissingService'],
    says: /^(?![\s\S]*sessionAffinity)[\s\S]*data.API_URL: http:\/\/api -> http:\/\/apu[\s\S]*balsactl undo configmap\/settings/,
  },
  'changed-template-that-crashes': {
    ...after(({ apply }) => apply(app('api', { ...withPassword, args: ['--fast'] }, crashing))),
    ask: 'deployment/api',
    causes: ['CrashLoop', 'Candidates', 'RolloutStuck'],
    says: /args: \(not set\) -> \["--fast"\][\s\S]*balsactl undo deployment\/api/,
  },
  'coincidence-without-a-command': {
    ask: 'deployment/web',
    objects: [settings({ MODE: 'safe' })],
    async next({ apply }) {
      await apply(settings({ MODE: 'fast' }));
      await apply(app('web', fromSettings, crashing));
    },
    causes: ['CrashLoop'],
    says: /MODE: safe -> fast[\s\S]*may be a coincidence\n.*\n {4}balsactl logs/,
  },
  'no-blame-for-the-service-in-front': {
    ask: 'service/web',
    objects: [demoPod('web', crashing), service('web')],
    next: ({ apply }) => apply(service('web', { sessionAffinity: 'ClientIP' })),
    causes: ['CrashLoop'],
    says: /^(?![\s\S]*None -> ClientIP)[\s\S]*\n {4}balsactl logs/,
  },
};

/** The pods that need these show no harm, as far as a passive look can tell. */
export const suspicious: Record<string, Setup> = {
  'selector-that-is-too-wide': {
    ask: 'service/web',
    objects: [
      ...['web', 'api'].map((name) => app(name, {}, { labels: { app: name, part: 'shop' } })),
      ...[service('api'), service('web', { selector: { part: 'shop' } })],
    ],
    causes: ['SelectorMismatch'],
    says: /part=shop also matches the pods of deployment\/api/,
  },
  'changed-selector-two-tiers-down': {
    ...after(({ apply }) => apply(service('api', { selector: { app: 'backend' } }))),
    causes: ['SelectorMatchesNothing'],
    says: /service\/api was changed .* ago by \S+ as \S+ \(\d{4}-.*\n.*spec.selector.app: api -> backend\n.*without that change[\s\S]*balsactl undo service\/api --to \d+/,
  },
  'deleted-workload': {
    ...after(({ remove }) => remove('deployment/api')),
    causes: ['SelectorMatchesNothing'],
    says: /deployment\/api was deleted [\s\S]*balsactl undo deployment\/api/,
  },
  'deleted-policy-that-allowed': {
    ...after(
      ({ remove }) => remove('networkpolicy/allow'),
      policy('deny', 'api', {}),
      policy('allow', 'api', { ingress: [{}] }),
    ),
    causes: ['NetworkPolicy'],
    says: /networkpolicy\/allow was deleted [\s\S]*balsactl undo networkpolicy\/allow/,
  },
  'setting-that-needs-a-restart': {
    ...after(async ({ apply }) => {
      // A container's start is known to the second.
      const began = Date.now();
      await until(() => Date.now() > began + 1_100, 100);
      await apply(settings({ API_URL: 'http://api/v2' }));
    }),
    causes: ['StaleSettings'],
    says: /still uses the old values of configmap\/settings: envFrom/,
  },
  'deleted-service-of-another-name': {
    ...after(({ remove }) => remove('service/stock')),
    objects: [
      ...shop.filter(({ kind }) => kind !== 'ConfigMap'),
      settings({ API_URL: 'http://stock' }),
      service('stock', { selector: { app: 'api' } }),
      ingress('shop', {}),
    ],
    causes: ['MissingService'],
    says: /has no Service stock[\s\S]*service\/stock was deleted/,
  },
  'cron-job-whose-next-run-lacks-a-secret': {
    ask: 'cronjob/report',
    objects: [cronJob('report', { jobTemplate: { spec: job('report', { container: withPassword }).spec } })],
    causes: ['MissingSecret'],
    says: /Secret login does not exist/,
  },
  'secret-created-again-with-another-key': {
    ...after(({ apply, remove }) => remove('secret/login').then(() => apply(login({ passwort: 'hunter2-value' })))),
    causes: ['MissingKey'],
    says: /secret\/login was changed[\s\S]*data.password: removed[\s\S]*balsactl undo secret\/login/,
  },
};

/** Mistakes that were there from the start, and have more than one reading unless the spec settles it. */
export const implausible: Record<string, Setup> = {
  'selector-of-another-application': {
    ask: 'service/shop',
    objects: [
      app('shop'),
      deployment('admin', { container: { ports: [{ containerPort: 8761 }] } }),
      service('shop', { selector: { app: 'admin' } }),
    ],
    causes: ['SelectorMismatch'],
    says: /matches the pods of deployment\/admin, not those of deployment\/shop[\s\S]*"value":\{"app":"shop"\}/,
  },
  'nothing-towards-the-pods-of-another-service': {
    ask: 'service/web',
    objects: [
      app('admin', {}, { labels: { app: 'admin', part: 'shop' } }),
      ...[service('admin'), service('web', { selector: { app: 'web', part: 'shop' } })],
    ],
    causes: ['SelectorMatchesNothing'],
    says: /^(?![\s\S]*kubectl patch)/,
  },
  'nothing-that-drops-the-label-of-a-leader': {
    ask: 'service/db',
    objects: [deployment('db'), service('db', { selector: { app: 'db', role: 'leader' } })],
    causes: ['SelectorMatchesNothing'],
    says: /their labels lack role\n.*\n {4}balsactl edit/,
  },
  'no-patch-that-admission-refuses': {
    ask: 'service/web',
    objects: [
      app('web'),
      service('web', { selector: { app: 'wbe' } }),
      object('admissionregistration.k8s.io/v1', 'ValidatingAdmissionPolicy', 'frozen', {
        spec: {
          matchConstraints: {
            resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['services'] }],
            namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'no-patch-that-admission-refuses' } },
          },
          validations: [{ expression: 'false', message: 'frozen for the holidays' }],
        },
      }),
      object('admissionregistration.k8s.io/v1', 'ValidatingAdmissionPolicyBinding', 'frozen', {
        spec: { policyName: 'frozen', validationActions: ['Deny'] },
      }),
    ],
    causes: ['SelectorMatchesNothing'],
    says: /no command is offered: its dry run failed: .*frozen for the holidays\n {2}Next: .*\.\n/,
  },
};
