// Advice about other objects in the database's namespace.
import { killProcesses } from '../../../harness/commands.ts';
import { deployment, ingress, object, statefulSet } from '../../../harness/manifests.ts';
import { processesNamed } from '../../volumes/processes.ts';
import type { Trial } from '../trial.ts';
import { offered } from './workloads.ts';

const applied = (value: string): string =>
  `echo '${JSON.stringify(object('v1', 'ConfigMap', 'shared', { data: { value } }))}'`;
const redirect = { 'nginx.ingress.kubernetes.io/force-ssl-redirect': 'true' };
const applyOwn = `${applied('own')} | balsactl apply -f -`;

export const neighbourTrials: Record<string, Trial> = {
  'missing-account': {
    actions: ['kubectl create'],
    provoke: ({ server }) => server.apply(deployment('web', { serviceAccountName: 'web' })),
    ask: 'balsactl why deployment/web --passive',
    advice: offered('kubectl create'),
    tidy: 'kubectl delete deployment/web',
  },
  'outdated-pod': {
    actions: ['balsactl delete'],
    async provoke(site) {
      await site.server.apply(statefulSet('queue', { nodeSelector: { disk: 'none' } }));
      await site.retry('its pod exists', () => site.sh('kubectl get pod/queue-0'));
      await site.server.apply(statefulSet('queue'));
    },
    ask: 'balsactl why statefulset/queue --passive',
    advice: offered('balsactl delete'),
    tidy: 'kubectl delete statefulset/queue',
  },
  'absent-image': {
    actions: ['balsactl image import'],
    provoke: ({ server }) =>
      server.apply(deployment('own', { container: { image: 'balsa.local/own:v1', imagePullPolicy: 'Never' } })),
    ask: 'balsactl why deployment/own --passive',
    advice: /with (balsactl image import)/,
    follow: (site, command) => site.sh(`${command} ${process.cwd()}/dist/images/pause.tar --name balsa.local/own:v1`),
    tidy: 'kubectl delete deployment/own',
  },
  'foreign-finalizer': {
    actions: ['remove the finalizer'],
    async provoke(site) {
      await site.server.apply(object('v1', 'ConfigMap', 'held', {}, { finalizers: ['example.com/gone'] }));
      await site.sh('kubectl delete configmap/held --wait=false; balsactl compact');
    },
    ask: 'balsactl why configmap/held',
    advice: offered('kubectl patch'),
    askAgain: 'kubectl wait --for=delete configmap/held',
  },
  'field-conflict': {
    actions: ['kubectl apply'],
    provoke: `${applied('other')} | kubectl create --field-manager=other -f -`,
    ask: applyOwn,
    advice: /or use (kubectl apply)/,
    follow: (site, command) => site.sh(`${applied('own')} | ${command} -f -`),
  },
  'shared-host': {
    actions: ['kubectl annotate'],
    async provoke(site) {
      const route = (prefix: string) => ingress('shop', { name: 'db', port: 5432, host: 'shop.localhost', prefix });
      const annotations = { 'balsa.io/share-hosts-with': 'blog' };
      await site.server.apply({ ...route('/own'), metadata: { name: 'shop', annotations } });
      await site.sh('kubectl create namespace other; kubectl -n other create service clusterip db --tcp=5432');
      await site.server.apply({
        ...route('/own/other'),
        metadata: { name: 'shop', namespace: 'other', annotations: redirect },
      });
    },
    ask: 'balsactl events -n other',
    advice: /To share the host: (kubectl annotate .*)/,
    // The event stays. Only the newer Ingress redirects.
    askAgain: (site) => site.trySh(`curl -si -H Host:shop.localhost ${site.first.address}/own/other | grep ^HTTP.*308`),
    tidy: 'kubectl delete namespace/other ingress/shop --wait=false',
  },
  'hung-proxy': {
    actions: ['kill process'],
    async provoke(site) {
      await site.server.apply(ingress('hung', { name: 'db', port: 5432 }));
      await site.retry('HAProxy answers', () => site.sh(`curl -si ${site.first.address}`));
      const own = site.server.ownProcesses();
      killProcesses(
        processesNamed('haproxy').filter((pid) => own.includes(pid)),
        'SIGSTOP',
      );
    },
    ask: 'balsactl status',
    advice: /(kill (?:process|-\w+) \d+)/,
    follow: (site, command) => site.sh(command.replace('process ', '')),
    tidy: 'kubectl delete ingress/hung',
  },
};
