import { isObject, jsonKind } from '../../apimachinery/json-value.ts';
import { jsonSyntaxError } from '../codec/json-syntax.ts';
import { badRequest } from '../status-errors.ts';

/** Where a list goes on, and the revision all pages show. */
export interface ContinueToken {
  /** -1: go on with the newest state (an inconsistent list). */
  readonly revision: number;
  /** The first key that may come: below the namespace in a list of one, else `namespace/name`. */
  readonly start: string;
}

/** The first key after another. */
export const justAfter = (key: string): string => `${key}\u0000`;

/** Kubernetes' form: base64url of `{"v":"meta.k8s.io/v1","rv":...,"start":"namespace/name\0"}`. */
export function encodeContinue({ revision, start }: ContinueToken): string {
  return Buffer.from(JSON.stringify({ v: 'meta.k8s.io/v1', rv: revision, start })).toString('base64url');
}

/** Fails with 400. */
export function decodeContinue(text: string): ContinueToken {
  const fail = (why: string) => badRequest(`invalid continue token: continue key is not valid: ${why}`);
  const wrong = text.search(/[^\w-]/);
  if (wrong !== -1 || text.length % 4 === 1) {
    throw fail(`illegal base64 data at input byte ${wrong === -1 ? text.length - 1 : wrong}`);
  }
  const json = Buffer.from(text, 'base64url').toString();
  let token: unknown;
  try {
    token = JSON.parse(json) ?? {};
  } catch {
    throw fail(jsonSyntaxError(json));
  }
  if (!isObject(token)) {
    throw fail(`json: cannot unmarshal ${jsonKind(token)} into Go value of type storage.continueToken`);
  }
  const { v = '', rv = 0, start = '' } = token;
  for (const [field, value, type] of [
    ['v', v, 'string'],
    ['rv', rv, 'int64'],
    ['start', start, 'string'],
  ] as const) {
    if (value === null || (type === 'int64' ? Number.isSafeInteger(value) : typeof value === 'string')) continue;
    const found = typeof value === 'number' && type === 'int64' ? `number ${value}` : jsonKind(value);
    throw fail(`json: cannot unmarshal ${found} into Go struct field continueToken.${field} of type ${type}`);
  }
  if (v !== 'meta.k8s.io/v1') throw fail(`server does not recognize this encoded version ${v ?? ''}`);
  if (!rv) throw fail('incorrect encoded start resourceVersion (version meta.k8s.io/v1)');
  if (!start) throw fail('encoded start key empty (version meta.k8s.io/v1)');
  const path = String(start).replace(/^\//, '');
  // A token must not lead out of what is listed.
  if (path !== '' && path.split('/').some((part) => ['', '.', '..'].includes(part))) throw fail(String(start));
  return { revision: Number(rv), start: path };
}
