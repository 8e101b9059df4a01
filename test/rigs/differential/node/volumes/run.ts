import { setTimeout as delay } from 'node:timers/promises';
import { isApiError } from '../../../../../daemon/apimachinery/api-error.ts';
import { events, persistentvolumeclaims, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../../../../daemon/lib/errors.ts';
import { withCleanUp } from '../../../../bench/common/clean-up.ts';
import { startLab } from '../lab.ts';
import type { Observation } from '../observe.ts';
import { factsOf, follow, type Observations, podCgroupsToRemove, type Run } from '../run.ts';
import { observeNode } from './observe.ts';
import { podNamed } from './pods.ts';
import { type Stage, steps } from './steps.ts';
import { namespace, prepareStorage } from './storage.ts';

export const recording = 'node-volumes';
const pollMs = 1000;

/** A kubelet refreshes the volumes of a pod once a minute, or when the pod changes. */
async function touchPods({ lab, pods: all }: Stage): Promise<void> {
  const patch = { metadata: { annotations: { touched: String(Date.now()) } } };
  for (const name of [...all.keys()])
    await lab.client.patch(pods, { namespace, name }, patch, { type: 'merge' }).catch((error: unknown) => {
      if (!isApiError(error, 'NotFound')) throw error;
    });
}

async function settle(
  title: string,
  stage: Stage,
  missing: () => string[],
  run: Omit<Run, 'cases'>,
): Promise<Observation> {
  const deadline = performance.now() + run.timeoutMs;
  let steady = { text: '', since: 0 };
  for (let polls = 0; ; polls++) {
    if (polls % 3 === 0) await touchPods(stage);
    await delay(pollMs);
    let observation: Observation;
    try {
      observation = { ...observeNode(stage, stage.lab), ...(missing().length > 0 && { never: missing() }) };
    } catch (error) {
      observation = { never: errorMessage(error) };
    }
    const text = JSON.stringify(observation);
    if (text !== steady.text) steady = { text, since: performance.now() };
    if (performance.now() > deadline) return observation;
    if (!('never' in observation) && run.isFinal(title, observation, performance.now() - steady.since))
      return observation;
  }
}

/** Starts a node, takes it through the steps, and removes it. `onStep` gets each observation as it is made. */
export function runSteps(
  run: Omit<Run, 'cases'>,
  onStep: (title: string, seen: Observation) => void,
): Promise<Observations> {
  return withCleanUp(async (scope) => {
    const cgroups = podCgroupsToRemove(scope);
    const lab = await startLab(scope, run.side);
    await prepareStorage(scope, lab);
    const uids = new Map<string, string>();
    const stage: Stage = {
      lab,
      uids,
      pods: follow(scope, lab.client, pods),
      claims: follow(scope, lab.client, persistentvolumeclaims),
      async create(...names) {
        for (const name of names) {
          const { uid = '' } = (await lab.client.create(pods, podNamed(name, lab.node.metadata.name!))).metadata;
          uids.set(name, uid);
          cgroups.push(uid);
        }
      },
    };
    const allEvents = follow(scope, lab.client, events);
    const holds = (condition: string): boolean => {
      const [name = '', fact = ''] = condition.split(' ');
      const pod = stage.pods.get(name);
      const own = [...allEvents.values()].filter(({ involvedObject }) => involvedObject.uid === uids.get(name));
      return (pod === undefined ? ['gone'] : factsOf(pod, own)).includes(fact);
    };
    const observations: Observations = new Map();
    for (const { title, act, until } of steps) {
      await act(stage);
      observations.set(title, await settle(title, stage, () => until.filter((one) => !holds(one)), run));
      onStep(title, observations.get(title)!);
    }
    return observations;
  });
}
