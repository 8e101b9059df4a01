import { type PodFields, pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import { pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import { exactly, slice } from '../../../../../daemon/scheduler/testing/device-objects.ts';
import { hostname } from '../../../../../daemon/scheduler/testing/random-objects.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';
import { schedule } from '../scheduling-steps.ts';

const spec = { devices: { requests: [exactly('gpu')] } };
const generated = (name: string) => pod(name, { resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 'gpu' }] });
const sharing = (name: string, fields: PodFields = {}) =>
  pod(name, { resourceClaims: [{ name: 'gpu', resourceClaimName: 'shared' }], ...fields });

async function setup({ client }: ScenarioCluster): Promise<void> {
  await client.create(resources.deviceclasses, { metadata: { name: 'gpu' }, spec: {} });
  await client.create(resources.resourceslices, slice('first', ['gpu0']));
}

export const scenarios: Scenarios = {
  'a shared claim': {
    setup,
    known: [
      {
        line: /^no claim: Pod a .conditions.PodScheduled/,
        why: 'We say that the claim is missing; upstream holds the pod back silently.',
      },
    ],
    async run(cluster) {
      await cluster.create(pods, sharing('a'));
      await cluster.settle('no claim');
      await cluster.create(resources.resourceclaims, { metadata: { name: 'shared' }, spec });
      await cluster.settle('allocated');
      await schedule(
        cluster,
        sharing('b', { nodeName: 'n1' }),
        sharing('elsewhere', { nodeSelector: { [hostname]: 'n2' } }),
      );
      await cluster.client.create(resources.resourceslices, slice('second', ['gpu1'], { nodeName: 'n2' }));
      await cluster.settle('shared');
      await cluster.delete(pods, 'a');
      await cluster.delete(pods, 'b');
      await cluster.until('the claim to move', async () => (await cluster.get(pods, 'elsewhere')).spec.nodeName);
      await cluster.settle('allocated again');
      await cluster.delete(resources.resourceclaims, 'shared');
      await cluster.settle('protected');
      await cluster.delete(pods, 'elsewhere');
      await cluster.settle('deleted');
    },
  },
  'claims from a template': {
    setup,
    // The claims' names have different suffixes, so they are compared as a note.
    ignore: /^ResourceClaim |resourceClaimStatuses/,
    async run(cluster) {
      const settle = async (label: string): Promise<void> => {
        await cluster.quiet();
        const { items } = await cluster.client.list(resources.resourceclaims);
        cluster.note(
          'claims',
          items.map(({ metadata: { labels, annotations, finalizers, ownerReferences }, status }) => ({
            labels,
            annotations,
            finalizers,
            ownerReferences,
            status,
          })),
        );
        await cluster.settle(label, 0);
      };
      await cluster.create(pods, generated('a'));
      await settle('no template');
      await cluster.create(resources.resourceclaimtemplates, {
        metadata: { name: 'gpu' },
        spec: { metadata: { labels: { from: 'template' } }, spec },
      });
      await cluster.until('the retry', async () => (await cluster.get(pods, 'a')).spec.nodeName);
      await schedule(cluster, generated('b'));
      await settle('one device for two');
      const { status } = await cluster.get(pods, 'b');
      // Upstream does not replace a claim that the same process has just made.
      await cluster.stopControlPlane();
      await cluster.delete(resources.resourceclaims, status!.resourceClaimStatuses![0]!.resourceClaimName!);
      await cluster.startControlPlane();
      await settle('the waiting claim is deleted');
      await cluster.kubelets.report(await cluster.get(pods, 'a'), 1);
      await settle('the first has failed');
      await cluster.delete(pods, 'b');
      await settle('the second is deleted');
    },
  },
};
