// Refuses the Helm release records and values that the admission plugin HelmInputs has labelled as
// written by a user with fewer rights than helm.
import { untrustedLabel } from '../apimachinery/balsa/helm-chart.ts';
import type { ObjectMeta } from '../apimachinery/types/meta-v1.ts';

export const isUntrusted = ({ labels }: ObjectMeta): boolean => labels?.[untrustedLabel] !== undefined;

/** Thrown if helm would act, as a cluster-admin, on an object that a user with fewer rights has written. */
export class UntrustedInputError extends Error {
  constructor(
    object: { readonly kind: string; readonly role: string } & Pick<
      ObjectMeta,
      'namespace' | 'name' | 'resourceVersion'
    >,
    otherwise: string,
  ) {
    const { kind, role, namespace, name, resourceVersion } = object;
    // With --resource-version, the suggested command fails if the object has changed, so it cannot approve content that
    // was written after the review.
    const command = `kubectl -n ${namespace} label --resource-version=${resourceVersion} ${kind.toLowerCase()} ${name} ${untrustedLabel}-`;
    super(
      `the ${kind} ${namespace}/${name}, ${role}, has content from a user who is no cluster-admin, and helm would act on it with all rights. ` +
        `Either ${otherwise}, or review it and approve it: ${command}`,
    );
  }
}
