// Why an image cannot be had: by the status code of the pull, the pull policy, and the images that the node has.
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { isRuntimeError, type RpcCode } from '../../host/runtime-error.ts';
import { nearestName } from '../../lib/near-name.ts';
import { type PullAttempt, pullHint } from '../images/image-advice.ts';
import { fullImageName, repositoryOf } from '../images/reference.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';

export const invalidImageName = (image: string): Diagnosis => ({
  reason: 'InvalidImageName',
  field: 'image',
  finding: `${JSON.stringify(image)} is no image name`,
  remedy: 'write it as registry/name:tag, with the name in lower case',
});

/** Compares an image that cannot be pulled with the images on the node. */
async function amongLocalImages(runtime: ContainerRuntime, image: string): Promise<{ isThere: boolean; note: string }> {
  // The failure itself is reported, whether or not the list can be read.
  const names = (await runtime.listImages().catch(() => [])).flatMap(({ repoTags }) =>
    repoTags.flatMap((tag) => fullImageName(tag) ?? []),
  );
  const wanted = fullImageName(image) ?? image;
  if (names.includes(wanted)) return { isThere: true, note: '' };
  const short = (name: string): string => name.replace(/^docker\.io\/(library\/)?/, '');
  const repository = short(repositoryOf(wanted));
  const repositories = names.map((name) => short(repositoryOf(name)));
  // Images of one registry share much of their names, so a near one must have the same last part or the same rest.
  const parts = (name: string): string[] => [name.replace(/[^/]*$/, ''), name.replace(/.*\//, '')];
  const [prefix, base = ''] = parts(repository);
  const nearBase = nearestName(
    base,
    repositories.map(parts).flatMap(([own, name]) => (own === prefix ? name! : [])),
  );
  const near =
    [repository, `${prefix}${nearBase}`].find((one) => repositories.includes(one)) ??
    repositories.find((one) => parts(one)[1] === base);
  const tags = names
    .filter((_, at) => repositories[at] === near)
    .map(short)
    .sort();
  return { isThere: false, note: tags.length > 0 ? `; the node has ${tags.slice(0, 4).join(', ')}` : '' };
}

export async function imageNotOnNode(runtime: ContainerRuntime, image: string): Promise<Diagnosis> {
  const { note } = await amongLocalImages(runtime, image);
  return {
    reason: 'ImageNotOnNode',
    field: 'image',
    finding: `${image} is not on the node, and imagePullPolicy is Never${note}`,
    remedy: 'correct the name, load the image with balsactl image import, or change imagePullPolicy',
  };
}

const byCode: Partial<Record<RpcCode, Diagnosis['reason']>> = {
  NotFound: 'ImageNotFound',
  PermissionDenied: 'PullDenied',
  Unauthenticated: 'PullDenied',
  ResourceExhausted: 'PullRateLimited',
  DeadlineExceeded: 'RegistryUnreachable',
};

export async function diagnosePull(
  runtime: ContainerRuntime,
  attempt: PullAttempt,
  policy: string,
  error: unknown,
): Promise<Diagnosis> {
  const { image } = attempt;
  const { reason, finding, remedy } = pullHint(attempt, isRuntimeError(error) ? byCode[error.code] : undefined);
  const { isThere, note } = await amongLocalImages(runtime, image);
  if (isThere && policy === 'Always')
    return {
      reason,
      field: 'imagePullPolicy',
      finding: `${finding}; the node has ${image}, but the policy is to pull it each time`,
      remedy: `set imagePullPolicy to IfNotPresent, or ${remedy}`,
    };
  return {
    reason,
    field: 'image',
    finding: finding + note,
    remedy:
      note && reason !== 'ImageNotFound'
        ? `if one of the node's images is meant, correct the name; otherwise ${remedy}`
        : remedy,
  };
}
