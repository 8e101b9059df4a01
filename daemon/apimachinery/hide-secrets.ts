import type { ObjectState } from './balsa/history.ts';
import type { Secret } from './types/core-v1.ts';

/** Annotations in which tools keep a copy of the whole object. */
const copies: ReadonlySet<string> = new Set([
  'kubectl.kubernetes.io/last-applied-configuration',
  'kapp.k14s.io/original',
  'objectset.rio.cattle.io/applied',
]);

/**
 * Returns a function that replaces the values of a Secret, to be called with its states in order. A placeholder changes when its value
 * does, and tells nothing else of it. It is not base64, so a hidden Secret cannot be applied by mistake.
 */
export function secretHider(
  changed: (revision: number) => string = (revision) => `changed in revision ${revision}`,
): <State extends ObjectState>(state: State) => State {
  let last = new Map<string, { readonly value: string; readonly placeholder: string }>();
  return (state) => {
    const before = last;
    last = new Map();
    if (state.object === undefined) return state;
    const hide = (field: string, values: Readonly<Record<string, string>>, only?: ReadonlySet<string>) =>
      Object.fromEntries(
        Object.entries(values).map(([key, value]) => {
          if (only?.has(key) === false) return [key, value];
          const known = before.get(`${field}/${key}`);
          const fresh = known === undefined ? '(hidden)' : `(hidden, ${changed(state.revision)})`;
          const placeholder = known?.value === value ? known.placeholder : fresh;
          last.set(`${field}/${key}`, { value, placeholder });
          return [key, placeholder];
        }),
      );
    const { data, stringData, metadata } = state.object as Secret;
    const { annotations } = metadata;
    const object = {
      ...state.object,
      metadata: { ...metadata, ...(annotations && { annotations: hide('annotations', annotations, copies) }) },
      ...(data && { data: hide('data', data) }),
      ...(stringData && { stringData: hide('stringData', stringData) }),
    };
    return { ...state, object };
  };
}
