import { createCa, issue } from '../../../../daemon/transport/tls/certificate.ts';
import {
  demoPod,
  deployment,
  image,
  ingress,
  mounting,
  object,
  service,
  shell,
  tlsSecret,
} from '../../../harness/manifests.ts';

/** Set-ups for a real node, in the namespace `clients`: what only a client sees, and commands that need a real container. */
export const ca = await createCa('test', new Date());
export const pair = await issue(
  ca,
  { commonName: 'safe', names: ['safe.localhost'], usages: ['server'], days: 1 },
  new Date(),
);
/** The test serves HTTPS on this port of the node, for the pod `tls`. */
export const tlsPort = 18443;

const gateway = 'gateway.networking.k8s.io/v1';
const idle = 'trap exit TERM; sleep 9999 & wait';
const failing = `mkdir -p /tmp/cgi-bin; cd /tmp/cgi-bin
printf '#!/bin/sh\\necho "Status: 500 Broken"; echo' >index.cgi; chmod +x index.cgi; exec httpd -f -p 8080 -h /tmp`;
const scripted = (name, command, source = {}) => {
  const { container, volumes } = mounting({ configMap: { name: 'scripts', ...source } });
  return deployment(name, { container: { ...container, command }, volumes });
};

export const clientObjects = [
  ...[
    deployment('web'),
    service('web'),
    service('web-wrong-port', { selector: { app: 'web' }, ports: [{ port: 80 }] }),
  ],
  ...[demoPod('failing', shell(failing)), service('failing'), ingress('failing', { name: 'failing' })],
  demoPod('tls', { hostNetwork: true, ...shell(idle) }),
  service('tls', { ports: [{ name: 'web', port: 80, targetPort: tlsPort }] }),
  ingress('tls', { name: 'tls' }),
  ingress('prefixed', { prefix: '/shop' }),
  tlsSecret('safe', pair),
  ingress('safe', { host: 'safe.localhost' }, { tls: [{ hosts: ['safe.localhost'], secretName: 'safe' }] }),
  object(gateway, 'Gateway', 'edge', {
    spec: { gatewayClassName: 'balsa', listeners: [{ name: 'http', protocol: 'HTTP', port: 8088 }] },
  }),
  object(gateway, 'HTTPRoute', 'failing', {
    spec: { parentRefs: [{ name: 'edge' }], rules: [{ backendRefs: [{ name: 'failing', port: 80 }] }] },
  }),
  service('internal', { selector: { app: 'web' } }),
  deployment('lost', {
    dnsPolicy: 'None',
    dnsConfig: { nameservers: ['127.0.0.1'], options: [{ name: 'timeout', value: '1' }] },
  }),
  object('v1', 'ConfigMap', 'scripts', { data: { run: `#!/bin/sh\n${idle}` } }),
  scripted('script', ['/data/run']),
  scripted('script-in-shell', ['sh', '-c', '/data/run'], { items: [{ key: 'run', path: 'run', mode: 0o440 }] }),
  ...[deployment('db', {}, { replicas: 0 }), service('db')],
  demoPod('patient', {
    initContainers: [{ name: 'wait', image, command: ['sh', '-c', 'until wget -qO- http://db; do sleep 1; done'] }],
  }),
];

const fromLost =
  '--from $(kubectl get pods -n clients -l app=lost --sort-by .metadata.creationTimestamp -o name | tail -n 1)';

/** The arguments of `why`, what it says, and whether its command heals. */
export const clientQuestions: readonly (readonly [string, RegExp, 'heals'?])[] = [
  [
    'service/failing --verbose',
    /has warnings[\s\S]*GET \/ over http on port 80 answers 500[\s\S]*failing.clients.svc:80: accepted/,
  ],
  ['ingress/failing', /Cause: GET http:\S+ answers 500/],
  ['httproute/failing', /Cause: GET http:\S+:8088\/ answers 500/],
  ['ingress/prefixed', /has warnings[\s\S]*\/shop answers 404, though its backend serves \/\n.*rewrite-target/],
  ['ingress/safe', /has warnings[\s\S]*does not trust the certificate of safe.localhost/],
  ['ingress/tls', /answers 502, and pod\/tls expects TLS/, 'heals'],
  ['service/web-wrong-port', /Cause: .*where nothing listens/, 'heals'],
  [`service/internal ${fromLost}`, /Cause: pod\/lost-\S+ cannot resolve internal.clients.svc/, 'heals'],
  [
    'deployment/script',
    /configMap.defaultMode: 0644\): \/data\/run is not executable[\s\S]*"defaultMode":493/,
    'heals',
  ],
  ['deployment/script-in-shell', /items\[0\].mode: 0440\): \/data\/run is not executable/, 'heals'],
  ['pod/patient', /Cause: service\/db: .*scaled to zero[\s\S]*it waits for db/, 'heals'],
];
