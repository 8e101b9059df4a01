/**
 * An object whose fields are read again each time, as certificates have to be that are replaced while they are in use. Pass it
 * on as it is: a copy (`{ ...it }`) holds the values of its moment.
 */
export function live<T extends object>(fields: { readonly [Name in keyof T]: () => T[Name] }): T {
  const object = {};
  for (const [name, get] of Object.entries(fields) as [string, () => unknown][])
    Object.defineProperty(object, name, { enumerable: true, get });
  return object as T;
}
