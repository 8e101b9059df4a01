// An empty list or map is decoded as none. Go keeps the two apart until the object is stored, and a few of its rules refuse the empty one.

/** The fields that have such a rule, by the names of type and field. */
export const toldFromNone: ReadonlySet<string> = new Set([
  'EphemeralContainer.ports',
  'EphemeralContainer.resizePolicy',
  'ObjectMeta.finalizers',
  'ObjectMeta.ownerReferences',
  'PodSecurityContext.supplementalGroups',
  'ResourceRequirements.claims',
  'ResourceRequirements.limits',
  'ResourceRequirements.requests',
]);

const sent = new WeakMap<object, readonly string[]>();

export function noteSentEmpty(struct: object, field: string): void {
  sent.set(struct, [...sentEmpty(struct), field]);
}

/** Returns the tracked fields that `struct` had, empty, when it was decoded. A copy has none. */
export const sentEmpty = (struct: object | undefined): readonly string[] => (struct && sent.get(struct)) ?? [];
