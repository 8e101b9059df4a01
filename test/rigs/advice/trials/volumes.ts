// Advice about the database's volume and its backups.
import { renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { identityFile } from '../../../../daemon/volumes/directories/node/identity.ts';
import { stagingName } from '../../../../daemon/volumes/operations/rules/operation.ts';
import { claim } from '../../../harness/volumes.ts';
import type { AdviceSite } from '../site.ts';
import { startDatabase, stopDatabase, type Trial } from '../trial.ts';
import { offered } from './workloads.ts';

const backUp = 'balsactl volume backup data-db-0';
const acceptAdvice = /(Mount its disk.*balsactl volume accept pvc-[\w-]+)/;

/** Stops the pods around the command only if the sentence says so. */
function accept(site: AdviceSite, sentence: string): Promise<string> {
  const [command] = /balsactl .*/.exec(sentence);
  return site.sh(sentence.includes('stop its pods') ? `${stopDatabase}; ${command}; ${startDatabase}` : command);
}

const setReclaimPolicy = (volume: string, policy: string): string =>
  `kubectl patch pv ${volume} -p '{"spec":{"persistentVolumeReclaimPolicy":"${policy}"}}'`;

export const volumeTrials: Record<string, Trial> = {
  'no-repository': {
    actions: ['balsactl config set'],
    ask: backUp,
    advice: /(balsactl config set backup-config=<file>)/,
    follow: (site, command) => site.sh(command.replace('<file>', site.createRepository())),
  },
  'lost-repository': {
    actions: ['kubectl delete configmap'],
    async provoke(site) {
      await site.backUp();
      rmSync(site.repository, { recursive: true });
      await site.restart(site.first);
    },
    ask: 'balsactl status',
    advice: /start an empty repository with: (kubectl delete configmap -n [\w-]+ [\w-]+)/,
    askAgain: backUp,
  },
  'released-volume': {
    actions: ['kubectl patch'],
    async provoke(site) {
      const { name } = await site.volume();
      await site.sh(`${setReclaimPolicy(name, 'Retain')}; ${stopDatabase}; kubectl delete pvc data-db-0`);
      await site.server.apply(claim('data-db-0', { volumeName: name }));
      await site.sh(`${startDatabase}; balsactl compact`);
    },
    ask: 'balsactl why pvc/data-db-0',
    advice: offered('kubectl patch'),
    tidy: async (site) => site.sh(setReclaimPolicy((await site.volume()).name, 'Delete')),
  },
  'lost-identity': {
    actions: ['balsactl volume accept'],
    provoke: async (site) => rmSync(identityFile((await site.volume()).path)),
    ask: 'balsactl status',
    advice: acceptAdvice,
    follow: accept,
  },
  'lost-directory': {
    actions: ['balsactl volume accept'],
    // As after `umount --lazy`, the pod keeps the files that are no longer at the volume's path.
    provoke: async (site) => renameSync((await site.volume()).path, `${site.scratch}/lost`),
    ask: 'balsactl status',
    advice: acceptAdvice,
    async follow(site, sentence) {
      const { database } = site;
      await accept(site, sentence);
      database.acknowledged = [];
      await database.createTable();
      await database.checkRows();
      // What is acknowledged from now on must outlast the pod.
      await site.sh(`${stopDatabase}; ${startDatabase}`);
      await database.createTable();
      await database.checkRows();
    },
    namedLoss: /give up its files/,
  },
  'deleted-claim': {
    actions: ['balsactl volume restore --into'],
    async provoke(site) {
      await site.backUp();
      await site.sh(`${stopDatabase}; kubectl delete pvc data-db-0; ${startDatabase}`);
      site.database.acknowledged = site.database.backedUpRows;
    },
    ask: 'balsactl volume restore data-db-0',
    advice: /(balsactl volume restore .*--into [\w-]+)/,
    askAgain: 'balsactl why pvc/data-db-0',
  },
  'pending-claim': {
    actions: ['delete the claim'],
    async provoke(site) {
      await site.backUp();
      await site.sh(`${stopDatabase}; kubectl delete pvc data-db-0`);
      await site.server.apply(claim('data-db-0'));
      site.database.acknowledged = site.database.backedUpRows;
    },
    ask: 'balsactl volume restore data-db-0',
    advice: /delete the claim, and repeat this command with (--into [\w-]+)/,
    follow: (site, flag) =>
      site.sh(`kubectl delete pvc data-db-0; balsactl volume restore data-db-0 ${flag}; ${startDatabase}`),
    askAgain: 'balsactl why pvc/data-db-0',
  },
  'leftover-files': {
    actions: ['delete the directory'],
    async provoke(site) {
      const { name, path, host } = await site.volume();
      await site.sh(`mkdir -p ${dirname(path)}/${stagingName}/${name}.ended/incoming`);
      await site.restart(host);
    },
    ask: 'balsactl status',
    advice: /has left files in (\S+) on node \S+ Delete that directory/,
    follow: (site, path) => site.sh(`rm -r ${path}`),
  },
  'waiting-move': {
    actions: ['balsactl volume cancel'],
    async provoke(site) {
      const { other } = await site.volume();
      await site.second.kill();
      await site.sh(`balsactl volume move data-db-0 --to ${other.name} >/dev/null 2>&1 &`);
    },
    ask: async (site) => site.trySh(`balsactl volume accept ${(await site.volume()).name}`),
    advice: /wait, or (balsactl volume cancel.*)/,
    async follow(site, command) {
      await Promise.all([site.sh(`${command} data-db-0`), site.restart(site.second)]);
    },
    askAgain: 'balsactl why pvc/data-db-0',
  },
  'cordoned-target': {
    actions: ['kubectl uncordon'],
    provoke: async (site) => site.sh(`kubectl cordon ${(await site.volume()).other.name}`),
    ask: async (site) => site.trySh(`balsactl volume move data-db-0 --to ${(await site.volume()).other.name}`),
    advice: /(kubectl uncordon [\w-]+)/,
    tidy: (site) => site.moveDatabaseTo(site.second),
  },
};
