import { Session } from 'node:inspector';
import t from 'tap';
import { isFrom } from './bearer-token.ts';

const jwt = (payload) => `e30.${Buffer.from(payload).toString('base64url')}.c2ln`;

/** Counts caught exceptions too. */
function exceptionsIn(run) {
  const session = new Session();
  let count = 0;
  session.connect();
  session.on('Debugger.paused', () => {
    count++;
    session.post('Debugger.resume');
  });
  session.post('Debugger.enable');
  session.post('Debugger.setPauseOnExceptions', { state: 'all' });
  try {
    run();
  } finally {
    session.disconnect();
  }
  return count;
}

t.test('telling that a token is not of an issuer costs no exception', async (t) => {
  const tokens = [
    'admin',
    'abcdef.0123456789abcdef',
    'an.opaque.token',
    'a..b',
    'a.b.c.d.e',
    jwt('[]'),
    jwt('{"iss":"other"}'),
  ];
  let answers = [];
  const exceptions = exceptionsIn(() => {
    answers = tokens.map((token) => isFrom('https://ours', token));
  });
  t.equal(exceptions, 0);
  t.notOk(answers.includes(true));
});

t.test('the issuer is found however the JSON is written', async (t) => {
  t.ok(isFrom('https://ours', jwt('{"iss":"https://ours"}')));
  t.ok(isFrom('https://ours', jwt(' {\n "iss": "https:\\/\\/ours"\n}\n')));
  t.notOk(isFrom('https://ours', jwt('{"iss":}')));
});
