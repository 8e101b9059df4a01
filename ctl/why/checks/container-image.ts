import { diagnosisOf } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { inOtherNamespaces } from '../near-miss.ts';
import type { Check } from '../walk.ts';
import { eventOf, type Subject } from './container-subject.ts';
import { diagnosisText, remedyStep, unexplained } from './diagnosis.ts';
import { withRegistryService } from './node-clients.ts';
import { changeTemplate } from './pod-owner.ts';

const strayPullSecrets = ({ metadata, spec }: Pod, facts: Facts): string[] =>
  (spec.imagePullSecrets ?? []).flatMap(({ name = '' }) =>
    facts.get(resources.secrets, metadata.namespace, name, { quiet: true }) === null
      ? inOtherNamespaces(facts, resources.secrets, name)
      : [],
  );

export const imagePull: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const { reason = '', message = '' } = status.state?.waiting ?? {};
  if (!/Image|RegistryUnavailable/.test(reason)) return undefined;
  const told = messagePatterns.pull.withError.test(message) || reason !== 'ImagePullBackOff';
  const said = told ? message : (eventOf(subject, walk, 'Failed', messagePatterns.pull.event)?.message ?? message);
  const error = said.replace(messagePatterns.pull.beforeError, '');
  const secrets = walk.facts.events(pod).find((event) => event.reason === 'FailedToRetrieveImagePullSecret');
  const evidence = [error, secrets?.message ?? '', ...strayPullSecrets(pod, walk.facts)];
  const found = { ...rated('ImagePull'), evidence };
  const diagnosis = diagnosisOf(pod, 'StartFailed', spec.name);
  const summary = `${title} cannot get its image ${spec.image}`;
  const next = `${unexplained}: name an image that it can pull, or load it with balsactl image import`;
  if (diagnosis === undefined) return { ...found, summary, ...changeTemplate(pod, walk, next) };
  const detail = diagnosis.field === 'image' ? `: ${diagnosis.finding}` : ` ${diagnosisText(diagnosis, pod, spec)}`;
  const pull = { ...found, summary: summary + detail, ...remedyStep(diagnosis, pod, walk) };
  const hasNoAnswer = diagnosis.reason === 'RegistryUnreachable' || diagnosis.reason === 'PullFailed';
  return hasNoAnswer ? withRegistryService(pull, spec.image ?? '', pod, walk) : pull;
};
