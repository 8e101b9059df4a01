import { join } from 'node:path';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import { configmaps, deployments, jobs } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { eventually } from '../../../harness/test-node.ts';
import { type SourceCluster, timeoutMs } from '../source/cluster.ts';
import { staticDir } from '../source/layout.ts';

const beside = (name: string): string => join(import.meta.dirname, name);

export const chart = beside('chart');
export const namespace = 'shop';
export const widgets: Resource = {
  group: 'example.com',
  version: 'v1',
  resource: 'widgets',
  kind: 'Widget',
  namespaced: true,
};
export const ownerChainLength = 40;

/** Widgets and ConfigMaps own each other in turn, so half of them lack their owner, whichever kind is imported first. */
async function createOwnerChain(client: ApiClient): Promise<void> {
  let ownerReferences: object[] | undefined;
  for (let index = 0; index < ownerChainLength; index++) {
    const name = `link-${index}`;
    const widget = { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name, namespace, ownerReferences } };
    const { apiVersion, kind, metadata }: KubernetesObject = await client.create(
      index % 2 ? configmaps : widgets,
      index % 2 ? { metadata: widget.metadata } : widget,
    );
    if (kind === 'Widget')
      await client.patch(widgets, { name, namespace }, { status: { index } }, { type: 'merge', subresource: 'status' });
    ownerReferences = [{ apiVersion, kind, name, uid: metadata.uid, controller: true }];
  }
}

/** Resolves when the Deployments are available, and the Jobs have ended. */
export async function deployApplication(source: SourceCluster): Promise<void> {
  const { client } = source;
  await source.helm(['package', `--destination=${staticDir}/charts`, chart]);
  await source.kubectl(['apply', '-f', beside('objects.yaml')]);
  await source.kubectl(['create', 'job', 'report-1', '--from=cronjob/report', `--namespace=${namespace}`]);
  await source.helm(['install', 'web', chart, `--namespace=${namespace}`]);
  await source.helm(['upgrade', 'web', chart, `--namespace=${namespace}`, '--set=tag=v2']);
  await source.kubectl(['wait', '--for=condition=Established', '--timeout=300s', 'crd/widgets.example.com']);
  await createOwnerChain(client);
  const isSettled = async (): Promise<boolean> => {
    const available = (await client.list(deployments, { namespace })).items.filter(
      ({ status }) => status?.replicas === 1 && status.updatedReplicas === 1 && status.availableReplicas === 1,
    );
    const ended = (await client.list(jobs, { namespace })).items.filter(({ status }) =>
      status?.conditions?.some(({ type }) => type === 'Complete' || type === 'Failed'),
    );
    return available.length === 2 && ended.length === 2;
  };
  await eventually('the application runs', isSettled, timeoutMs, 500);
  await source.kubectl(['apply', '-f', beside('guards.yaml')]);
}
