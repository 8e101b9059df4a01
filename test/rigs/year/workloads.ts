// The applications that chores choose from, and the kubectl commands that several chores give.
import type { Application } from '../../harness/applications/application.ts';
import { imageName } from '../../harness/applications/registry.ts';
import type { Random } from '../simulation/random.ts';
import { applications, type Stack } from './stack.ts';

export const running = applications.filter(({ kind }) => kind !== 'CronJob');
export const withClaims = running.filter(({ storage }) => storage === 'claim');

export const workloadOf = ({ kind, name }: Application): string => `${kind.toLowerCase()}/${name} --namespace=${name}`;
export const awaitRollout = ({ site }: Stack, application: Application) =>
  site.kubectl(`rollout status ${workloadOf(application)} --timeout=12m`);
export const setImage = ({ site }: Stack, application: Application, tag: string) =>
  site.kubectl(`set image ${workloadOf(application)} *=${imageName(application.image, tag)}`);
export const drawTag = (random: Random): string => `2.${random.below(1_000_000)}`;
