/** What the runtime says when it cannot mount a volume, and the way out. */
const remedies: readonly (readonly [RegExp, string])[] = [
  [
    /is not a shared (or slave )?mount/,
    'run "mount --make-rshared /" on the node, now and at each boot, or remove mountPropagation',
  ],
  [
    /not a directory/i,
    'a file and a directory cannot be mounted on each other; a subPath or hostPath that does not exist becomes a directory, so check its name',
  ],
  [
    /read-only file system/i,
    'a mountPath inside a read-only volume must exist in that volume: create it there, or choose another path',
  ],
];

/** Adds the way out to a runtime's error about a mount. Any other message stays as it is. */
export function withMountRemedy(message: string): string {
  if (!/error mounting|is mounted on/.test(message)) return message;
  const remedy = remedies.find(([symptom]) => symptom.test(message))?.[1];
  return remedy === undefined ? message : `${message}; ${remedy}`;
}
