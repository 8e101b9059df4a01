import { createHash } from 'node:crypto';
import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { apiServingSigner, bundlePrefixOf, readCertificate } from '../../apimachinery/certificate.ts';
import { certificatePems, pemBlocks } from '../../apimachinery/pem.ts';
import { clustertrustbundles } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';

const isCa = (pem: string): boolean => pemBlocks(pem).every(({ der }) => readCertificate(der)?.isCa === true);

/**
 * Keeps the CAs that verify the API server in the only ClusterTrustBundle of its signer. The controllers restart when the CAs
 * change. The bundle is named after its content, and the old one is deleted only once the new one exists, so that pods never
 * see none.
 */
export function startServingBundlePublisher(context: ControllerContext, workers: number): void {
  // An administrator's own CA file may have what a ClusterTrustBundle must not.
  const trustBundle = [...new Set(certificatePems(context.settings.rootCa))].filter(isCa).join('');
  if (trustBundle === '') return;
  const name = bundlePrefixOf(apiServingSigner) + createHash('sha256').update(trustBundle).digest('hex').slice(0, 24);
  const spec = { signerName: apiServingSigner, trustBundle };

  const queue = context.reconciler('serving_bundle_publisher', workers, async () => {
    const existing = bundles.lister.get(name);
    if (existing === undefined) {
      await context.client.create(clustertrustbundles, { metadata: { name }, spec }).catch((error: unknown) => {
        if (!isApiError(error, 'AlreadyExists')) throw error;
      });
    } else if (existing.spec.trustBundle !== trustBundle) {
      await context.client.update(clustertrustbundles, { ...existing, spec });
    }

    for (const { metadata } of bundles.lister.list()) {
      if (metadata.name === name || metadata.deletionTimestamp !== undefined) continue;
      const preconditions = { uid: metadata.uid };
      await unlessNotFound(
        context.client.delete(clustertrustbundles, { name: metadata.name ?? '' }, { preconditions }),
      );
    }
  });
  const changed = (): void => queue.add(name);
  const bundles = context.watch(
    clustertrustbundles,
    { onAdd: changed, onUpdate: changed, onDelete: changed },
    { fieldSelector: `spec.signerName=${apiServingSigner}` },
  );
  changed();
}
