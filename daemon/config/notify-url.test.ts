import t from 'tap';
import { mailServerOf, notifyUrlProblem } from './notify-url.ts';

t.test("a mail server's URL", async (t) => {
  t.strictSame(mailServerOf(new URL('smtp://me@a.test:p%2F%25@[::1]?to=me+k8s@a.test,b@a.test')), {
    host: '::1',
    port: 587,
    security: 'starttls',
    user: 'me@a.test',
    password: 'p/%',
    from: 'me+k8s@a.test',
    to: ['me+k8s@a.test', 'b@a.test'],
  });
  t.match(mailServerOf(new URL('smtps://a.test?starttls=false')), { port: 465, security: 'tls' });
});

t.test('a URL that does not suit its format is refused, and not quoted', async (t) => {
  for (const [notifyFormat, notifyUrl, reason] of [
    ['json', 'smtp://me:s3cr3t@a.test?to=b@a.test', /needs notify-format=email/],
    ['email', 'https://a.test/s3cr3t', /like smtp:/],
    ['email', 'smtp://me:s3cr3t@a.test', /give e-mail addresses/],
    ['email', 'smtp://me:s3cr3t@a.test?to=b@a.test%0ABcc:c', /give e-mail addresses/],
    ['email', 'smtp://me:s3cr3t%@a.test?to=b@a.test', /percent-encode/],
    ['email', 'smtp://me:1/s3cr3t@a.test?to=b@a.test', /percent-encode/],
    ['email', 'smtp://s3cr3t@a.test?to=b@a.test', /both a user and a password/],
    ['email', 'smtp://me:s3cr3t@a.test?to=b@a.test&starttls=false', /only over TLS/],
    ['email', 'smtp://me:s3cr3t@a.test?to=b@a.test&tls.rejectUnauthorized=false', /takes only/],
    ['telegram', 'https://a.test/bot1:s3cr3t/sendMessage', /chat_id=/],
  ] as const) {
    const problem = notifyUrlProblem({ notifyFormat, notifyUrl });
    t.match(problem, reason);
    t.notMatch(problem, 's3cr3t');
  }
  t.equal(
    notifyUrlProblem({ notifyFormat: 'email', notifyUrl: 'smtp://a.test?to=b@a.test&starttls=false' }),
    undefined,
  );
});
