import t from 'tap';
import { diagnosed } from '../testing/diagnosed.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';
import { checkContainers } from './container.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const ago = (seconds: number): string => new Date(now - seconds * 1000).toISOString();

const full = { reason: 'VolumeFull', finding: 'volume work is full', remedy: 'enlarge it' } as const;
const held = { reason: 'MemoryHeldByFiles', finding: 'volume work holds 46Mi', remedy: 'put it on disk' } as const;
const ended = (exitCode: number, reason = 'Error') => ({
  state: { terminated: { exitCode, reason, startedAt: ago(20), finishedAt: ago(10) } },
});
const running = { ready: true, state: { running: { startedAt: ago(3600) } } };

/** What is said of a container whose condition LimitReached has a time of `seconds` ago. */
function said(status: object, limit: typeof full | typeof held, seconds: number, line = 'giving up'): string {
  const pod = {
    kind: 'Pod',
    metadata: { namespace: 'a', name: 'web' },
    spec: { containers: [{ name: 'main' }] },
    status: {
      conditions: diagnosed(
        'main.balsa.io/LimitReached',
        { ...limit, field: 'spec.volumes[0].emptyDir' },
        ago(seconds),
      ),
      containerStatuses: [{ name: 'main', restartCount: 0, ...status }],
    },
  };
  return walkFrom(pod, checkContainers, thoroughFacts({ services: [] }, { now, logTail: () => [line] }))
    .map(({ id, level, summary, next, evidence }) => [`${id} ${level}`, summary, next, ...evidence].join(' | '))
    .join();
}

t.test('a limit explains the failure of the run that has hit it', async (t) => {
  t.match(said(ended(1), full, 10), /^CrashLoop down .*exit code 1; volume work is full \| enlarge it.*giving up/);
  t.match(said(ended(137, 'OOMKilled'), held, 10), /^OOMKilled down .*volume work holds 46Mi \| put it on disk/);
  t.match(said(ended(128, 'StartError'), held, 10), /^OOMKilled down .*volume work holds 46Mi/);
  t.match(said(ended(128, 'StartError'), full, 10), /^CannotStart down .*volume work is full/);
  t.match(said(running, full, 60), /^LimitReached will-break .*runs, but volume work is full/);
});

t.test('a limit of another run is not blamed', async (t) => {
  t.notMatch(said(ended(1), full, 500), /volume work/);
  t.notMatch(said(ended(137, 'OOMKilled'), held, 500), /volume work/);
  t.equal(said(running, full, 3600), '');
});

t.test('a failure that has another explanation keeps it', async (t) => {
  t.match(
    said(ended(1), full, 10, 'getaddrinfo ENOTFOUND db'),
    /has no Service db \| create Service db.*also, volume work/,
  );
});
