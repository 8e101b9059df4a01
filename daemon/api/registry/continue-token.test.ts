import t from 'tap';
import { isApiError } from '../../apimachinery/api-error.ts';
import { decodeContinue, encodeContinue } from './continue-token.ts';

t.test('a token says where to go on, and one that does not is refused with the reason', async (t) => {
  t.same(decodeContinue(encodeContinue({ revision: 7, start: 'default/x\0' })), { revision: 7, start: 'default/x\0' });
  const encoded = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('base64url');
  for (const [token, why] of [
    ['x', 'illegal base64 data at input byte 0'],
    ['{}', 'illegal base64 data at input byte 0'],
    ['abc', "invalid character 'i' looking for beginning of value"],
    [encoded([]), 'json: cannot unmarshal array into Go value of type storage.continueToken'],
    [encoded({ v: 1 }), 'json: cannot unmarshal number into Go struct field continueToken.v of type string'],
    [encoded({ v: '99' }), 'server does not recognize this encoded version 99'],
    [encoded(null), 'server does not recognize this encoded version '],
    [encoded({ v: 'meta.k8s.io/v1' }), 'incorrect encoded start resourceVersion (version meta.k8s.io/v1)'],
    [encoded({ v: 'meta.k8s.io/v1', rv: 1 }), 'encoded start key empty (version meta.k8s.io/v1)'],
    [encoded({ v: 'meta.k8s.io/v1', rv: 1, start: '../x' }), '../x'],
  ] as const) {
    try {
      decodeContinue(token);
      t.fail(`${token} is let through`);
    } catch (error) {
      t.ok(isApiError(error, 'BadRequest'));
      t.equal((error as Error).message, `invalid continue token: continue key is not valid: ${why}`);
    }
  }
});
