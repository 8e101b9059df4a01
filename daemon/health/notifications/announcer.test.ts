import * as fc from 'fast-check';
import t from 'tap';
import { Announcer } from './announcer.ts';
import { formats } from './formats.ts';
import { emptyLedger, maxAnnouncementsPerHour } from './ledger.ts';
import { textOf } from './message.ts';
import { lostNode, problem, workload } from './testing/problems.ts';

const pollMs = 30_000;

function cluster() {
  const state = { time: 0, ledger: emptyLedger, isReceiverUp: true, isDiskFull: false, sent: [] };
  const newLeader = () => {
    state.announcer = new Announcer({
      clock: { now: () => state.time, elapsed: () => state.time },
      cluster: { id: 'c1', name: 'home' },
      format: formats.json,
      pause: async () => {},
      storage: {
        read: async () => state.ledger,
        async write(ledger) {
          if (state.isDiskFull) throw new Error('no space');
          state.ledger = JSON.parse(JSON.stringify(ledger));
        },
      },
      async send(news) {
        const { began, ended } = news;
        if (!state.isReceiverUp) throw new Error('no answer');
        state.text = textOf(news);
        state.sent.push([...began.map(({ id }) => `+${id}`), ...ended.map(({ id }) => `-${id}`)].join(' '));
      },
    });
  };
  const lasts = async (minutes, problems, isComplete = true, silenced = []) => {
    for (const end = state.time + minutes * 60_000; state.time < end; state.time += pollMs)
      await state.announcer.observe({ problems, silenced, mayHide: () => !isComplete }).catch((error) => {
        if (!/no space|no answer/.test(error.message)) throw error;
      });
    return state.sent.splice(0);
  };
  newLeader();
  return { state, newLeader, lasts };
}

t.test('a silenced problem gets no all-clear, and is sent again if it outlasts its silence', async (t) => {
  const { lasts } = cluster();
  const web = workload('shop', 'web');
  t.strictSame(await lasts(3, [web]), [`+${web.id}`]);
  t.strictSame(await lasts(30, [], true, [web]), []);
  t.strictSame(await lasts(3, [web]), [`+${web.id}`]);
  t.strictSame(await lasts(3, [], true, [{ ...web, level: 'will-break' }]), [`-${web.id}`], 'the outage has ended');
});

t.test('a lasting problem is sent once within two minutes, and so is its end', async (t) => {
  const { lasts } = cluster();
  t.strictSame(await lasts(2, [problem('disk')]), ['+disk']);
  t.strictSame(await lasts(600, [problem('disk')]), []);
  t.strictSame(await lasts(2, []), ['-disk']);
  t.strictSame(await lasts(10, []), []);
});

t.test('a brief problem, or a brief pause of one, sends nothing', async (t) => {
  const { lasts } = cluster();
  t.strictSame([...(await lasts(1, [problem('rollout')])), ...(await lasts(5, []))], []);
  await lasts(2, [problem('crash')]);
  t.strictSame([...(await lasts(1, [])), ...(await lasts(5, [problem('crash')]))], []);
});

t.test('the reboots of drained nodes send nothing, unless a node stays away', async (t) => {
  const { lasts } = cluster();
  const [planned, unplanned] = [problem('volume', { planned: 'reboot' }), problem('volume')];
  const sent = [];
  for (let node = 0; node < 2; node++) sent.push(...(await lasts(3, [planned])), ...(await lasts(0.5, [unplanned])));
  t.strictSame([...sent, ...(await lasts(5, []))], []);

  t.strictSame(await lasts(9, [planned]), []);
  t.strictSame(await lasts(2, [planned]), ['+volume']);
});

t.test("a drain's switches do not join the catching up of two nodes into one problem", async (t) => {
  const { lasts } = cluster();
  const [switching, catchingUp] = [problem('volume', { planned: 'switch' }), problem('volume')];
  const sent = [...(await lasts(0.5, [catchingUp])), ...(await lasts(1, [switching]))];
  t.strictSame([...sent, ...(await lasts(0.5, [catchingUp])), ...(await lasts(5, []))], []);

  t.strictSame(await lasts(3, [switching]), ['+volume'], 'a switch that hangs is an outage');
});

t.test('planned work calls no problem off, and hides no application that is down', async (t) => {
  const { lasts } = cluster();
  t.strictSame(await lasts(2, [problem('volume')]), ['+volume']);
  t.strictSame(await lasts(5, [problem('volume', { planned: 'reboot' })]), []);

  const staysDown = [workload('shop', 'db').object];
  t.strictSame(await cluster().lasts(2, [{ ...lostNode, planned: 'reboot', staysDown }]), ['+node/a']);
});

t.test('a problem that comes and goes is sent', async (t) => {
  const { lasts } = cluster();
  const sent = [];
  for (let turn = 0; turn < 10; turn++) sent.push(...(await lasts(0.5, [problem('link')])), ...(await lasts(0.5, [])));
  t.strictSame(sent, ['+link']);
});

t.test('signs that appear one observation apart are one message, and so is their end', async (t) => {
  const { lasts } = cluster();
  const [a, b] = [problem('a'), problem('b')];
  t.strictSame([...(await lasts(0.5, [a])), ...(await lasts(2, [a, b]))], ['+a +b']);
  t.strictSame([...(await lasts(0.5, [a])), ...(await lasts(2, []))], ['-a -b']);
});

t.test('a new leader repeats nothing, and calls off what the old one has announced', async (t) => {
  const { lasts, newLeader } = cluster();
  await lasts(2, [problem('disk')]);
  newLeader();
  t.strictSame(await lasts(5, [problem('disk')]), []);
  newLeader();
  t.strictSame(await lasts(2, []), ['-disk']);
});

t.test('a dead node is one message, until a workload outlasts its return', async (t) => {
  const { lasts, state } = cluster();
  const [web, db] = [workload('shop', 'web'), workload('shop', 'db')];
  const sent = [...(await lasts(1, [lostNode, web])), ...(await lasts(60, [lostNode, web, db]))];
  t.strictSame(sent, ['+node/a']);
  t.match(state.text, 'Affected: deployment/web in shop, deployment/db in shop\n');
  t.strictSame(await lasts(3, [lostNode, web, db, workload('blog', 'web')]), ['+blog/web'], 'a later one is its own');
  t.strictSame(await lasts(3, [db, workload('blog', 'web')]), ['+shop/db -node/a']);
});

t.test('a full disk gives one message, although the evictions come one after the other', async (t) => {
  const { lasts, state } = cluster();
  const full = problem('node/a/DiskPressure', { kind: 'DiskPressure', node: 'a' });
  const [web, db] = [workload('blog', 'web'), workload('shop', 'db')];
  t.strictSame([...(await lasts(1, [full, web])), ...(await lasts(10, [full, web, db]))], [`+${full.id}`]);
  t.match(state.text, 'Affected: deployment/web in blog, deployment/db in shop\n');
});

t.test("a lost node's message does not call a volume down that only lacks a copy", async (t) => {
  const { lasts, state } = cluster();
  const object = { kind: 'PersistentVolumeClaim', name: 'db', namespace: 'shop' };
  const degraded = problem('volume/pv', { kind: 'VolumeDegraded', object, namespace: 'shop', mayFollowLostNode: true });

  t.strictSame(await lasts(3, [lostNode, degraded]), ['+node/a']);
  t.match(state.text, '\nAffected: persistentvolumeclaim/db in shop\n');
});

t.test("what a node's message stands for has until the node's all-clear to end", async (t) => {
  const { lasts } = cluster();
  t.strictSame(await lasts(3, [lostNode, problem('backup', { mayFollowLostNode: true })]), ['+node/a']);
  t.strictSame([...(await lasts(0.5, [problem('backup')])), ...(await lasts(5, []))], ['-node/a']);
});

t.test('a problem that cannot be seen is not called off', async (t) => {
  const { lasts } = cluster();
  await lasts(2, [workload('a', 'web')]);
  t.strictSame(await lasts(10, [], false), []);
});

t.test("a receiver's outage loses no open problem, and a full disk repeats none", async (t) => {
  const { lasts, state } = cluster();
  state.isReceiverUp = false;
  t.strictSame(await lasts(30, [problem('disk')]), []);
  Object.assign(state, { isReceiverUp: true, isDiskFull: true });
  t.strictSame(await lasts(30, [problem('disk')]), ['+disk']);
});

t.test("whatever a tenant does, its messages are bounded and another's arrive", async (t) => {
  const phases = fc.array(fc.uniqueArray(fc.nat(30), { maxLength: 5 }), { minLength: 20, maxLength: 20 });
  const property = fc.property(phases, fc.nat(19), async (all, at) => {
    const { lasts } = cluster();
    const words = [];
    for (const [index, names] of all.entries()) {
      const others = index === at ? [workload('other', 'web')] : [];
      const sent = (await lasts(3, [...names.map((name) => workload('tenant', name)), ...others])).join(' ');
      if (index === at && !sent.includes('+other/web')) return false;
      words.push(...sent.split(' '));
    }
    return words.filter((word) => word.includes('tenant')).length <= 2 * maxAnnouncementsPerHour;
  });
  await t.resolves(fc.assert(property, { seed: 1, numRuns: 50 }));
});

t.test('a volume that waits for a decision is sent at once, whatever was sent before', async (t) => {
  const { lasts, newLeader } = cluster();
  const others = Array.from({ length: maxAnnouncementsPerHour }, (_, index) =>
    problem(`${index}`, { namespace: 'shop' }),
  );
  const before = [lostNode, ...others];
  const volume = workload('shop', 'db');
  const waiting = (next) => problem(volume.id, { namespace: 'shop', needsDecision: true, next: { advice: next } });
  t.notMatch((await lasts(3, [...before, volume])).join(), volume.id, 'the lost node stands for the volume');

  t.strictSame(await lasts(0.5, [...before, waiting('restore')]), ['+shop/db']);
  t.strictSame(await lasts(0.5, [...before, waiting('use-copy')]), ['+shop/db'], 'and again with another command');
  newLeader();
  t.strictSame(await lasts(30, [...before, waiting('use-copy')]), []);
  t.match((await lasts(2, [lostNode])).join(), '-shop/db');
});

t.test("an application that a lost node's message has not named gets its own", async (t) => {
  const { lasts, state } = cluster();
  const many = Array.from({ length: 50 }, (_, index) => ({
    kind: 'Deployment',
    name: `${index}`,
    namespace: 'tenant',
  }));
  const node = { ...lostNode, staysDown: [...many, workload('shop', 'db').object] };
  t.strictSame(await lasts(3, [node]), ['+node/a']);
  t.match(state.text, /Affected: .*deployment\/db in shop, .* \d+ more\n/);
  t.strictSame(await lasts(3, [node, workload('shop', 'db'), workload('shop', 'web')]), ['+shop/web']);
});

t.test('a warning is one message, until it becomes an outage', async (t) => {
  const { lasts, newLeader, state } = cluster();
  const filling = (percent) => problem('volume', { level: 'will-break', cause: `${percent}% full` });
  t.strictSame(await lasts(2, [filling(85)]), ['+volume']);
  newLeader();
  t.strictSame([...(await lasts(1, [problem('volume')])), ...(await lasts(600, [filling(90)]))], []);
  t.strictSame(await lasts(10, [problem('volume')]), ['+volume']);
  t.match(state.text, /^home: volume\n/);
  t.strictSame(await lasts(10, [filling(85)]), ['+volume']);
  t.match(state.text, /^home: Warning: volume\n/);
  t.strictSame(await lasts(2, []), ['-volume']);
});

t.test("a namespace's warnings do not delay its outage", async (t) => {
  const { lasts } = cluster();
  const warnings = Array.from({ length: 9 }, (_, index) => workload('constructor', index, { level: 'will-break' }));
  await lasts(3, warnings);
  t.strictSame(await lasts(2, [...warnings, workload('constructor', 'web')]), ['+constructor/web']);
});

t.test('a problem that flaps all night is five messages, and ends when it has stayed away', async (t) => {
  const { lasts, state } = cluster();
  const sent = [];
  for (let turn = 0; turn < 50; turn++) sent.push(...(await lasts(4, [lostNode])), ...(await lasts(6, [])));
  t.strictSame(sent, ['+node/a', '-node/a', '+node/a', '-node/a', '+node/a']);
  t.match(state.text, 'It keeps coming back');
  t.strictSame(await lasts(25, []), ['-node/a']);
});

t.test("a problem does not wait for another namespace's signs", async (t) => {
  const { lasts } = cluster();
  await lasts(0.5, [workload('shop', 'web')]);
  t.strictSame(await lasts(1.5, [workload('shop', 'web'), workload('tenant', 'web')]), ['+shop/web']);
});
