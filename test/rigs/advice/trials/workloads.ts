// What `balsactl why` advises about the database's own Deployment.
import { startDatabase, stopDatabase, type Trial } from '../trial.ts';

const why = 'balsactl why deployment/db --passive';
const patch = (spec: object): string => `kubectl patch deployment/db -p '${JSON.stringify({ spec })}'`;
const patchPod = (spec: object): string => patch({ template: { spec } });
const patchContainer = (fields: object): string => patchPod({ containers: [{ name: 'postgres', ...fields }] });
/** Earlier advice may have changed the strategy. */
const rollingUpdate = patch({ strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } });

/** With a history, `why` offers an undo in place of the cause's own command. */
const forgetHistory = 'balsactl compact';
const wrongProbe = { readinessProbe: { exec: { command: ['typo'] }, periodSeconds: 2 } };

/** The whole line of the command that `why` offers, if it has these words. */
export const offered = (words: string): RegExp => new RegExp(`^ {4}(.*(?:${words}).*)$`, 'm');

export const workloadTrials: Record<string, Trial> = {
  'stale-variable': {
    actions: ['balsactl rollout restart'],
    provoke: `${rollingUpdate}; kubectl patch configmap/settings -p '{"data":{"TZ":"GMT"}}'`,
    ask: why,
    advice: /((?<=^ {4}).*rollout restart.*|balsactl rollout restart(?=\.$))/m,
    follow: (site, command) => site.sh(command.replace(/restart$/, '$& deployment/db')),
  },
  'paused-rollout': {
    actions: ['balsactl rollout resume'],
    provoke: `${rollingUpdate}; kubectl rollout pause deployment/db; kubectl set env deployment/db PAUSED=1; ${forgetHistory}`,
    ask: why,
    advice: offered('rollout resume'),
  },
  'stuck-rollout': {
    actions: ['balsactl rollout undo'],
    provoke: `${rollingUpdate}; ${patchPod({ nodeSelector: { disk: 'none' } })}`,
    ask: why,
    advice: offered('rollout undo'),
  },
  'wrong-probe': {
    actions: ['balsactl edit'],
    provoke: [stopDatabase, rollingUpdate, patchContainer(wrongProbe), startDatabase, forgetHistory].join('; '),
    ask: why,
    advice: offered('balsactl edit'),
    follow: (site, command) => site.sh(`export EDITOR="sed -i s,typo,ls,"; ${command}`),
    tidy: `${stopDatabase}; ${patchContainer({ readinessProbe: null })}; ${startDatabase}`,
  },
  'undone-strategy': {
    actions: ['balsactl undo'],
    provoke: [
      rollingUpdate,
      patch({
        strategy: { type: 'Recreate', rollingUpdate: null },
        template: { spec: { containers: [{ name: 'postgres', ...wrongProbe }] } },
      }),
    ].join('; '),
    ask: why,
    advice: offered('balsactl undo'),
  },
  'deleted-config-map': {
    actions: ['balsactl undo'],
    provoke: 'kubectl delete configmap/settings',
    ask: why,
    advice: offered('balsactl undo'),
  },
  'scaled-to-zero': {
    actions: ['balsactl scale'],
    provoke: `kubectl scale deployment/db --replicas=0; ${forgetHistory}`,
    ask: 'balsactl why service/db --passive',
    advice: offered('balsactl scale'),
  },
  'cordoned-nodes': {
    actions: ['balsactl node uncordon'],
    provoke: async (site) =>
      site.sh(`kubectl cordon ${(await site.volume()).node}; kubectl delete pod -l app=db; ${forgetHistory}`),
    ask: why,
    advice: offered('node uncordon'),
  },
  'no-room-for-surge': {
    actions: ['kubectl patch'],
    provoke: [
      stopDatabase,
      rollingUpdate,
      patchContainer({ ports: [{ containerPort: 5432, hostPort: 5432 }] }),
      // Otherwise the old pod stops first, and frees its port.
      patch({ template: { metadata: { annotations: { 'balsa.io/fast-failover': 'true' } } } }),
      startDatabase,
      'kubectl rollout status deployment/db',
      'kubectl set env deployment/db SURGE=1',
      forgetHistory,
    ].join('; '),
    ask: why,
    advice: offered('kubectl patch'),
  },
};
