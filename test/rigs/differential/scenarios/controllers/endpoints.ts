import { type PodFields, pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { Service, ServiceSpec } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import type { ObjectMeta } from '../../../../../daemon/apimachinery/types/meta-v1.ts';
import {
  endpoints,
  endpointslices,
  ipaddresses,
  nodes,
  pods,
  servicecidrs,
  services,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';

const labels = { app: 'web' };
const service = (name: string, spec: ServiceSpec = {}, metadata: ObjectMeta = {}): Service => ({
  metadata: { name, ...metadata },
  spec: { selector: labels, ports: [{ port: 80 }], ...spec },
});
const member = (name: string, fields: PodFields = {}) => pod(name, { nodeName: 'n1', ...fields }, { labels });
const http = (containerPort: number) => ({ ports: [{ name: 'http', containerPort }] });
const zones = Object.fromEntries([1, 2].map((n) => [`n${n}`, { labels: { 'topology.kubernetes.io/zone': `z${n}` } }]));
const kept = { finalizers: ['example.com/keep'] };
const at = (...ips: string[]) => ips.map((ip) => ({ ip }));
const slicesOf = async (cluster: ScenarioCluster, name: string) =>
  (await cluster.client.list(endpointslices, { labelSelector: `kubernetes.io/service-name=${name}` })).items;
const sliceOf = async (cluster: ScenarioCluster, name: string) => (await slicesOf(cluster, name))[0]!.metadata.name!;
/** The trigger time is there only if the last write answered a change of readiness. */
const common = { nodes: zones, compare: [endpoints, endpointslices], ignore: /last-change-trigger-time/ };

export const scenarios: Scenarios = {
  'kinds of Services over the life of pods': {
    ...common,
    async run(cluster) {
      const specs: Record<string, ServiceSpec> = {
        named: {
          ports: [
            { name: 'a', port: 80, targetPort: 'http', appProtocol: 'http' },
            { name: 'b', port: 53, protocol: 'UDP' },
          ],
        },
        unnamed: { ports: [{ port: 80, targetPort: 'other' }] },
        headless: { clusterIP: 'None', ports: [] },
        all: { publishNotReadyAddresses: true, trafficDistribution: 'PreferSameNode' },
        close: { trafficDistribution: 'PreferClose' },
        nobody: { selector: { app: 'other' } },
        empty: { selector: {} },
        external: { type: 'ExternalName', externalName: 'example.com' },
      };
      for (const [name, spec] of Object.entries(specs)) await cluster.create(services, service(name, spec));
      const members: Record<string, PodFields> = {
        a: { container: http(8080), hostname: 'a', subdomain: 'headless' },
        b: {
          nodeName: 'n2',
          initContainers: [{ name: 'sidecar', image: 'app:1', restartPolicy: 'Always', ...http(9090) }],
        },
        unready: { image: 'unready' },
        pending: { image: 'pending' },
        done: { image: 'exit:0', restartPolicy: 'Never' },
      };
      for (const [name, fields] of Object.entries(members)) await cluster.create(pods, member(name, fields));
      await cluster.settle('created', 3000);
      cluster.kubelets.holds = () => true;
      await cluster.delete(pods, 'a');
      await cluster.patch(pods, 'b', { metadata: { labels: { app: 'other' } } });
      await cluster.settle('terminating and relabelled', 3000);
      cluster.kubelets.holds = () => false;
      await cluster.kubelets.report(await cluster.get(pods, 'unready'), 1);
      await cluster.settle('gone', 3000);
    },
  },

  'Services and their slices are edited': {
    ...common,
    async run(cluster) {
      await cluster.create(pods, member('a'));
      for (const name of ['edited', 'manual', 'external', 'deleted', 'foreground', 'again', 'taken', 'lost'])
        await cluster.create(services, service(name));
      await cluster.create(services, service('held', {}, kept));
      await cluster.quiet(3000);
      const reserved = { 'kubernetes.io/service-name': 'x', 'service.kubernetes.io/headless': '' };
      await cluster.patch(services, 'edited', {
        metadata: { labels: { team: 'a', ...reserved } },
        spec: { ports: [{ port: 81 }] },
      });
      await cluster.patch(services, 'manual', { spec: { selector: null } });
      await cluster.patch(services, 'external', { spec: { type: 'ExternalName', externalName: 'example.com' } });
      for (const name of ['deleted', 'again', 'held']) await cluster.delete(services, name);
      await cluster.delete(services, 'foreground', { propagationPolicy: 'Foreground' });
      await cluster.create(services, service('again', { ports: [{ port: 82 }] }));
      await cluster.patch(endpointslices, await sliceOf(cluster, 'taken'), {
        metadata: { labels: { 'endpointslice.kubernetes.io/managed-by': 'other' } },
      });
      await cluster.delete(endpointslices, await sliceOf(cluster, 'lost'));
      await cluster.delete(endpoints, 'lost');
      await cluster.settle('edited', 4000);
      await cluster.create(pods, member('b'));
      await cluster.delete(pods, 'a');
      await cluster.settle('pod replaced', 4000);
    },
    known: [
      {
        line: /: EndpointSlice taken/,
        why: 'a slice that another manager takes is replaced; upstream leaves the Service without one of its own',
      },
    ],
    // A write may meet the deletion of its object.
    ignore: /last-change-trigger-time|^Events of \w+ (again|foreground|lost|held) /,
  },

  'zones and missing nodes': {
    ...common,
    async run(cluster) {
      const mode = (value: string) => ({ annotations: { 'service.kubernetes.io/topology-mode': value } });
      for (const nodeName of ['n1', 'n2']) await cluster.create(pods, member(nodeName, { nodeName }));
      await cluster.quiet();
      for (const name of ['auto', 'off']) await cluster.create(services, service(name, {}, mode('Auto')));
      await cluster.settle('hinted');
      await cluster.patch(services, 'off', { metadata: mode('Disabled') });
      await cluster.settle('turned off');
      await cluster.delete(pods, 'n1');
      await cluster.settle('too few endpoints', 3000);
      for (const name of ['auto', 'off']) await cluster.delete(services, name);
      await cluster.quiet();
      await cluster.delete(nodes, 'n2');
      await cluster.quiet();
      await cluster.create(services, service('strict'));
      await cluster.create(services, service('all', { publishNotReadyAddresses: true }));
      await cluster.settle('node deleted', 3000);
    },
  },

  'Endpoints are mirrored': {
    ...common,
    ignore: /last-change-trigger-time|^Endpoint\w+ large/,
    async run(cluster) {
      const ports = [{ name: 'a', port: 80 }];
      const subsets = [
        {
          addresses: [{ ip: '192.0.2.1', hostname: 'a', nodeName: 'n1' }, ...at('2001:db8::1')],
          notReadyAddresses: at('192.0.2.2'),
          ports,
        },
      ];
      const many = at(...Array.from({ length: 1002 }, (_, i) => `10.1.${i >> 8}.${i & 255}`));
      const sources = {
        labelled: { subsets },
        skipped: { subsets },
        selected: { subsets },
        emptied: { subsets },
        held: { subsets, metadata: kept },
        lock: { subsets, metadata: { annotations: { 'control-plane.alpha.kubernetes.io/leader': '{}' } } },
        split: {
          subsets: [
            { addresses: at('192.0.2.1'), ports },
            { addresses: at('192.0.2.1'), ports: [{ name: 'b', port: 81 }] },
          ],
        },
        large: { subsets: [{ addresses: many, ports }] },
      };
      for (const name of Object.keys(sources)) await cluster.create(services, service(name, { selector: undefined }));
      for (const [name, source] of Object.entries({ ...sources, early: { subsets } }))
        await cluster.create(endpoints, { ...source, metadata: { name, ...source.metadata } });
      await cluster.settle('mirrored', 3000);
      cluster.note(
        'large slices',
        (await slicesOf(cluster, 'large')).map((slice) => slice.endpoints?.length),
      );
      const annotations = { note: 'x', 'kubectl.kubernetes.io/last-applied-configuration': '{}' };
      await cluster.patch(endpoints, 'labelled', { metadata: { labels: { team: 'a' }, annotations } });
      await cluster.patch(endpoints, 'skipped', {
        metadata: { labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' } },
      });
      await cluster.patch(services, 'selected', { spec: { selector: labels } });
      await cluster.patch(endpoints, 'emptied', { subsets: null });
      await cluster.delete(endpoints, 'held');
      await cluster.delete(services, 'split');
      await cluster.create(services, service('early', { selector: undefined }));
      await cluster.settle('edited', 3000);
    },
  },

  'a ServiceCIDR stays while its addresses are used': {
    // The API server keeps this one.
    ignore: /^ServiceCIDR kubernetes /,
    async run(cluster) {
      const ranges = {
        unused: '10.1.0.0/24',
        used: '10.2.0.0/24',
        inner: '10.3.0.0/24',
        outer: '10.3.0.0/20',
        replaced: '10.4.0.0/24',
      };
      const create = (name: string, cidr: string) =>
        cluster.create(servicecidrs, { metadata: { name }, spec: { cidrs: [cidr] } });
      for (const [name, cidr] of Object.entries(ranges)) await create(name, cidr);
      await cluster.settle('ready');
      for (const n of [2, 3, 4]) await cluster.create(services, service(`s${n}`, { clusterIP: `10.${n}.0.5` }));
      // The API server writes IPAddresses in real time.
      const waitForAddresses = (count: number) =>
        eventually(`${count} IPAddresses`, async () => {
          const { items } = await cluster.client.list(ipaddresses);
          return items.filter(({ metadata }) => /^10\.[234]\./.test(metadata.name!)).length === count;
        });
      await waitForAddresses(3);
      await cluster.quiet();
      for (const name of ['unused', 'used', 'inner', 'replaced']) await cluster.delete(servicecidrs, name);
      await cluster.settle('deleted');
      await cluster.settle('after the grace period', 10_000);
      await cluster.delete(services, 's2');
      await waitForAddresses(2);
      await create('successor', '10.4.0.0/28');
      await cluster.settle('released');
    },
  },
};
