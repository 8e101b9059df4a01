import t from 'tap';
import { explainFailure } from './exit-codes.ts';

t.test('a file that is closed to the user gets the advice to use sudo, unless the user is root', async (t) => {
  const printed = (uid: number, fields: object): string => {
    const user = t.capture(process, 'getuid', () => uid);
    const writes = t.capture(process.stderr, 'write');
    explainFailure(Object.assign(new Error('failed'), fields));
    const text = writes.args().join('');
    writes.restore();
    user.restore();
    return text;
  };
  const closed = { code: 'EACCES', path: '/var/lib/balsa/pki' };
  t.match(printed(1000, closed), /^balsactl: failed\nhint: .* sudo\n$/);
  t.equal(printed(0, closed), 'balsactl: failed\n');
  t.equal(printed(1000, { ...closed, code: 'ENOENT' }), 'balsactl: failed\n');
});
