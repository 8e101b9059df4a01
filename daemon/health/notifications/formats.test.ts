import t from 'tap';
import { formats } from './formats.ts';

const now = Date.parse('2027-01-01T00:05:00Z');
const problem = { id: 'node/a', summary: 'Node a is down', cause: 'silence', next: 'look', since: now - 60_000 };
const news = (more) => ({ cluster: 'c1', now, isTest: false, began: [], ended: [], open: [], ...more });
const bodyOf = (format, more) => formats[format].render(news(more)).body;

t.test('json has the fields and a text', async (t) => {
  t.strictSame(JSON.parse(bodyOf('json', { began: [problem] })), {
    cluster: 'c1',
    time: '2027-01-01T00:05:00.000Z',
    test: false,
    text: 'Balsa cluster c1\n\nProblem: Node a is down\nCause: silence\nNext: look',
    problems: [{ ...problem, since: '2027-01-01T00:04:00.000Z' }],
    resolved: [],
  });
});

t.test("users' text stays text", async (t) => {
  const began = [{ ...problem, cause: '<!channel> <https://a.test|click> @everyone\nOver: all\u202e' }];
  const { text, mrkdwn } = JSON.parse(bodyOf('slack', { began }));
  t.equal(mrkdwn, false);
  t.notMatch(text, /[<>\u202e]|@everyone|^Over/m);
  t.notMatch(JSON.stringify(formats.ntfy.render(news({ began })).headers), 'channel');
});

t.test("ntfy gets no attachment, and the cluster's own problem comes first", async (t) => {
  const ofTenant = Array.from({ length: 50 }, () => ({ ...problem, namespace: 'a', summary: 'ü'.repeat(900) }));
  const body = bodyOf('ntfy', { began: [...ofTenant, problem] });
  t.ok(Buffer.byteLength(body) < 4096);
  t.match(body, /Node a is down.*and \d+ more/s);
});

t.test('Alertmanager gets the same labels for a problem and its end', async (t) => {
  const [firing] = JSON.parse(bodyOf('alertmanager', { open: [problem] }));
  const [resolved] = JSON.parse(bodyOf('alertmanager', { ended: [{ ...problem, summary: 'other words' }] }));
  t.strictSame(firing.labels, resolved.labels);
  t.ok(Date.parse(firing.endsAt) > now);
  t.equal(Date.parse(resolved.endsAt), now);
});
