import type { FailingCheck } from '../../proto/generated/balsa/control/v1/control.ts';
import { isApiError } from '../apimachinery/api-error.ts';
import type { RestCaller } from './rest-caller.ts';

/** kube-apiserver's texts: `/readyz` has no other format. */
const failedCheck = /^\[-\](\S+) failed: (.*)$/gm;
const withheld = 'reason withheld';

/** The text that a health endpoint fails with; empty when it passes. */
async function failureAt(caller: RestCaller, path: string): Promise<string> {
  try {
    (await caller.stream({ method: 'GET', path, accept: '*/*' })).body.resume();
    return '';
  } catch (error) {
    if (isApiError(error) && error.code === 500) return error.message;
    throw error;
  }
}

const checksIn = (text: string): FailingCheck[] =>
  [...text.matchAll(failedCheck)].map(([, name = '', reason = '']) => ({ name, reason }));

/** The checks of `/readyz` that fail. As in kube-apiserver, a reason that the list withholds is at the check's own path. */
export async function failingChecks(caller: RestCaller): Promise<FailingCheck[]> {
  const text = await failureAt(caller, '/readyz');
  const listed = checksIn(text);
  if (text !== '' && listed.length === 0) return [{ name: 'readyz', reason: text }];
  return Promise.all(
    listed.map(async ({ name, reason }) => {
      if (reason !== withheld) return { name, reason };
      const own = await failureAt(caller, `/readyz/${name}`);
      return { name, reason: checksIn(own)[0]?.reason ?? (own.replace(/^internal server error: /, '') || reason) };
    }),
  );
}
