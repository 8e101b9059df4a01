// Lives like a user. Thirteen applications run on machines with systemd, and clients outside record each acknowledged
// write. The seed draws the chores. Kubernetes' own programs get the same stack, and each chore that they have at the
// same time. The cluster begins on the last release, with backups and notifications on. These are findings:
// - an acknowledged write cannot be had back, also where Kubernetes loses it too. The only excuse is that it came after
//   a backup that was restored on purpose;
// - an upgrade, a backup or a mistyped tag disturbs an application;
// - data has two writers;
// - a command fails, or an application, a pod or `balsactl status` does not recover;
// - a harmless chore sends a message, or an outage of over three minutes does not send exactly one;
// - an application is down for 15 s longer than on Kubernetes, or a network drop restarts it only on Balsa;
// - the applications' downtime over the year is longer than on Kubernetes.
//
// By default the machines share this machine's kernel and clock. Each has a disk that loses unsynced data in a power
// cut. Their NFS client is libnfs through FUSE, which acts like the options noac and nolock. Only machines with their
// own kernels have the kernel's NFS client, replicated volumes and the calendar, whose clocks jump.
// Kubernetes always has this machine's kernel and local volumes. Its Deployments with data name the strategy
// `Recreate`, without which it would not live through the year. The NAS and the registry never fail.
//
// Two programs do not have their defaults, under which they would lose acknowledged writes by design: Redis syncs each
// write, and Mosquitto's queue has no limit.
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { type Scope, withCleanUp } from '../../bench/common/clean-up.ts';
import { fetchNfs, startNas } from '../../harness/applications/nas.ts';
import { layoutOf, pushImage, startRegistry } from '../../harness/applications/registry.ts';
import { traefik } from '../../harness/applications/web.ts';
import { sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { ownProcesses } from '../../harness/own-host.ts';
import { buildArchive } from '../../stacks/build-archive.ts';
import { archiveOf, previousRelease } from '../../stacks/release.ts';
import { programOfAnyRelease, versionOfKubernetes } from '../differential/programs.ts';
import { enterNamespaces } from '../namespaces.ts';
import { choose, finish, log, optionsOf, refuse } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { Balsa } from './balsa.ts';
import { drawChores } from './chores.ts';
import { printFigures } from './figures.ts';
import { coredns, Kubernetes, kubernetesPrograms } from './kubernetes.ts';
import { fetchHosts, type Layout, layouts, type SiteOptions, YearSite } from './site.ts';
import { applications, Stack } from './stack.ts';
import { writeTimeline } from './trial.ts';
import { Year } from './year.ts';

const options = optionsOf('year');
const { seed, figures } = options;
const names = Object.keys(layouts) as Layout[];
const [layout] = choose([options.layout ?? (figures ? 'one-machine' : names[seed % names.length]!)], names) as [Layout];
const hasOwnKernels = options['own-kernels'] || (layout === 'three-servers' && !options['one-kernel']);
if (figures && (layout !== 'one-machine' || hasOwnKernels))
  refuse("--figures measures one machine on this machine's kernel");
const beginsWithUpgrade = !options['no-upgrade'] && !figures;
const serverCount = layouts[layout].servers;
const hostCount = serverCount + layouts[layout].agents;
const out = join(options.out, `${figures ? 'figures' : layout}-${seed}`);

// Built before the archive's Node.js is on the PATH: that one has no headers to compile addons with.
const earlier = beginsWithUpgrade ? archiveOf(previousRelease) : undefined;

// The program starts again without a network, and then finds all of this in the cache or in its environment.
if (process.env['BALSA_YEAR_ARCHIVE'] === undefined) {
  rmSync(out, { recursive: true, force: true });
  mkdirSync(out, { recursive: true });
  Object.assign(process.env, await shippedStack());
  process.env['BALSA_YEAR_ARCHIVE'] = options.archive ?? (await buildArchive('amd64', join(options.out, 'archive')));
  fetchHosts(hasOwnKernels);
  fetchNfs();
  fetched.registry();
  fetched.postgresql();
  if (!options.alone) {
    kubernetesPrograms();
    console.log(`Kubernetes is ${versionOfKubernetes(programOfAnyRelease('kube-apiserver'))}`);
  }
  for (const { image } of [...applications, coredns]) await layoutOf(image);
}
enterNamespaces(import.meta.url, '--net', ...ownProcesses);

/** Keeps the changes of the NAS and of systemd-nspawn from this machine. */
function hideHostFiles(scope: Scope): void {
  const scratch = temporaryDirectory(scope);
  sh(`mount -t tmpfs tmpfs /run; ip link set lo up
    for path in /etc /var/lib; do
      mkdir -p ${scratch}/upper$path ${scratch}/work$path
      mount -t overlay -o lowerdir=$path,upperdir=${scratch}/upper$path,workdir=${scratch}/work$path own $path
    done`);
}

async function start(scope: Scope, stack: Stack): Promise<void> {
  const { site, cluster } = stack;
  // Making a host's disk blocks this process, which would use up the time that another host has for its boot.
  for (let index = 0; index < hostCount; index++) await site.addHost(index);
  await cluster.install();
  await stack.awaitNodes();
  await stack.deploy(new Random(seed));
  stack.startClients();
  scope.teardown(() => stack.stopClients());
  await stack.settle().finally(() => writeTimeline(stack, 'start', 1000));
  // The machines have stood for a while.
  for (const host of site.hosts) await host.sh('sync -f /');
  log(`${site.options.name} runs the stack`);
}

async function live(scope: Scope): Promise<boolean> {
  hideHostFiles(scope);
  const nas = await startNas(scope, out);
  await startRegistry(scope, out);
  for (const { image } of [...applications, coredns]) await pushImage(image, '1');
  const siteOf = (name: SiteOptions['name'], prefix: string, hasOwnKernels: boolean) =>
    new YearSite(scope, { name, prefix, layout, hasOwnKernels, nas, logs: join(out, name.toLowerCase()) });

  const archive = process.env['BALSA_YEAR_ARCHIVE']!;
  // For the figures, each system has one Ingress proxy.
  const chosen = applications.filter((application) => !figures || application !== traefik);
  const balsa = new Stack(new Balsa(scope, siteOf('Balsa', '10.77.0', hasOwnKernels), archive, earlier), chosen);
  const kubernetes = options.alone ? undefined : new Stack(new Kubernetes(siteOf('Kubernetes', '10.77.1', false)));
  const stacks = kubernetes ? [balsa, kubernetes] : [balsa];
  log(`starting ${layout}; the logs go to ${out}`);
  await Promise.all(stacks.map((stack) => start(scope, stack)));
  if (figures) return printFigures(stacks).then(() => true);

  const year = new Year(balsa, kubernetes);
  const setting = { hostCount, serverCount, hasOwnKernels, beginsWithUpgrade, isShort: options.chores === undefined };
  const chores = drawChores(new Random(seed), setting, options.chores);
  await year.begin();
  let done = 0;
  for (const [index, chore] of chores.entries()) {
    if (!options.only.test(chore.title) && !(beginsWithUpgrade && index === 0)) continue;
    done++;
    if (!(await year.run(chore, index + 1))) break;
  }
  year.end();
  for (const finding of year.findings) log(`FINDING in ${finding}`);
  log(`${done} chores, ${year.findings.length} findings`);
  return year.findings.length === 0;
}

finish(
  await withCleanUp(async (scope) => {
    const hasPassed = await live(scope).catch((error) => void log(`FAILED: ${errorMessage(error)}`));
    if (!hasPassed && options.hold) {
      log('the hosts stay until Ctrl-C');
      await once(process, 'SIGUSR2');
    }
    return hasPassed ?? false;
  }),
);
