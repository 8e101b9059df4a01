const rename = (from: string, to: string): string => `s|${from}|${to}|`;
const allowAll = (direction: string): string => `s|^spec:|spec:\\n  ${direction}: [{}]|`;
const addRule = (direction: string): string => `/^  ${direction}:/{n;s|^\\( *\\)-|\\1- {}\\n\\1-|}`;
const pullable = `${rename('registry.example/web:2', 'balsa.local/demo:v1')};${rename('balsa.io/simulate:', 'was:')}`;

/** By set-up: what a user who follows the next step does in `balsactl edit`, as a script for sed. */
export const edits: Record<string, string> = {
  'load-balancer': '/^  loadBalancerIP/d',
  'policy-denies-all': allowAll('ingress'),
  'policy-for-the-service-port': addRule('ingress'),
  'policy-for-no-client': rename('clinet', 'client'),
  'policy-for-other-namespaces': addRule('ingress'),
  'egress-policy': addRule('egress'),
  'policy-that-forgets-the-proxy': addRule('ingress'),
  'ingress-without-service': rename('webb', 'web'),
  'ingress-to-the-target-port': rename('number: 8080', 'number: 80'),
  'ingress-to-quota': rename('pods: .0.', 'pods: "9"'),
  'route-without-gateway-and-service': `${rename('name: api', 'name: web')};${rename('name: edge', 'name: main')}`,
  'tls-route-to-a-listener-set-without-gateway': rename('name: edge', 'name: main'),
  'route-to-a-gateway-without-class': rename('ClassName: none', 'ClassName: balsa'),
  'program-that-ends': pullable,
  'missing-config-map': rename('setings', 'settings'),
  'missing-key': rename('password:', 'passwd:'),
  'missing-priority-class': '/priorityClassName/d',
  'quota-for-some-pods': rename('100Mi', '1Gi'),
  'limit-range': rename('cpu: .2.', 'cpu: 10m'),
  'pod-security': rename(': true', ': false'),
  'admission-policy': rename('^      labels:', '&\\n        owner: ann'),
  'too-much-memory': rename('1Ti', '1Mi'),
  'anti-affinity': rename('replicas: 3', 'replicas: 2'),
  'host-port': '/hostPort/d',
  'all-in-a-namespace': pullable,
  'stateful-set-with-a-bad-image': pullable,
  'custom-resource-with-a-broken-pod': pullable,
  'budget-blocks-drain': rename('minAvailable: 1', 'minAvailable: 0'),
  'autoscaler-without-target': rename('name: wbe', 'name: web'),
  'alias-of-no-service': rename('externalName: none', 'externalName: web'),
  'init-waits-for-a-typo': `${rename('webb', 'web')};${pullable}`,
  'daemon-set-for-other-nodes': rename('gpu: .*', 'disk: hdd'),
  'selector-that-is-too-wide': rename('part: shop', 'app: web'),
  'selector-with-a-label-too-many': '/tier: front/d',
  'nothing-that-drops-the-label-of-a-leader': '/role: leader/d',
  'plug-in-denies': rename('^      labels:', '&\\n        owner: ann'),
};
