import { definePlugin, type Pod, pods } from 'balsa/sdk';

const containersOf = (pod?: Pod) => [...(pod?.spec.initContainers ?? []), ...(pod?.spec.containers ?? [])];

// Labels each new pod with its creator's team, and refuses images without a fixed tag.
export default definePlugin({
  admission: {
    resources: [pods],
    mutate(pod, { operation, user }) {
      if (operation !== 'CREATE') return;
      const team = user.groups.find((group) => group.startsWith('team-')) ?? 'none';
      pod.metadata.labels = { team, ...pod.metadata.labels };
    },
    validate(pod, { old, warn }) {
      for (const { name, image = '', resources } of containersOf(pod)) {
        // A pod from before the rule can still be updated.
        if (containersOf(old).some((container) => container.image === image)) continue;
        if (image.endsWith(':latest') || !/:[^/]+$/.test(image)) return `${image} needs a fixed tag`;
        if (resources?.limits?.['memory'] === undefined) warn(`the container ${name} has no memory limit`);
      }
      return undefined;
    },
  },
});
