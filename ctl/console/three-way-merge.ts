import { equalJson, isObject } from '../../daemon/apimachinery/json-value.ts';
import { own } from '../../daemon/lib/own-keys.ts';

/** Undefined unless it is a list of named items, such as containers. */
const namesIn = (list: unknown): string[] | undefined =>
  Array.isArray(list) && list.every((item) => typeof item?.name === 'string')
    ? list.map(({ name }) => name)
    : undefined;

/** Makes the changes from `base` to `edited` in `current`. Where both have changed a field, the edit wins and `conflicts` names it. */
export function threeWayMerge(
  base: unknown,
  edited: unknown,
  current: unknown,
): { merged: unknown; conflicts: string[] } {
  const conflicts: string[] = [];
  const merge = (path: string, old: unknown, mine: unknown, theirs: unknown): unknown => {
    if (equalJson(old, mine)) return theirs;
    if (equalJson(old, theirs) || equalJson(mine, theirs)) return mine;
    const oldMap = old ?? {};
    if (isObject(oldMap) && isObject(mine) && isObject(theirs)) {
      const entries = Object.keys({ ...theirs, ...mine }).map((key) => [
        key,
        merge(path === '' ? key : `${path}.${key}`, own(oldMap, key), own(mine, key), own(theirs, key)),
      ]);
      return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
    }
    const names = namesIn(old);
    if (names !== undefined && equalJson(names, namesIn(mine)) && equalJson(names, namesIn(theirs)))
      return names.map((name, index) => {
        const item = (list: unknown): unknown => (list as unknown[])[index];
        return merge(`${path}[name=${name}]`, item(old), item(mine), item(theirs));
      });
    conflicts.push(path);
    return mine;
  };
  return { merged: merge('', base, edited, current), conflicts };
}
