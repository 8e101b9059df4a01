// A client without credentials puts long texts wherever a node may quote them in its log.
import { statSync } from 'node:fs';
import { gatewayPath } from '../../../../daemon/volumes/backups/restic/job-messages.ts';
import { call, methodsAt, request, withSession } from '../connection.ts';
import { findListeners } from '../listeners.ts';
import type { Activity } from '../rig.ts';

const repeats = 10;
/** For one listener. It leaves room for a short line about each request. */
const maxGrowthKiB = 128;
/** JSON takes six bytes for this character. */
const longField = '\x01'.repeat(200_000);
const longHeader = 'x'.repeat(5000);

export const sendLongTexts: Activity = async ({ cluster, findings }, step) => {
  const logKiB = (): number =>
    [cluster.server, cluster.secondServer, cluster.agent].reduce((sum, { log }) => sum + statSync(log).size / 1024, 0);
  const stranger = { localAddress: cluster.strangerAddress };

  for (const listener of await findListeners(cluster)) {
    const before = logKiB();
    const textFields = methodsAt(listener).flatMap(([name, method]) =>
      Object.entries(method.complete({})).flatMap(([field, value]) => (value === '' ? { name, field } : [])),
    );
    for (const { item } of step.deal(listener.name, textFields, 24))
      await withSession(listener, stranger, async (session) => {
        await call(session, item.name, { [item.field]: `${step.round}${longField}` });
        findings.count('long texts were sent');
      });

    for (const path of ['/api/v1/', gatewayPath])
      await withSession(listener, stranger, async (session) => {
        for (let i = 0; i < repeats; i++) {
          const text = `${i}${longHeader}`;
          await request(session, { ':path': path + text, authorization: `Bearer ${text}`, 'user-agent': text });
          findings.count('long texts were sent');
        }
      });

    const grownKiB = logKiB() - before;
    if (grownKiB > maxGrowthKiB)
      findings.add('log grew', `a client without credentials fills it at ${listener.name}`, { grownKiB });
  }
};
