import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { apiServingSigner } from '../../apimachinery/certificate.ts';
import {
  clustertrustbundles,
  configmaps,
  namespaces,
  nodes,
  pods,
  serviceaccounts,
} from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { errorMessage } from '../../lib/errors.ts';
import { callNode, type NodeAccess, type NodeMethod } from '../../rpc/call-node.ts';
import { hasReached, type RotationStep } from '../../transport/tls/rotation-step.ts';
import type { Pending } from './waiter.ts';

const limits = { timeoutMs: 10_000, maxReplyBytes: 16 << 20 };

/** As the kubelet's `/pod-credentials` answers. */
interface StalePod {
  readonly namespace: string;
  readonly name: string;
  readonly serviceAccount: string;
}

interface Wanted {
  readonly step: RotationStep;
  readonly keyId: string | undefined;
}

/** The kubelet reads what is wanted from the query. */
const refreshCredentials = ({ step, keyId }: Wanted): NodeMethod<object, StalePod[]> => ({
  path: `/pod-credentials?${new URLSearchParams({ step, ...(keyId !== undefined && { keyId }) })}`,
  requestSerialize: () => Buffer.alloc(0),
  responseDeserialize: (reply) => JSON.parse(reply.toString()),
});

export async function nodesWithPods(client: ApiClient): Promise<string[]> {
  const used = new Set((await client.list(pods)).items.map(({ spec }) => spec.nodeName));
  return (await client.list(nodes)).items.map(({ metadata }) => metadata.name ?? '').filter((name) => used.has(name));
}

/** The ConfigMaps and ClusterTrustBundles from which pods would still get the CAs of an earlier step. */
export async function unpublishedCas(client: ApiClient, step: RotationStep): Promise<Pending[]> {
  const active = (await client.list(namespaces)).items.filter(({ metadata }) => !metadata.deletionTimestamp);
  const names = new Set(active.map(({ metadata }) => metadata.name));
  const maps = (await client.list(configmaps, { fieldSelector: 'metadata.name=kube-root-ca.crt' })).items
    .filter(({ metadata, data }) => names.has(metadata.namespace) && !hasReached(data?.['ca.crt'] ?? '', step))
    .map(({ metadata }) => ({ name: `configmap ${metadata.namespace}/${metadata.name}` }));
  const bundles = (
    await client.list(clustertrustbundles, { fieldSelector: `spec.signerName=${apiServingSigner}` })
  ).items
    .filter(({ spec }) => !hasReached(spec.trustBundle, step))
    .map(({ metadata }) => ({ name: `clustertrustbundle ${metadata.name}` }));
  return [...maps, ...bundles];
}

/** Returns a poll that has the kubelets refresh their pods' CAs and tokens, until the files show it. */
export function stalePods(
  { client, access, signal }: { client: ApiClient; access: NodeAccess; signal: AbortSignal },
  names: readonly string[],
  wanted: Wanted,
): () => Promise<Pending[]> {
  const left = new Set(names);
  const ask = async (node: string): Promise<Pending[]> => {
    const pending: Pending[] = [];
    try {
      const kubelet = await unlessNotFound(client.get(nodes, { name: node }));
      const stale = kubelet
        ? await callNode(access, kubelet, refreshCredentials(wanted), {}, { ...limits, signal })
        : [];
      // Without its account a pod gets no new token, and has no access to lose.
      for (const { namespace, name, serviceAccount } of stale)
        if (await unlessNotFound(client.get(serviceaccounts, { namespace, name: serviceAccount })))
          pending.push({ name: `pod ${namespace}/${name}` });
    } catch (error) {
      pending.push({ name: `the pods of ${node}`, reason: errorMessage(error) });
    }
    if (pending.length === 0) left.delete(node);
    return pending;
  };
  return async () => (await Promise.all([...left].map(ask))).flat();
}
