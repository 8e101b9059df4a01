import { definePlugin, pods } from 'balsa/sdk';

// Gives each container the requests that it lacks. Where it has a limit, the API has already made that the request.
export default definePlugin({
  failurePolicy: 'Ignore',
  admission: {
    resources: [pods],
    operations: ['CREATE'],
    mutate({ spec }) {
      // The containers' sum must not exceed what a pod sets as a whole.
      if (spec.resources !== undefined) return;
      for (const container of [...(spec.initContainers ?? []), ...(spec.containers ?? [])]) {
        container.resources ??= {};
        container.resources.requests = { cpu: '50m', memory: '64Mi', ...container.resources.requests };
      }
    },
  },
});
