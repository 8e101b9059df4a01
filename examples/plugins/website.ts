import { customResource, definePlugin, deployments, services } from 'balsa/sdk';

const websites = customResource<{ image: string; replicas: number }, { ready: number }>({
  group: 'example.com',
  kind: 'Website',
  plural: 'websites',
  spec: {
    type: 'object',
    required: ['image'],
    properties: { image: { type: 'string' }, replicas: { type: 'integer', minimum: 0, default: 1 } },
  },
  columns: [{ name: 'Ready', type: 'integer', jsonPath: '.status.ready' }],
});

// Runs a Deployment and a Service for each Website.
export default definePlugin({
  controller: {
    resource: websites,
    owns: [deployments, services],
    async reconcile({ metadata, spec }, { apply, setStatus }) {
      const labels = { website: metadata.name! };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: spec.image }] } };
      const deployment = await apply(deployments, {
        spec: { replicas: spec.replicas, selector: { matchLabels: labels }, template },
      });
      await apply(services, { spec: { selector: labels, ports: [{ port: 80 }] } });
      await setStatus({ ready: deployment.status?.readyReplicas ?? 0 });
    },
  },
});
