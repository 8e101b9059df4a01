import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { claim, driver, ephemeralVolume } from '../../../../../daemon/apimachinery/testing/storage-objects.ts';
import {
  persistentvolumeclaims as claims,
  csidrivers,
  pods,
  volumeattributesclasses,
  persistentvolumes as volumes,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';
import { attachingNode, createBoundClaim, createConsumer } from '../volumes.ts';

export const scenarios: Scenarios = {
  'what is in use outlives its deletion': {
    nodes: { n1: attachingNode },
    async run(cluster) {
      const names = ['running', 'completed', 'unscheduled'];
      await cluster.create(csidrivers, { metadata: { name: driver }, spec: { attachRequired: false } });
      for (const name of names) {
        await cluster.create(volumeattributesclasses, {
          metadata: { name },
          driverName: driver,
          parameters: { iops: '1' },
        });
        await createBoundClaim(cluster, name, { volumeAttributesClassName: name });
      }
      await cluster.quiet();
      await createConsumer(cluster, 'running', ['running']);
      await createConsumer(cluster, 'completed', ['completed'], { image: 'exit:0', restartPolicy: 'Never' });
      await createConsumer(cluster, 'unscheduled', ['unscheduled'], { schedulerName: 'other' });
      const protectedResources = [volumeattributesclasses, volumes, claims];
      for (const resource of protectedResources)
        await cluster.patch(resource, 'running', { metadata: { finalizers: null } });
      await cluster.settle('in use');
      for (const resource of protectedResources) for (const name of names) await cluster.delete(resource, name);
      await cluster.settle('deleted');
      cluster.kubelets.holds = () => true;
      for (const name of names) await cluster.delete(pods, name);
      await cluster.settle('one pod is terminating');
      cluster.kubelets.holds = () => false;
      await cluster.settle('all are gone');
    },
  },
  'ephemeral claims come and go with their pods': {
    async run(cluster) {
      await cluster.create(claims, claim('foreign-data'));
      await cluster.quiet();
      const fields = { volumes: [ephemeralVolume('data', { labels: { a: 'b' }, annotations: { c: 'd' } })] };
      for (const name of ['foreign', 'foreground', 'background'])
        await cluster.create(pods, pod(name, { ...fields, nodeName: 'n1' }));
      await cluster.create(pods, pod('waiting', fields));
      await cluster.settle('created');
      for (const name of ['foreign', 'waiting', 'background']) await cluster.delete(claims, `${name}-data`);
      await cluster.settle('claims are deleted', 4000);
      await cluster.delete(pods, 'foreground', { propagationPolicy: 'Foreground' });
      await cluster.delete(pods, 'background');
      await cluster.settle('pods are deleted');
    },
  },
};
