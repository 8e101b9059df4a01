// The fault of each alert gives one notification, and its repair one all-clear.
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { withCleanUp } from '../bench/common/clean-up.ts';
import { eventually, requireRoot } from '../harness/test-node.ts';
import { startMonitoredCluster } from '../rigs/alerts/cluster.ts';
import { faults } from '../rigs/alerts/faults.ts';

requireRoot();
const timeout = 1_800_000;
t.setTimeout(4 * timeout);
/** A backup or a certificate must first be due. */
const patienceMs = 420_000;
/** Longer than a problem is held back. */
const afterthoughtMs = 120_000;

/** These would hide the other faults, or hinder their repair. The faults of one round overlap. */
const ownRounds = [['BalsaNodeProblem', 'BalsaVolumeBackupFailed'], ['BalsaBackupTaskFailed'], ['BalsaNoQuorum']];
const rounds = [Object.keys(faults).filter((alert) => !ownRounds.flat().includes(alert)), ...ownRounds];

const cluster = await startMonitoredCluster(t);
const { receiver } = cluster;

for (const alerts of rounds)
  await t.test(alerts.join(', '), { timeout }, async (t) => {
    const earlier = receiver.messages().length;
    const messages = () => receiver.messages().slice(earlier);
    const isOf = (alert, word) => faults[alert].problem(cluster).test(word.slice(1));
    const count = (alert, sign) =>
      messages().filter((message) => message.split(' ').some((word) => word[0] === sign && isOf(alert, word))).length;
    const untilAllHave = async (sign) => {
      const hasCome = () => alerts.every((alert) => count(alert, sign) > 0);
      await eventually(`each fault's ${sign}`, hasCome, patienceMs).catch((error) =>
        t.fail(`${error.message}: ${messages()}`),
      );
    };

    await withCleanUp(async (scope) => {
      const [together, afterwards] = [false, true].map((waits) =>
        alerts.filter((alert) => Array.isArray(faults[alert].after) === waits),
      );
      for (const some of [together, afterwards])
        await Promise.all(some.map((one) => faults[one].cause(cluster, scope)));
      await untilAllHave('+');
      await delay(afterthoughtMs);
    });
    await Promise.all(alerts.map((alert) => faults[alert].mend?.(cluster)));
    await untilAllHave('-');

    for (const text of receiver.texts().slice(earlier)) t.comment(text);
    for (const alert of alerts)
      for (const sign of '+-')
        t.ok(count(alert, sign) <= (faults[alert].stages ?? 1), `${alert}: ${count(alert, sign)} of ${sign}`);
    const words = messages().flatMap((message) => message.split(' '));
    t.strictSame(
      words.filter((word) => !alerts.some((alert) => isOf(alert, word))),
      [],
      'nothing else is sent',
    );
  });
