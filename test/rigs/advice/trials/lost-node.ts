// What status and why advise about the pods of a node that has lost power.
import { workload } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { AdviceSite } from '../site.ts';
import type { Trial } from '../trial.ts';

/** Switches the second host off while it runs the workload `stranded`. */
async function strand(site: AdviceSite, kind: string): Promise<void> {
  const { first, second } = site;
  const fields = { image: 'balsa.local/demo:v1', terminationGracePeriodSeconds: 1 };
  const manifest = JSON.stringify({ apiVersion: 'apps/v1', kind, ...workload('stranded', {}, fields) });
  await site.moveDatabaseTo(first);
  await site.sh(`kubectl cordon ${first.name}; echo '${manifest}' | kubectl create -f -`);
  // An only replica without a Service is never replaced early.
  await site.sh('kubectl create service clusterip stranded --tcp=8080');
  await site.sh(`kubectl rollout status ${kind}/stranded; kubectl uncordon ${first.name}`);
  await site.switchOff(second);
  second.node.namespace.connect(false);
}

/** Runs the command, and switches the host on again only after the pod is ready on the other one. */
async function moveAndReturn(site: AdviceSite, command: string): Promise<void> {
  await site.sh(command);
  const moved = `pod -l app=stranded --field-selector spec.nodeName=${site.first.name}`;
  await site.retry('the pod has moved', () => site.sh(`kubectl wait --for=condition=Ready ${moved}`));
  site.second.node.namespace.connect(true);
  await site.restart(site.second);
}

export const lostNodeTrials: Record<string, Trial> = {
  'stranded-stateful-set': {
    actions: ['kubectl taint'],
    provoke: (site) => strand(site, 'StatefulSet'),
    ask: 'balsactl why statefulset/stranded',
    advice: /(kubectl taint node \S+ \S+:NoExecute)/,
    namedLoss: /make sure that the machine is off, or the pod runs twice/,
    async follow(site, command) {
      await moveAndReturn(site, command);
      const { text } = await site.trySh(`balsactl why node/${site.second.name}`);
      await site.sh(/kubectl taint node \S+ \S+- /.exec(text)[0]);
    },
    tidy: 'kubectl delete statefulset/stranded service/stranded',
  },
  'stranded-deployment': {
    actions: ['balsactl config set'],
    async provoke(site) {
      await site.sh('balsactl config set fast-failover=false');
      await strand(site, 'Deployment');
    },
    ask: 'balsactl status',
    advice: /(balsactl config set fast-failover=true)/,
    follow: moveAndReturn,
    tidy: 'kubectl delete deployment/stranded service/stranded',
  },
};
