import { definePlugin, pods } from 'balsa/sdk';

const keptSeconds = 7 * 86_400;

// Deletes pods without an owner, as those of `kubectl run`, a week after they have ended.
export default definePlugin({
  permissions: [{ resource: pods, verbs: ['delete'] }],
  controller: {
    resource: pods,
    async reconcile({ metadata, status }, { client, requeueAfter }) {
      if (metadata.ownerReferences?.length || !['Succeeded', 'Failed'].includes(status?.phase ?? '')) return;
      const ends = status?.containerStatuses?.flatMap(({ state }) => state?.terminated?.finishedAt ?? []);
      const ended = Date.parse(ends?.sort().at(-1) ?? metadata.creationTimestamp!);
      const secondsLeft = keptSeconds - (Date.now() - ended) / 1000;
      if (secondsLeft > 0) return requeueAfter(secondsLeft);
      // The pod comes from a cache: the preconditions spare one that has been changed or replaced since.
      const { name = '', namespace, uid, resourceVersion } = metadata;
      await client.delete(pods, { name, namespace }, { preconditions: { uid, resourceVersion } });
    },
  },
});
