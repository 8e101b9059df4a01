// Follows docs/guide/replicated-volumes.md on three machines with a kernel of their own: each task gets a new pod with
// two replicated claims, and ends with two protected copies of each, or with their deletion. Where Balsa waits for its
// user, the rig runs the command that Balsa prints.
import { errorMessage } from '../../../../daemon/lib/errors.ts';
import { withCleanUp } from '../../../bench/common/clean-up.ts';
import { systemdImage } from '../../../harness/machines/systemd-machine.ts';
import { finish, log, optionsOf, refuse } from '../../program.ts';
import { enterSiteHost, ReplicationSite } from '../site.ts';
import { App } from './app.ts';
import { everydayTasks } from './everyday.ts';
import { plannedTasks } from './planned-work.ts';
import { recoveryTasks } from './recoveries.ts';
import { powerCutTasks, shutdownTasks } from './site-outages.ts';

const { dist, out, only, timeout } = optionsOf('replication-tasks');
const all = { ...everydayTasks, ...plannedTasks, ...recoveryTasks, ...powerCutTasks, ...shutdownTasks };
const tasks = Object.entries(all).filter(([name]) => only.test(name));
const needsSystemd = ([name]: (typeof tasks)[number]): boolean => name in shutdownTasks;
if (tasks.length === 0) refuse('--only matches no task');
if (tasks.some(needsSystemd)) systemdImage();
await enterSiteHost(import.meta.url);

let failures = 0;
// A failed task may leave a machine off, so the next one gets a new cluster.
while (tasks.length > 0)
  await withCleanUp(async (scope) => {
    const logs = `${out}/${tasks[0]![0]}`;
    const hasSystemd = needsSystemd(tasks[0]!);
    const layout = { machines: hasSystemd ? 2 : 3, hasThreeServers: false, hasSystemd };
    const site = new ReplicationSite(scope, { dist, logs, ...layout, timeoutMs: timeout * 1000 });
    log(`starting a cluster, with logs in ${logs}`);
    await site.start();
    await site.addClass('replicated');

    while (tasks[0] !== undefined && needsSystemd(tasks[0]) === hasSystemd) {
      const [name, task] = tasks.shift()!;
      const app = new App(site, name);
      try {
        site.note(`task ${name} begins`);
        await app.deploy();
        await task(app);
        await app.delete();
        log(`ok ${name}`);
      } catch (error) {
        failures++;
        log(`FAILED ${name}: ${errorMessage(error)}`);
        await site.saveState();
        return;
      }
    }
  });
finish(failures === 0);
