import { nodes, persistentvolumes, pods } from '../../../../daemon/apimachinery/types/resources.ts';
import { until } from '../../../../daemon/lib/testing/eventually.ts';
import { createCa, issue } from '../../../../daemon/transport/tls/certificate.ts';
import { localPathOf } from '../../../../daemon/volumes/directories/rules/volume.ts';
import { changeVolume, withOperation } from '../../../../daemon/volumes/operations/rules/operation-writes.ts';
import type { Cluster } from '../../../../sdk/test-cluster/index.ts';
import {
  claim,
  cronJob,
  daemonSet,
  demoPod,
  deployment,
  image,
  ingress,
  job,
  mounting,
  object,
  policy,
  replicaSet,
  service,
  statefulSet,
  tlsSecret,
} from '../../../harness/manifests.ts';
import { changed, implausible, suspicious } from './change-setups.ts';
import { releases } from './release-setups.ts';
import { blockedRollouts } from './rollout-setups.ts';

/** A set-up's way to its own namespace. */
export interface Place {
  readonly cluster: Cluster;
  readonly namespace: string;
  apply(...objects: object[]): Promise<unknown>;
  waitFor(target: string, condition): Promise<unknown>;
  remove(target: string): Promise<unknown>;
}

export interface Setup {
  /** What `why` is asked about; `namespace` is the set-up's own. */
  readonly ask: string;
  readonly from?: string;
  /** How far in the future it is asked. Default: two minutes. */
  readonly afterMs?: number;
  readonly namespaceLabels?: Record<string, string>;
  readonly objects?: readonly object[];
  readonly next?: (place: Place) => Promise<unknown>;
  /** Runs before each question, for a state that the cluster would end. */
  readonly hold?: (place: Place) => Promise<unknown>;
  /** Does the work of a custom resource's operator, once the suggested command has run. */
  readonly reconcile?: (place: Place) => Promise<unknown>;
  /** The ids of all causes, in order. */
  readonly causes: readonly string[];
  readonly says: RegExp;
  /** The index of the cause whose command is run. Default: 0. */
  readonly mendedBy?: number;
}

const zone = 'topology.kubernetes.io/zone';
/** Only pods that tolerate the taint `reserved` go to the last three. */
export const testNodes = [
  { name: 'a', cpus: 4, memory: '8Gi', labels: { [zone]: 'east', disk: 'hdd' } },
  { name: 'b', cpus: 2, memory: '8Gi', labels: { [zone]: 'west' } },
  { name: 'down' },
  { name: 'drained' },
  { name: 'resting' },
];
export const reserved = { taints: [{ key: 'reserved', value: 'yes', effect: 'NoSchedule' }] };

export const guardPlugin = `import { definePlugin, pods } from 'balsa/sdk';
export default definePlugin({
  admission: {
    resources: [pods],
    namespaceSelector: {
      matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'In', values: ['plug-in-denies', 'plug-in-throws'] }],
    },
    validate(pod, { namespace }) {
      if (namespace === 'plug-in-throws') throw new Error('a bug');
      return pod.metadata.labels?.owner ? undefined : 'not here';
    },
  },
});
`;

const on = (node) => ({
  nodeSelector: { 'kubernetes.io/hostname': node },
  tolerations: [{ key: 'reserved', operator: 'Exists' }],
});
const requests = (amounts) => ({ container: { resources: { requests: amounts } } });
const variable = (valueFrom) => ({ container: { env: [{ name: 'SETTING', valueFrom }] } });
const http = { container: { ports: [{ name: 'http', containerPort: 8080 }] } };
const web = [deployment('web', http, { replicas: 2 }), service('web')];
const using = (claimName) => mounting({ persistentVolumeClaim: { claimName } });
const unpullable = { container: { image: 'registry.example/web:2' }, simulate: { pullError: 'not found' } };
const held = { finalizers: ['example.com/backup'] };
const quota = (hard) => object('v1', 'ResourceQuota', 'team', { spec: { hard } });
const budget = (spec) =>
  object('policy/v1', 'PodDisruptionBudget', 'web', { spec: { selector: { matchLabels: { app: 'web' } }, ...spec } });
const rolledOut = ({ waitFor }: Place) =>
  waitFor('deployment/web', ({ spec, status }) => status.availableReplicas === spec.replicas);
const inOwn = (namespace) => ({ matchLabels: { 'kubernetes.io/metadata.name': namespace } });
const podCreation = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }];
const admission = 'admissionregistration.k8s.io/v1';
const gateway = 'gateway.networking.k8s.io/v1';
const listeners = [{ name: 'http', protocol: 'HTTP', port: 80 }];
const mainGateway = object(gateway, 'Gateway', 'main', {
  spec: { gatewayClassName: 'balsa', listeners, allowedListeners: { namespaces: { from: 'Same' } } },
});
const route = (parent, backend) =>
  object(gateway, 'HTTPRoute', 'web', {
    spec: { parentRefs: [{ name: parent }], rules: [{ backendRefs: [{ name: backend, port: 80 }] }] },
  });
const volume = (name, spec) =>
  object('v1', 'PersistentVolume', name, {
    spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/nowhere' }, ...spec },
  });

/** Applies `objects` once admission refuses a pod: its policies reach it through watches. */
const onceRefusing =
  (...objects) =>
  async ({ cluster, namespace, apply }: Place) => {
    const probe = demoPod('probe', requests({ cpu: '2' }), { namespace });
    const isRefused = () =>
      cluster.client.create(pods, probe, { dryRun: true }).then(
        () => false,
        () => true,
      );
    await until(isRefused, 200);
    await apply(...objects);
  };
const onceCounted =
  (...objects) =>
  async ({ apply, waitFor }: Place) => {
    await waitFor('resourcequota/team', ({ status }) => status?.used !== undefined);
    await apply(...objects);
  };

async function warn({ cluster, namespace, waitFor }: Place, target: string, event: object): Promise<void> {
  const { kind, metadata } = await waitFor(target, () => true);
  const involvedObject = { kind, namespace: metadata.namespace, name: metadata.name, uid: metadata.uid };
  await cluster.apply(
    object(
      'v1',
      'Event',
      'warning',
      { involvedObject, type: 'Warning', source: { component: 'tester' }, ...event },
      { namespace },
    ),
  );
}
async function ownedBy({ waitFor }: Place, target: string): Promise<object> {
  const { apiVersion, kind, metadata } = await waitFor(target, () => true);
  return { ownerReferences: [{ apiVersion, kind, name: metadata.name, uid: metadata.uid, controller: true }] };
}
const retained = (name, namespace) =>
  volume(name, { storageClassName: name, claimRef: { namespace, name: 'data', uid: 'of-a-deleted-claim' } });
const alias = (externalName) => service('db', { type: 'ExternalName', externalName });
const waitingFor = (host) => ({
  initContainers: [{ name: 'wait', image, command: ['sh', '-c', `until nc -z ${host}; do sleep 1; done`] }],
  simulate: { container: 'wait', running: true },
});
const certificateFor = async (host, days = 1, issued = new Date()) =>
  issue(await createCa('ca', issued), { commonName: host, names: [host], usages: ['server'], days }, issued);
export const shopCertificate = await certificateFor('shop.example');
const servedWith = (pair) => [
  ...web,
  tlsSecret('cert', pair),
  ingress('shop', {}, { tls: [{ hosts: ['shop.example'], secretName: 'cert' }] }),
];

async function applyWidgetPod(place: Place): Promise<void> {
  const { pod } = (await place.waitFor('widget/blue', () => true)).spec;
  await place.apply({ ...pod, metadata: { ...pod.metadata, ...(await ownedBy(place, 'widget/blue')) } });
}

export const broken: Record<string, Setup> = {
  'alias-of-an-address': {
    ask: 'service/db',
    objects: [alias('192.0.2.7')],
    causes: ['ExternalName'],
    says: /192.0.2.7 is an address/,
  },
  'short-alias': {
    ask: 'service/db',
    objects: [...web, alias('web.short-alias')],
    causes: ['ExternalName'],
    says: /is not a full name/,
  },
  'alias-of-no-service': {
    ask: 'service/db',
    objects: [...web, alias('none.alias-of-no-service.svc.cluster.local')],
    causes: ['ExternalName'],
    says: /none, which does not exist/,
  },
  'selector-typo': {
    ask: 'service/web',
    objects: [deployment('web'), deployment('db'), service('web', { selector: { app: 'wbe' } })],
    causes: ['SelectorMatchesNothing'],
    says: /selector app=wbe matches no pod\n.*closest: the pods of deployment\/web, with app=web/,
  },
  'selector-with-a-label-too-many': {
    ask: 'service/web',
    objects: [demoPod('web'), service('web', { selector: { app: 'web', tier: 'front' } })],
    causes: ['SelectorMatchesNothing'],
    says: /closest: pod\/web, with app=web\n/,
  },
  'selector-for-another-namespace': {
    ask: 'service/far',
    objects: [service('far')],
    next: ({ cluster }) => cluster.apply(demoPod('far')),
    causes: ['SelectorMatchesNothing'],
    says: /such pods run in namespace default/,
  },
  'named-target-port': {
    ask: 'service/web',
    objects: [deployment('web', http), service('web', { ports: [{ port: 80, targetPort: 'htp' }] })],
    causes: ['TargetPort'],
    says: /targetPort htp, but no pod has a TCP port of that name; did you mean http\?/,
  },
  'local-traffic-policy': {
    ask: 'service/web',
    from: 'client',
    objects: [demoPod('web', on('a')), demoPod('client', on('b')), service('web', { internalTrafficPolicy: 'Local' })],
    causes: ['NoEndpoints'],
    says: /no pod on the client's node b/,
  },
  'load-balancer': {
    ask: 'service/web',
    objects: [web[0], service('web', { type: 'LoadBalancer', loadBalancerIP: '192.0.2.1' })],
    causes: ['LoadBalancerPending'],
    says: /no external address\n.*192\.0\.2\.1 is not in the pool/,
  },
  'policy-denies-all': {
    ask: 'service/web',
    objects: [...web, policy('deny', 'web', {})],
    causes: ['NetworkPolicy'],
    says: /NetworkPolicy deny blocks all ingress to port 8080/,
  },
  'policy-for-the-service-port': {
    ask: 'service/web',
    objects: [...web, policy('http', 'web', { ingress: [{ ports: [{ port: 80 }] }] })],
    causes: ['NetworkPolicy'],
    says: /blocks all ingress to port 8080\n.*http allows ingress from anywhere, on 80\/TCP/,
  },
  'policy-for-no-client': {
    ask: 'service/web',
    objects: [
      ...web,
      demoPod('client'),
      policy('in', 'web', { ingress: [{ from: [{ podSelector: { matchLabels: { app: 'clinet' } } }] }] }),
    ],
    causes: ['NetworkPolicy'],
    says: /in opens port 8080 only to pods that do not exist\n.*pods with app=clinet/,
  },
  'policy-for-other-namespaces': {
    ask: 'service/web',
    from: 'client',
    objects: [
      ...web,
      demoPod('client'),
      policy('in', 'web', { ingress: [{ from: [{ namespaceSelector: inOwn('default') }] }] }),
    ],
    causes: ['NetworkPolicy'],
    says: /in blocks ingress from pod\/client to port 8080 of the pods behind service\/web\n.*all pods in namespaces with kubernetes.io\/metadata.name=default/,
  },
  'egress-policy': {
    ask: 'service/web',
    from: 'client',
    objects: [
      ...web,
      demoPod('client'),
      policy('out', 'client', { policyTypes: ['Egress'], egress: [{ ports: [{ port: 53, protocol: 'UDP' }] }] }),
    ],
    causes: ['NetworkPolicy'],
    says: /NetworkPolicy out blocks egress from pod\/client to port 8080/,
  },

  'ingress-without-service': {
    ask: 'ingress/shop',
    objects: [...web, ingress('shop', { name: 'webb' })],
    causes: ['MissingService'],
    says: /Service webb does not exist; did you mean web\?/,
  },
  'ingress-to-the-target-port': {
    ask: 'ingress/shop',
    objects: [...web, ingress('shop', { port: 8080 })],
    causes: ['MissingServicePort'],
    says: /has no port 8080\n.*the Service has: 80; 8080 is a targetPort/,
  },
  'ingress-without-secret': {
    ask: 'ingress/shop',
    objects: [...web, ingress('shop', {}, { tls: [{ hosts: ['shop.example'], secretName: 'cert' }] })],
    causes: ['TLSSecret'],
    says: /TLS Secret cert does not exist/,
  },
  'ingress-with-a-bad-certificate': {
    ask: 'ingress/shop',
    objects: [
      ...web,
      object('v1', 'Secret', 'cert', { type: 'kubernetes.io/tls', stringData: { 'tls.crt': 'x', 'tls.key': 'y' } }),
      ingress('shop', {}, { tls: [{ secretName: 'cert' }] }),
    ],
    causes: ['TLSSecret'],
    says: /has no PEM certificate in tls.crt/,
  },
  'expired-certificate': {
    ask: 'ingress/shop',
    objects: servedWith(await certificateFor('shop.example', 0)),
    causes: ['TLSSecret'],
    says: /has a certificate that expired on /,
  },
  'certificate-of-another-host': {
    ask: 'ingress/shop',
    objects: servedWith(await certificateFor('blog.example')),
    causes: ['TLSSecret'],
    says: /is for blog.example, not for shop.example/,
  },
  'ingress-class': {
    ask: 'ingress/shop',
    objects: [...web, ingress('shop', {}, { ingressClassName: 'contour' })],
    causes: ['IngressClass'],
    says: /IngressClass contour does not exist\n.*the cluster has: balsa/,
  },
  'policy-that-forgets-the-proxy': {
    ask: 'ingress/shop',
    objects: [...web, ingress('shop', {}), policy('in', 'web', { ingress: [{ from: [{ podSelector: {} }] }] })],
    causes: ['NetworkPolicy'],
    says: /service\/web: NetworkPolicy in blocks the Ingress proxy of other nodes/,
  },
  'ingress-to-quota': {
    ask: 'ingress/shop',
    objects: [quota({ pods: '0' })],
    next: onceCounted(...web, ingress('shop', {})),
    causes: ['Quota'],
    says: /ResourceQuota team does not allow.*\n.*limited: pods=0\n {2}Found through service\/web\b/,
  },
  'route-without-gateway-and-service': {
    ask: 'httproute/web',
    objects: [...web, mainGateway, route('edge', 'api')],
    causes: ['MissingGateway', 'MissingService'],
    says: /its Gateway \S+\/edge does not exist/,
  },
  'tls-route-to-a-listener-set-without-gateway': {
    ask: 'tlsroute/web',
    objects: [
      object(gateway, 'TLSRoute', 'web', {
        spec: {
          parentRefs: [{ kind: 'ListenerSet', name: 'more' }],
          rules: [{ backendRefs: [{ name: 'web', port: 80 }] }],
        },
      }),
      object(gateway, 'ListenerSet', 'more', {
        spec: {
          parentRef: { name: 'edge' },
          listeners: [{ name: 'tls', protocol: 'TLS', port: 8443, tls: { mode: 'Passthrough' } }],
        },
      }),
      mainGateway,
      ...web,
    ],
    causes: ['MissingGateway'],
    says: /more: its Gateway \S+\/edge does not exist/,
  },
  'route-to-a-gateway-without-class': {
    ask: 'httproute/web',
    objects: [
      ...web,
      route('edge', 'web'),
      object(gateway, 'Gateway', 'edge', { spec: { gatewayClassName: 'none', listeners } }),
    ],
    causes: ['MissingGateway'],
    says: /edge: nothing serves it: GatewayClass none does not exist/,
  },

  'many-crashing-pods': {
    ask: 'deployment/web',
    objects: [deployment('web', { simulate: { exitCode: 2, output: 'no database' } }, { replicas: 4 })],
    causes: ['CrashLoop'],
    says: /pod\/web-\S+ and 3 more: container main keeps crashing with exit code 2\n[\s\S]*\| {3}no database\n/,
  },
  'simulated-probe': {
    ask: 'service/web',
    objects: [deployment('web', { simulate: { ready: false, output: 'no database' } }), service('web')],
    causes: ['ReadinessProbe'],
    says: /fails its readiness probe, so it gets no traffic\n.*last output.*no database/,
  },
  'program-that-ends': {
    ask: 'daemonset/agent',
    objects: [daemonSet('agent', { simulate: { exitCode: 0 } })],
    causes: ['ContainerExits'],
    says: /and 1 more: container main ends with exit code 0/,
  },
  'missing-config-map': {
    ask: 'deployment/web',
    objects: [
      object('v1', 'ConfigMap', 'settings'),
      deployment('web', { container: { envFrom: [{ configMapRef: { name: 'setings' } }] } }),
    ],
    causes: ['MissingConfigMap'],
    says: /ConfigMap setings does not exist; did you mean settings\?/,
  },
  'missing-secret': {
    ask: 'pod/web',
    objects: [demoPod('web', mounting({ secret: { secretName: 'login' } }))],
    causes: ['MissingSecret'],
    says: /Secret login does not exist\n.*volume data needs it/,
  },
  'missing-key': {
    ask: 'pod/web',
    objects: [
      object('v1', 'Secret', 'login', { stringData: { password: 'hunter2-value' } }),
      demoPod('web', variable({ secretKeyRef: { name: 'login', key: 'passwd' } })),
    ],
    causes: ['MissingKey'],
    says: /Secret login has no key passwd; did you mean password\?/,
  },
  'missing-service-account': {
    ask: 'replicaset/web',
    objects: [replicaSet('web', { serviceAccountName: 'robot' })],
    causes: ['MissingServiceAccount'],
    says: /ServiceAccount robot does not exist/,
  },
  'missing-priority-class': {
    ask: 'daemonset/agent',
    objects: [daemonSet('agent', { priorityClassName: 'urgent' })],
    causes: ['CreateFailed'],
    says: /\| no PriorityClass with name urgent was found/,
  },
  'stateful-set-with-a-bad-image': {
    ask: 'statefulset/db',
    objects: [statefulSet('db', unpullable)],
    causes: ['ImagePull'],
    says: /then delete the pod, because its StatefulSet does not replace it/,
  },
  'init-waits-for-a-typo': {
    ask: 'deployment/app',
    objects: [...web, deployment('app', waitingFor('webb 80'))],
    causes: ['InitWaits'],
    says: /waits for Service webb, which does not exist; did you mean web\?/,
  },
  'init-waits-for-the-target-port': {
    ask: 'pod/app',
    objects: [...web, demoPod('app', waitingFor('web 8080'))],
    causes: ['InitWaits'],
    says: /use one of the Service's ports: 80/,
  },
  'init-waits-behind-a-policy': {
    ask: 'pod/app',
    objects: [...web, demoPod('app', waitingFor('web 80')), policy('out', 'app', { policyTypes: ['Egress'] })],
    causes: ['NetworkPolicy', 'InitWaits'],
    // A simulated init container never ends.
    mendedBy: 1,
    says: /Cause: NetworkPolicy out blocks egress from pod\/app to port 8080/,
  },
  'autoscaler-without-target': {
    ask: 'namespace',
    objects: [
      deployment('web', {}, { replicas: 0 }),
      object('autoscaling/v2', 'HorizontalPodAutoscaler', 'web', {
        spec: { maxReplicas: 2, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'wbe' } },
      }),
    ],
    causes: ['Autoscaler'],
    says: /its target Deployment wbe does not exist; did you mean web\?/,
  },
  'readiness-gate': {
    ask: 'pod/web',
    objects: [demoPod('web', { readinessGates: [{ conditionType: 'example.com/registered' }] })],
    causes: ['ReadinessGate'],
    says: /readiness gate example.com\/registered is not True/,
  },

  'quota-for-some-pods': {
    ask: 'statefulset/db',
    objects: [quota({ 'requests.memory': '100Mi' })],
    next: onceCounted(statefulSet('db', requests({ memory: '64Mi' }), { replicas: 3 })),
    causes: ['Quota'],
    says: /1 of 3 pods ready[\s\S]*requested: requests.memory=64Mi, used: requests.memory=64Mi, limited: requests.memory=100Mi/,
  },
  'quota-without-requests': {
    ask: 'job/import',
    objects: [quota({ 'limits.cpu': '1' })],
    next: onceCounted(job('import')),
    causes: ['Quota'],
    says: /do not state their resources\n.*must specify limits.cpu/,
  },
  'limit-range': {
    ask: 'deployment/web',
    objects: [object('v1', 'LimitRange', 'small', { spec: { limits: [{ type: 'Container', max: { cpu: '1' } }] } })],
    next: onceRefusing(deployment('web', { container: { resources: { limits: { cpu: '2' } } } })),
    causes: ['LimitRange'],
    says: /LimitRange small refuses its pods\n.*maximum cpu usage per Container is 1, but limit is 2/,
  },
  'pod-security': {
    ask: 'deployment/web',
    namespaceLabels: { 'pod-security.kubernetes.io/enforce': 'baseline' },
    objects: [deployment('web', { hostPID: true, container: { securityContext: { privileged: true } } })],
    causes: ['PodSecurity'],
    says: /Pod Security level baseline:latest.*\n.*hostPID=true.*\n.*privileged/,
  },
  'admission-policy': {
    ask: 'deployment/web',
    objects: [
      object(admission, 'ValidatingAdmissionPolicy', 'owner', {
        spec: {
          matchConstraints: { resourceRules: podCreation, namespaceSelector: inOwn('admission-policy') },
          validations: [{ expression: "'owner' in object.metadata.labels", message: 'name an owner' }],
        },
      }),
      object(admission, 'ValidatingAdmissionPolicyBinding', 'owner', {
        spec: { policyName: 'owner', validationActions: ['Deny'] },
      }),
    ],
    next: onceRefusing(deployment('web')),
    causes: ['AdmissionDenied'],
    says: /ValidatingAdmissionPolicy owner denies its pods\n {2}\| name an owner/,
  },
  'webhook-down': {
    ask: 'deployment/web',
    objects: [
      object(admission, 'ValidatingWebhookConfiguration', 'guard', {
        webhooks: [
          {
            name: 'guard.example.com',
            clientConfig: { service: { namespace: 'webhook-down', name: 'guard' } },
            rules: podCreation,
            namespaceSelector: inOwn('webhook-down'),
            sideEffects: 'None',
            admissionReviewVersions: ['v1'],
          },
        ],
      }),
    ],
    next: onceRefusing(deployment('web')),
    causes: ['WebhookDown'],
    says: /guard.example.com does not answer.*\n.*its Service webhook-down\/guard does not exist/,
  },

  'plug-in-denies': {
    ask: 'deployment/web',
    next: onceRefusing(deployment('web')),
    causes: ['AdmissionDenied'],
    says: /the plugin guard denies its pods\n {2}\| not here/,
  },
  'plug-in-throws': {
    ask: 'deployment/web',
    next: onceRefusing(deployment('web')),
    causes: ['PluginFailed'],
    says: /plugin guard fails.*\n.*a bug/,
  },

  'each-node-refuses': {
    ask: 'pod/big',
    objects: [demoPod('big', { ...requests({ cpu: '3' }), nodeSelector: { disk: 'ssd' } })],
    causes: ['Unschedulable'],
    says: /\| a: lacks the nodeSelector's label disk=ssd \(it has hdd\)\n {2}\| b: lacks .*ssd; not enough cpu: the pod requests 3, and 2 of 2 is free\n[\s\S]*drained, resting: cordoned; untolerated taint reserved=yes:NoSchedule/,
  },
  'too-much-memory': {
    ask: 'deployment/web',
    objects: [deployment('web', requests({ memory: '1Ti' }), { replicas: 3 })],
    causes: ['Unschedulable'],
    says: /and 2 more: no node can take it\n.*not enough memory: the pod requests 1Ti, and [\d.]+Gi of [\d.]+Gi is free/,
  },
  'node-affinity': {
    ask: 'pod/web',
    objects: [
      demoPod('web', {
        affinity: {
          nodeAffinity: {
            requiredDuringSchedulingIgnoredDuringExecution: {
              nodeSelectorTerms: [{ matchExpressions: [{ key: zone, operator: 'In', values: ['north'] }] }],
            },
          },
        },
      }),
    ],
    causes: ['Unschedulable'],
    says: /a, b: the node affinity wants topology.kubernetes.io\/zone In \(north\)/,
  },
  'anti-affinity': {
    ask: 'deployment/web',
    objects: [
      deployment(
        'web',
        {
          affinity: {
            podAntiAffinity: {
              requiredDuringSchedulingIgnoredDuringExecution: [
                { topologyKey: zone, labelSelector: { matchLabels: { app: 'web' } } },
              ],
            },
          },
        },
        { replicas: 3 },
      ),
    ],
    causes: ['Unschedulable'],
    says: /2 of 3 pods ready[\s\S]*a, b: the pod anti-affinity forbids another pod with app=web in the same topology/,
  },
  'topology-spread': {
    ask: 'pod/web',
    objects: [
      demoPod('web', {
        topologySpreadConstraints: [
          { maxSkew: 1, topologyKey: 'rack', whenUnsatisfiable: 'DoNotSchedule', labelSelector: {} },
        ],
      }),
    ],
    causes: ['Unschedulable'],
    says: /a, b: lacks the label rack/,
  },
  'host-port': {
    ask: 'deployment/web',
    objects: [deployment('web', { container: { ports: [{ containerPort: 80, hostPort: 8099 }] } }, { replicas: 3 })],
    causes: ['Unschedulable'],
    says: /a: host port 8099 is taken by pod host-port\/web-/,
  },
  'volume-zone': {
    ask: 'pod/db',
    objects: [
      volume('east', {
        storageClassName: 'east',
        nodeAffinity: {
          required: { nodeSelectorTerms: [{ matchExpressions: [{ key: zone, operator: 'In', values: ['east'] }] }] },
        },
      }),
      claim('data', { storageClassName: 'east' }),
      demoPod('db', { ...using('data'), nodeSelector: { [zone]: 'west' } }),
    ],
    causes: ['Unschedulable'],
    says: /\| b: the volume of claim data needs topology.kubernetes.io\/zone In \(east\)\n/,
  },
  'unknown-scheduler': {
    ask: 'pod/web',
    objects: [demoPod('web', { schedulerName: 'volcano' })],
    causes: ['NoScheduler'],
    says: /the scheduler volcano has not looked at it\n/,
  },

  'missing-storage-class': {
    ask: 'statefulset/db',
    objects: [
      statefulSet(
        'db',
        {},
        {
          replicas: 2,
          podManagementPolicy: 'Parallel',
          volumeClaimTemplates: [claim('data', { storageClassName: 'localpath' })],
        },
      ),
    ],
    causes: ['MissingStorageClass'],
    says: /persistentvolumeclaim\/data-db-\d and 1 more: StorageClass localpath does not exist; did you mean local-path\?/,
  },
  'missing-claim': {
    ask: 'pod/db',
    objects: [demoPod('db', using('data'))],
    causes: ['MissingClaim'],
    says: /PersistentVolumeClaim data does not exist/,
  },
  'claim-without-volume': {
    ask: 'pvc/data',
    objects: [claim('data', { storageClassName: '' })],
    causes: ['ClaimUnbound'],
    says: /no PersistentVolume matches it.*\n.*1Gi, ReadWriteOnce/,
  },
  'retained-volume': {
    ask: 'pvc/data',
    objects: [retained('kept', 'retained-volume'), claim('data', { storageClassName: 'kept' })],
    causes: ['VolumeReleased'],
    says: /kept fits it, but its claimRef still names the deleted claim/,
  },
  'retained-volume-by-name': {
    ask: 'pod/db',
    objects: [
      retained('named', 'retained-volume-by-name'),
      claim('new', { storageClassName: 'named', volumeName: 'named' }),
      demoPod('db', using('new')),
    ],
    causes: ['VolumeReleased'],
    says: /deleted claim retained-volume-by-name\/data/,
  },
  'missing-volume': {
    ask: 'pod/db',
    objects: [claim('data', { storageClassName: 'local-path' }), demoPod('db', { ...using('data'), ...unpullable })],
    // A simulated node has no disk to lose.
    async next({ cluster, waitFor }) {
      const { spec } = await waitFor('pvc/data', ({ status }) => status.phase === 'Bound');
      const status = { reason: 'VolumeMissing', message: '/mnt/disk/pvc-1 does not exist' };
      const options = { type: 'merge', subresource: 'status' };
      await cluster.client.patch(persistentvolumes, { name: spec.volumeName }, { status }, options);
    },
    causes: ['VolumeMissing'],
    says: /does not find the volume's data[\s\S]*pvc-1 does not exist/,
  },
  'volume-being-restored': {
    ask: 'pod/db',
    objects: [claim('data', { storageClassName: 'local-path' }), demoPod('db', { ...using('data'), ...unpullable })],
    async next({ cluster, waitFor }) {
      const { spec } = await waitFor('pvc/data', ({ status }) => status.phase === 'Bound');
      await changeVolume(cluster.client, spec.volumeName, (volume) => {
        const [source, target] = [localPathOf(volume), localPathOf(volume)];
        const operation = { id: 'a', type: 'Restore', step: 'Fill', source, target, generation: 1, backup: 'abc' };
        return withOperation(volume, operation);
      });
    },
    causes: ['VolumeOperation'],
    says: /the volume is being restored[\s\S]*no backup repository is set/,
  },
  'volume-too-small': {
    ask: 'pvc/data',
    objects: [
      volume('small', { storageClassName: 'manual', capacity: { storage: '1Mi' } }),
      claim('data', { storageClassName: 'manual' }),
    ],
    causes: ['ClaimUnbound'],
    says: /small has 1Mi.*too small/,
  },
  'claim-without-provisioner': {
    ask: 'pvc/data',
    objects: [
      object('storage.k8s.io/v1', 'StorageClass', 'san', { provisioner: 'san.example.com' }),
      claim('data', { storageClassName: 'san' }),
    ],
    causes: ['ClaimUnbound'],
    says: /the provisioner san.example.com has not made its volume/,
  },
  'claim-of-an-unschedulable-pod': {
    ask: 'pvc/data',
    objects: [
      claim('data', { storageClassName: 'local-path' }),
      demoPod('db', { ...using('data'), nodeSelector: { disk: 'tape' } }),
    ],
    causes: ['Unschedulable'],
    says: /pod\/db: no node can take it/,
  },

  finalizer: {
    ask: 'configmap/old',
    objects: [object('v1', 'ConfigMap', 'old', {}, held)],
    next: ({ remove }) => remove('configmap/old'),
    causes: ['Finalizer'],
    says: /being deleted[\s\S]*the finalizer example.com\/backup blocks its deletion/,
  },
  'claim-in-use': {
    ask: 'pvc/data',
    objects: [claim('data', { storageClassName: 'local-path' }), demoPod('db', using('data'))],
    next: ({ waitFor, remove }) => waitFor('pod/db', 'Ready').then(() => remove('pvc/data')),
    causes: ['Finalizer'],
    says: /pvc-protection blocks its deletion while pod\/db uses it/,
  },
  'terminating-namespace': {
    ask: 'namespace',
    objects: [object('v1', 'Secret', 'old', { stringData: { key: 'hunter2-value' } }, held)],
    next: ({ remove, namespace }) => remove(`namespace/${namespace}`),
    causes: ['Finalizer'],
    says: /secret\/old: the finalizer example.com\/backup blocks/,
  },
  'all-in-a-namespace': {
    ask: 'namespace',
    objects: [...web, deployment('api', unpullable), service('api')],
    causes: ['ImagePull'],
    says: /Cause: pod\/api-\S+: container main cannot get its image/,
  },
  'custom-resource-with-a-broken-pod': {
    ask: 'widget/blue',
    objects: [object('example.com/v1', 'Widget', 'blue', { spec: { pod: demoPod('blue', unpullable) } })],
    next: applyWidgetPod,
    reconcile: applyWidgetPod,
    causes: ['ImagePull'],
    says: /Cause: pod\/blue/,
  },
  'reconcile-keeps-failing': {
    ask: 'namespace',
    objects: [object('example.com/v1', 'Widget', 'blue')],
    hold: (place) =>
      warn(place, 'widget/blue', {
        reason: 'ReconcileFailed',
        count: 9,
        source: { component: 'plugin-paint' },
        lastTimestamp: new Date(Date.now() + 120_000).toISOString(),
      }),
    causes: ['WarningEvent'],
    says: /plugin-paint reports the warning ReconcileFailed[\s\S]*balsactl plugin list/,
  },
  'custom-resource': {
    ask: 'widget/blue',
    objects: [
      object('example.com/v1', 'Widget', 'blue', {
        status: { conditions: [null, { type: 'Ready', status: 'False', reason: 'NoPaint', message: 'out of blue' }] },
      }),
    ],
    causes: ['Condition'],
    says: /Ready is False \(NoPaint\)\n {2}\| out of blue/,
  },

  'rollout-to-a-bad-image': {
    ask: 'deployment/web',
    objects: [deployment('web')],
    next: (place) => rolledOut(place).then(() => place.apply(deployment('web', unpullable))),
    causes: ['ImagePull', 'RolloutStuck'],
    mendedBy: 1,
    says: /\(will break\): 1 of 1 pod ready[\s\S]*balsactl rollout undo deployment\/web/,
  },
  'rollout-past-its-deadline': {
    ask: 'deployment/web',
    objects: [
      deployment(
        'web',
        { initContainers: [{ name: 'wait', image }], simulate: { container: 'wait', running: true } },
        { progressDeadlineSeconds: 1 },
      ),
    ],
    causes: ['Starting', 'RolloutStuck'],
    says: /no progress for over 1s\n.*init container wait has not finished/,
  },
  'failed-job': {
    ask: 'job/import',
    objects: [job('import', { simulate: { exitCode: 3, output: 'bad row 7' } }, { backoffLimit: 0 })],
    causes: ['ContainerFailed', 'JobFailed'],
    says: /failed with exit code 3\n[\s\S]*bad row 7[\s\S]*backoffLimit of 0/,
  },
  'job-past-its-deadline': {
    ask: 'job/import',
    objects: [job('import', { simulate: { running: true } }, { activeDeadlineSeconds: 1 })],
    causes: ['JobFailed'],
    says: /activeDeadlineSeconds of 1/,
  },
  ...blockedRollouts,
  ...changed,
  ...implausible,
  ...releases,
  'pull-secret-in-another-namespace': {
    ask: 'pod/web',
    objects: [demoPod('web', { ...unpullable, imagePullSecrets: [{ name: 'stray-login' }] })],
    next: ({ cluster }) => cluster.apply(object('v1', 'Secret', 'stray-login')),
    causes: ['ImagePull'],
    says: /namespace default has a Secret stray-login/,
  },
  'plain-http-registry': {
    ask: 'pod/web',
    objects: [
      demoPod('web', {
        simulate: { pullError: 'server gave HTTP response to HTTPS client' },
        container: { image: 'registry.example:5000/web' },
      }),
    ],
    causes: ['ImagePull'],
    says: /certs.d\/registry.example:5000\/hosts.toml/,
  },
  'limit-without-a-request': {
    ask: 'pod/web',
    objects: [demoPod('web', { container: { resources: { limits: { cpu: '900' } } } })],
    causes: ['Unschedulable'],
    says: /a limit without a request is also the request/,
  },
  'job-without-its-pod': {
    ask: 'job/import',
    objects: [job('import', { restartPolicy: 'OnFailure', simulate: { exitCode: 1 } }, { backoffLimit: 1 })],
    causes: ['JobFailed'],
    says: /gave up at its backoffLimit of 1/,
  },
  'volume-of-another-class': {
    ask: 'pvc/data',
    objects: [
      volume('spare', { storageClassName: 'spare' }),
      object('storage.k8s.io/v1', 'StorageClass', 'bare', { provisioner: 'kubernetes.io/no-provisioner' }),
      claim('data', { storageClassName: 'bare' }),
    ],
    causes: ['ClaimUnbound'],
    says: /spare is free, and fits a claim with storageClassName: "spare"/,
  },
  'autoscaler-with-foreign-pods': {
    ask: 'hpa/web',
    afterMs: 360_000,
    objects: [
      deployment('web'),
      statefulSet('web'),
      object('autoscaling/v2', 'HorizontalPodAutoscaler', 'web', {
        spec: { maxReplicas: 1, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' } },
      }),
    ],
    causes: ['Condition', 'Autoscaler'],
    says: /also measures statefulset\/web, whose/,
  },
  'claim-of-an-ended-pod': {
    ask: 'pvc/data',
    objects: [
      claim('data'),
      demoPod('once', {
        ...mounting({ persistentVolumeClaim: { claimName: 'data' } }),
        restartPolicy: 'Never',
        simulate: { exitCode: 1 },
      }),
    ],
    async next({ waitFor, remove }) {
      await waitFor('pod/once', ({ status }) => status.phase === 'Failed');
      await remove('pvc/data');
    },
    causes: ['Finalizer'],
    says: /pod\/once uses it.*has ended still counts/s,
  },
  'config-map-in-another-namespace': {
    ask: 'pod/web',
    objects: [demoPod('web', mounting({ configMap: { name: 'stray' } }))],
    next: ({ cluster }) => cluster.apply(object('v1', 'ConfigMap', 'stray')),
    causes: ['MissingConfigMap'],
    says: /namespace default has a ConfigMap stray/,
  },

  'cron-job-whose-last-run-failed': {
    ask: 'cronjob/report',
    objects: [cronJob('report')],
    async next(place) {
      const run = job('report-1', { simulate: { exitCode: 3 } }, { backoffLimit: 0 });
      await place.apply({ ...run, metadata: { ...run.metadata, ...(await ownedBy(place, 'cronjob/report')) } });
    },
    causes: ['ContainerFailed', 'JobFailed'],
    mendedBy: 1,
    says: /kubectl create job report-\d+ --from=cronjob\/report/,
  },

  'cordoned-node': {
    ask: 'pod/web',
    async next({ cluster, apply, waitFor }) {
      await cluster.client.patch(nodes, { name: 'resting' }, { spec: { unschedulable: true } }, { type: 'merge' });
      await waitFor('node/resting', ({ spec }) => spec.taints.length === 2);
      const nodeSelectorTerms = [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['resting'] }] }];
      await apply(
        demoPod('web', {
          ...on('resting'),
          affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
        }),
      );
    },
    causes: ['Unschedulable'],
    says: /balsactl node uncordon resting/,
  },
  'node-down': {
    ask: 'deployment/web',
    objects: [deployment('web', on('down'), { replicas: 2 })],
    next: (place) => rolledOut(place).then(() => place.cluster.simulate('node/down', { down: true })),
    causes: ['NodeNotReady', 'Failover'],
    says: /Cause: node\/down: the node has stopped reporting/,
  },
  'only-node-is-down': {
    ask: 'pod/web',
    async next({ apply, waitFor }) {
      await waitFor('node/down', ({ spec }) =>
        spec.taints?.some(({ key, effect }) => key.endsWith('/unreachable') && effect === 'NoSchedule'),
      );
      await apply(demoPod('web', on('down')));
    },
    causes: ['NodeNotReady', 'Unschedulable'],
    says: /Cause: node\/down: the node has stopped reporting/,
  },
  'disk-pressure': {
    ask: 'node/full',
    objects: [object('v1', 'Node', 'full', { spec: reserved })],
    hold({ cluster }) {
      const lastHeartbeatTime = new Date().toISOString();
      const conditions = ['Ready', 'DiskPressure'].map((type) => ({ type, status: 'True', lastHeartbeatTime }));
      return cluster.client.patch(
        nodes,
        { name: 'full' },
        { status: { conditions } },
        { type: 'merge', subresource: 'status' },
      );
    },
    causes: ['NodePressure'],
    says: /short of disk space/,
  },
  'dead-path': {
    ask: 'node/walled',
    objects: [object('v1', 'Node', 'walled', { spec: reserved })],
    hold({ cluster }) {
      const holds = { status: 'True', lastHeartbeatTime: new Date().toISOString() };
      const conditions = [
        { type: 'Ready', ...holds },
        { type: 'PodNetworkDegraded', ...holds, message: 'open UDP port 8472' },
      ];
      return cluster.client.patch(
        nodes,
        { name: 'walled' },
        { status: { conditions } },
        { type: 'merge', subresource: 'status' },
      );
    },
    causes: ['PodNetworkDegraded'],
    says: /open UDP port 8472/,
  },
  'budget-blocks-drain': {
    ask: 'node/drained',
    objects: [deployment('web', on('drained')), budget({ minAvailable: 1 })],
    next: (place) =>
      rolledOut(place).then(() =>
        place.cluster.client.patch(nodes, { name: 'drained' }, { spec: { unschedulable: true } }, { type: 'merge' }),
      ),
    causes: ['DisruptionBudget', 'Cordoned'],
    says: /budget-blocks-drain\/web blocks a drain: pod\/web-.*\n.*needs 1 healthy pod, and has 1 of 1/,
  },
};

/** `causes` are notes here. */
export const healthy: Record<string, Setup> = {
  'whole-chain': {
    ask: 'ingress/shop',
    objects: [...web, ingress('shop', {})],
    causes: [],
    says: /is healthy: served at/,
  },
  'scaled-to-zero': {
    ask: 'deployment/web',
    objects: [deployment('web', {}, { replicas: 0 })],
    causes: [],
    says: /is healthy: scaled to zero\n\nChecked: /,
  },
  'daemon-set-for-other-nodes': {
    ask: 'daemonset/agent',
    objects: [daemonSet('agent', { nodeSelector: { gpu: 'yes' } })],
    causes: ['NoEligibleNode'],
    says: /nodeSelector gpu=yes/,
  },
  'parked-with-service': {
    ask: 'deployment/web',
    objects: [deployment('web', {}, { replicas: 0 }), service('web')],
    causes: [],
    says: /is healthy: scaled to zero/,
  },
  'old-warning': {
    ask: 'pod/web',
    objects: [demoPod('web')],
    next: (place) => warn(place, 'pod/web', { reason: 'Odd', lastTimestamp: '2020-01-01T00:00:00Z' }),
    causes: [],
    says: /Checked: Pod: containers.*\nChecked: recent Warning events/,
  },
  'completed-job': {
    ask: 'job/import',
    objects: [job('import')],
    causes: [],
    says: /is healthy: completed\n\nChecked: /,
  },
  'cron-job': { ask: 'cronjob/report', objects: [cronJob('report')], causes: [], says: /is healthy\n\nChecked: / },
  'daemon-set': { ask: 'daemonset/agent', objects: [daemonSet('agent')], causes: [], says: /2 of 2 pods ready/ },
  headless: {
    ask: 'service/db',
    objects: [statefulSet('db'), service('db', { clusterIP: 'None', ports: [] })],
    causes: [],
    says: /1 of 1 pod ready\n\nChecked: /,
  },
  'external-name': {
    ask: 'service/db',
    objects: [service('db', { type: 'ExternalName', externalName: 'db.example' })],
    causes: [],
    says: /an alias of db.example\n\nChecked: /,
  },
  'first-consumer': {
    ask: 'pvc/data',
    objects: [claim('data', { storageClassName: 'local-path' })],
    causes: ['WaitForFirstConsumer'],
    says: /no pod uses it yet/,
  },
  'optional-and-unused-references': {
    ask: 'pod/web',
    objects: [
      demoPod('web', {
        ...variable({ secretKeyRef: { name: 'none', key: 'a', optional: true } }),
        volumes: [{ name: 'unused', configMap: { name: 'none' } }],
      }),
    ],
    causes: [],
    says: /is healthy: ready on node/,
  },
  'fault-that-is-over': {
    ask: 'statefulset/db',
    objects: [statefulSet('db', { serviceAccountName: 'robot' })],
    next: ({ waitFor, apply }) =>
      waitFor('events', (events) => events.some(({ reason }) => reason === 'FailedCreate')).then(() =>
        apply(statefulSet('db', { serviceAccountName: 'default' })),
      ),
    causes: [],
    says: /1 of 1 pod ready\n\nChecked: /,
  },
  'allowed-client': {
    ask: 'service/web',
    from: 'client',
    objects: [
      ...web,
      demoPod('client'),
      policy('deny', 'web', {}),
      policy('in', 'web', {
        ingress: [{ from: [{ podSelector: { matchLabels: { app: 'client' } } }], ports: [{ port: 'http' }] }],
      }),
      policy('out', 'client', { policyTypes: ['Egress'], egress: [{ to: [{ ipBlock: { cidr: '0.0.0.0/0' } }] }] }),
    ],
    causes: [],
    says: /2 of 2 pods ready/,
  },
  'limited-clients': {
    ask: 'service/web',
    objects: [
      ...web,
      demoPod('client'),
      policy('in', 'web', { ingress: [{ from: [{ podSelector: { matchLabels: { app: 'client' } } }] }] }),
    ],
    causes: ['NetworkPolicy'],
    says: /Note: NetworkPolicy in limits who may connect/,
  },
  'isolated-neighbour': {
    ask: 'service/web',
    objects: [...web, demoPod('batch'), policy('out', 'batch', { policyTypes: ['Egress'] })],
    causes: ['NetworkPolicy'],
    says: /Note: NetworkPolicy out blocks egress from pod\/batch to port 8080/,
  },
  'isolated-pod': {
    ask: 'pod/batch',
    objects: [demoPod('batch'), policy('out', 'batch', { policyTypes: ['Egress'] })],
    causes: ['NetworkPolicy'],
    says: /Note: NetworkPolicy out blocks all of its egress/,
  },
  'broken-port-that-the-ingress-does-not-use': {
    ask: 'ingress/shop',
    objects: [
      web[0],
      service('web', {
        ports: [
          { name: 'a', port: 80, targetPort: 'http' },
          { name: 'b', port: 81, targetPort: 'none' },
        ],
      }),
      ingress('shop', {}),
    ],
    causes: [],
    says: /is healthy: served at/,
  },
  'budget-without-drain': {
    ask: 'node/a',
    objects: [deployment('web', on('a')), budget({ maxUnavailable: 0 })],
    next: rolledOut,
    causes: [],
    says: /^node\/a is healthy: Ready\n\nChecked: /,
  },
  'scheduling-gate': {
    ask: 'pod/web',
    objects: [demoPod('web', { schedulingGates: [{ name: 'example.com/approval' }] })],
    causes: ['SchedulingGates'],
    says: /gate example.com\/approval/,
  },
  'paused-rollout': {
    ask: 'deployment/web',
    objects: [deployment('web')],
    next: (place) =>
      rolledOut(place).then(() =>
        place.apply(deployment('web', { container: { image: `${image}b` } }, { paused: true })),
      ),
    causes: ['RolloutPaused'],
    says: /paused, so its current template is not rolled out/,
  },
  'suspended-cron-job': {
    ask: 'cronjob/report',
    objects: [cronJob('report', { suspend: true })],
    causes: ['Suspended'],
    says: /suspended, and starts no Jobs/,
  },
  'service-of-no-replicas': {
    ask: 'service/web',
    objects: [deployment('web', {}, { replicas: 0 }), service('web')],
    causes: ['ScaledToZero'],
    says: /deployment\/web is scaled to zero/,
  },
  'released-volume': {
    ask: 'pv/left',
    objects: [retained('left', 'released-volume')],
    causes: ['VolumeReleased'],
    says: /claimRef names the deleted claim released-volume\/data/,
  },
  'ingress-of-no-replicas': {
    ask: 'ingress/shop',
    objects: [deployment('web', {}, { replicas: 0 }), service('web'), ingress('shop', {})],
    causes: ['ScaledToZero'],
    says: /deployment\/web is scaled to zero/,
  },
};

/** No fault is certain, but the object is not called healthy. */
export const warned: Record<string, Setup> = {
  ...suspicious,
  'ingress-of-another-controller': {
    ask: 'ingress/shop',
    objects: [
      ...web,
      object('networking.k8s.io/v1', 'IngressClass', 'other', { spec: { controller: 'example.com/other' } }),
      ingress('shop', {}, { ingressClassName: 'other' }),
    ],
    causes: ['IngressClass'],
    says: /Note: the controller of class other has published no address/,
  },
  'stateful-set-without-its-service': {
    ask: 'statefulset/db',
    objects: [statefulSet('db', {}, { serviceName: 'peers' })],
    causes: ['MissingService'],
    says: /db-0.peers do not resolve/,
  },
  'sub-path-that-is-no-key': {
    ask: 'pod/web',
    objects: [
      object('v1', 'ConfigMap', 'files', { data: { right: '' } }),
      demoPod('web', {
        ...mounting({ configMap: { name: 'files' } }),
        container: {
          volumeMounts: ['right', 'wrong'].map((subPath) => ({ name: 'data', mountPath: `/${subPath}`, subPath })),
        },
      }),
    ],
    causes: ['MissingKey'],
    says: /has no file wrong/,
  },
  'job-with-a-sidecar': {
    ask: 'job/import',
    objects: [
      job('import', {
        containers: ['main', 'proxy'].map((name) => ({ name, image })),
        simulate: { container: 'proxy', running: true },
      }),
    ],
    causes: ['SidecarRuns'],
    says: /main has finished.*while proxy runs/,
  },
  'no-selector': {
    ask: 'service/db',
    objects: [service('db', { selector: undefined })],
    causes: ['NoEndpoints'],
    says: /it has no selector/,
  },

  'warning-of-the-youngest-pod': {
    ask: 'statefulset/db',
    objects: [statefulSet('db', {}, { replicas: 2 })],
    next: (place) => warn(place, 'pod/db-1', { reason: 'Unhealthy', message: 'Liveness probe failed: timeout' }),
    causes: ['WarningEvent'],
    says: /has warnings: 2 of 2[\s\S]*pod\/db-1: tester reports the warning Unhealthy[\s\S]*raise the probe's timeoutSeconds/,
  },
  'job-after-a-failed-attempt': {
    ask: 'job/import',
    objects: [job('import', { simulate: { running: true } })],
    async next(place) {
      const { spec } = await place.waitFor('job/import', ({ status }) => status.ready === 1);
      const failing = { restartPolicy: 'Never', simulate: { exitCode: 3 } };
      await place.apply(demoPod('earlier', failing));
      await place.waitFor('pod/earlier', ({ status }) => status.phase === 'Failed');
      await place.apply(
        demoPod('earlier', { ...failing, labels: spec.selector.matchLabels }, await ownedBy(place, 'job/import')),
      );
    },
    causes: ['ContainerFailed'],
    says: /Note: pod\/earlier: container main failed with exit code 3/,
  },
  'warning-of-any-kind': {
    ask: 'namespace',
    objects: [object('v1', 'ConfigMap', 'rules')],
    next: (place) => warn(place, 'configmap/rules', { reason: 'BadRule', message: 'line 3' }),
    causes: ['WarningEvent'],
    says: /configmap\/rules: tester reports the warning BadRule\n {2}\| line 3/,
  },
  'warning-of-a-node': {
    ask: 'node/b',
    next: (place) => warn({ ...place, namespace: 'default' }, 'node/b', { reason: 'SystemOOM' }),
    causes: ['WarningEvent'],
    says: /SystemOOM/,
  },
  'workload-behind-a-broken-service': {
    ask: 'deployment/web',
    objects: [web[0], service('web', { ports: [{ port: 80, targetPort: 'htp' }] })],
    causes: ['TargetPort'],
    says: /Note: service\/web: port 80 leads to targetPort htp/,
  },
  'config-map-deleted-under-a-pod': {
    ask: 'pod/web',
    objects: [
      object('v1', 'ConfigMap', 'settings', { data: { a: 'b' } }),
      demoPod('web', variable({ configMapKeyRef: { name: 'settings', key: 'a' } })),
    ],
    next: ({ waitFor, remove }) => waitFor('pod/web', 'Ready').then(() => remove('configmap/settings')),
    causes: ['MissingConfigMap'],
    says: /next start will fail: ConfigMap settings does not exist/,
  },
  'ingress-problem-without-an-event': {
    ask: 'ingress/shop',
    objects: [web[0], service('web', { ports: [{ port: 443, targetPort: 8080 }] }), ingress('shop', { port: 443 })],
    causes: ['RouteRejected'],
    says: /PlainHTTP[\s\S]*Next: set appProtocol/,
  },
};
