import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { createSharedInformers } from '../../../daemon/client/shared-informers.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startScheduler } from '../../../daemon/scheduler/scheduler.ts';
import {
  createScenarioNodes,
  readRecording,
  recordingPath,
  runScenario,
  scenarios,
  withoutWording,
} from '../../../daemon/scheduler/testing/device-scenarios.ts';
import { valueDifferences } from './differences.ts';
import type { Part } from './pair.ts';
import { startProgram } from './programs.ts';
import { renewsRecordings } from './recordings.ts';

/** Nothing tells when a scheduler's informers have seen an object. */
const settle = () => delay(500);

/** Gives the same claims to our scheduler on our API and to kube-scheduler on kube-apiserver, and records the latter's allocations. */
export const compareAllocations: Part = ({ withPair, only, directory }) =>
  withPair({}, async ({ balsa, original, report }) => {
    const clients = [balsa, original].map(({ api, ca, admin }) =>
      createHttpsClient({ servers: [api.url], tls: { ca, ...admin } }),
    );
    const kubeconfig = join(directory, 'kubeconfig');
    writeFileSync(kubeconfig, readFileSync(balsa.kubeconfig, 'utf8').replace(balsa.api.url, original.api.url));
    const args = [`--kubeconfig=${kubeconfig}`, '--secure-port=0', '--leader-elect=false'];
    for (const client of clients) await createScenarioNodes(client);
    const theirs = startProgram('kube-scheduler', args, directory);
    const logger = createLogger('scheduler', 'error');
    const client = balsa.api.clientFor({ name: 'system:kube-scheduler', groups: ['system:authenticated'] });
    const informers = createSharedInformers(client, logger);
    const ours = await startScheduler({ client, informers, logger });
    const recorded = readRecording();
    try {
      for (const name of Object.keys(scenarios).filter((name) => only.test(name))) {
        const [own, upstream] = await Promise.all(clients.map((one) => runScenario(one, name, settle)));
        report.add(name, valueDifferences(withoutWording(own), withoutWording(upstream)));
        recorded[name] = upstream;
      }
      const lines = Object.keys(scenarios).map((name) => JSON.stringify([name, recorded[name]]));
      if (renewsRecordings) writeFileSync(recordingPath, `${lines.join('\n')}\n`);
    } finally {
      await Promise.all([theirs.stop(), ours.stop()]);
      await informers.stop();
      for (const one of clients) one.close();
    }
  });
