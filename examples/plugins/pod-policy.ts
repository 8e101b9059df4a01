import { definePlugin, pods } from 'balsa/sdk';

// Labels each new pod with its creator's team, and refuses images without a fixed tag.
export default definePlugin({
  admission: {
    resources: [pods],
    mutate(pod, { operation, user }) {
      if (operation !== 'CREATE') return;
      const team = user.groups.find((group) => group.startsWith('team-')) ?? 'none';
      pod.metadata.labels = { team, ...pod.metadata.labels };
    },
    validate(pod, { warn }) {
      for (const { name, image = '', resources } of [...(pod.spec.initContainers ?? []), ...pod.spec.containers]) {
        if (image.endsWith(':latest') || !/:[^/]+$/.test(image)) return `${image} needs a fixed tag`;
        if (resources?.limits?.['memory'] === undefined) warn(`the container ${name} has no memory limit`);
      }
      return undefined;
    },
  },
});
