import { definePlugin, namespaces, secrets } from 'balsa/sdk';

const source = { namespace: 'default', name: 'registry-login' };

// Keeps a copy of one Secret in every namespace. Without the source, the copies stay and the plugin is `failing`.
export default definePlugin({
  controller: {
    resource: namespaces,
    owns: [secrets],
    watches: [{ resource: secrets, ...source }],
    async reconcile({ metadata }, { apply, client }) {
      if (metadata.name === source.namespace) return;
      const { type, data } = await client.get(secrets, source);
      await apply(secrets, { metadata: { name: source.name }, type, data });
    },
  },
});
