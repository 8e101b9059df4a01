import { existsSync } from 'node:fs';
import { realpath, rm, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Command } from 'commander';
import type { Config } from '../config/config.ts';
import { usesOwnContainerd } from '../config/runtime-options.ts';
import { claimDataFormat, hasDataFormat } from '../data-directory/data-format.ts';
import { wasRemoved } from '../data-directory/left-cluster.ts';
import { hasMarker } from '../data-directory/store-choice.ts';
import { removePortSharing } from '../dns/port-sharing.ts';
import { stopResponder } from '../dns/responder.ts';
import { stopHaproxy } from '../haproxy/haproxy.ts';
import { namesIn, removeTree } from '../host/files.ts';
import { isBelow, isMountPoint, mountsBelow, unmountBelow } from '../host/mount-table.ts';
import { kubeletLinkOf, refuseSharedDirectory, unlinkKubeletDirectory } from '../kubelet/customary-link.ts';
import { importRecordFile, uploadedNames } from '../kubelet/images/imported-images.ts';
import { removePodLogs } from '../kubelet/logs/pod-logs.ts';
import { stopVolumeUsers } from '../kubelet/pods/stop-volume-users.ts';
import { removeAllPods } from '../kubelet/runtime/containerd/containerd.ts';
import { readRuntimeRecord } from '../kubelet/runtime/runtime-record.ts';
import { confirm } from '../lib/confirm.ts';
import { errorMessage, ifMissing } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { removeShutdownOrder } from '../lib/systemd/shutdown-order.ts';
import { removeAnnouncedAddresses } from '../loadbalancer/address-holder.ts';
import { withdrawFromCniAddOns } from '../network/cni-add-ons.ts';
import { ownCniConfigPath, writeLoopbackCniConfig } from '../network/cni-config.ts';
import { removeNetwork } from '../network/network.ts';
import { removeProxyRules } from '../proxy/proxy.ts';
import { readRememberedSettings } from '../settings/node-settings.ts';
import {
  defaultVolumesDirectory,
  describeVolumePlan,
  interruptedBackupsOf,
  loadStopCopies,
  planVolumes,
  unmountImages,
} from '../volumes/entries/node/index.ts';
import { describeFilePlan, type FilePlan, findAdministratorFiles, moveCasAside } from './clean-files.ts';
import { isMemberOfStore, quorumWarning } from './clean-quorum.ts';
import { ownEntries, sharedDirectories } from './data-directory.ts';
import { hasOwnContainerd, podUidsOf, resumeContainerd, withRuntime } from './resume-runtime.ts';
import { findRunRecord } from './run-record.ts';

/** `--clean` and the options that qualify it. */
export const addCleanOptions = (command: Command): Command =>
  command
    .option(
      '--clean',
      "stop this node's pods, undo its changes to the host and delete its data, then exit; volumes are deleted too, unless you add --keep-volumes",
    )
    .option('--keep-volumes', 'with --clean: keep local-path volumes, snapshots and your own files')
    .option('--yes', 'with --clean or leave: do not ask before deleting what cannot be had back')
    .hook('preAction', (_, action) => {
      const { clean: isClean, keepVolumes, yes } = command.opts();
      if (!isClean && (keepVolumes || (yes && action.name() !== 'leave')))
        command.error('error: --keep-volumes and --yes need --clean');
    });

/** These alone need no mark that the directory is balsad's. */
const leftovers = ['local-path', 'lost+found'];

const runEntries = /^(balsad|checkpoint|containerd|cri-dockerd|dns|haproxy|helm-runs|ingress|network)\b/;

const realPathOf = (path: string): Promise<string> => realpath(path).catch(ifMissing(path));

/** Removes all in a directory but `kept` and the way to it. The directory goes too, unless it is a mount point. */
async function removeExcept(directory: string, kept: readonly string[]): Promise<void> {
  for (const name of await namesIn(directory)) {
    const path = join(directory, name);
    if (kept.includes(path)) continue;
    if (!kept.some((one) => isBelow(one, path))) await removeTree(path);
    // A disk that stays mounted for a volume keeps its other files too.
    else if (!(await isMountPoint(path))) await removeExcept(path, kept);
  }
  if ((await namesIn(directory)).length === 0 && !(await isMountPoint(directory)))
    await rmdir(directory).catch(ifMissing(undefined));
}

/**
 * Removes one of balsad's directories. What is mounted in it is unmounted, never emptied; a disk mounted on it stays mounted.
 * `volumes` and `files` stay, but only a volume keeps the mount that it lies in.
 */
export async function removeState(
  directory: string,
  volumes: readonly string[],
  isOurs = (name: string): boolean => ownEntries.test(name),
  files: readonly string[] = [],
): Promise<void> {
  const root = await realPathOf(directory);
  const kept = [...volumes];
  // A whole disk may hold other people's files beside ours.
  if (await isMountPoint(root))
    kept.push(...(await namesIn(root)).filter((name) => !isOurs(name)).map((name) => join(root, name)));
  // A link to, or a mount of, the administrator's disk for volumes.
  const parent = defaultVolumesDirectory(root);
  if ((await isMountPoint(parent)) || (await realPathOf(parent)) !== parent) kept.push(parent);
  // Where `kubelet` is a link, only the link goes. Whoever then deletes its target must find no volume mounted in it.
  if (isOurs('kubelet')) for (const name of ['pods', 'plugins']) await unmountBelow(join(root, 'kubelet', name));
  const inRoot = kept.filter((path) => isBelow(path, root));
  const staying = [...inRoot, ...files.filter((path) => isBelow(path, root))];
  await unmountBelow(
    root,
    (point) =>
      point === root || inRoot.some((one) => isBelow(one, point)) || staying.some((one) => isBelow(point, one)),
  );
  await removeExcept(root, staying);
  // A link whose target is gone would keep the next start from making the directory.
  if (!existsSync(root)) await rm(directory, { force: true });
}

/** Removes the node's pods from the runtime that the command names, or else from the one that the node last used. */
async function removePods(config: Config, logger: Logger): Promise<void> {
  logger.info('stopping pods');
  const isNamed = !usesOwnContainerd(config);
  // A node may have only the record in the run directory.
  const run = await findRunRecord(config);
  const last = { ...config, ...run?.options, ...readRuntimeRecord(config.dataDir), runDir: config.runDir };
  if (isNamed || !usesOwnContainerd(last)) {
    // Another kubelet may have taken over a runtime that is only remembered.
    const uids = isNamed ? undefined : await podUidsOf(config);
    await withRuntime(isNamed ? config : last, logger, async (_, endpoint) => {
      await stopVolumeUsers(endpoint, config, logger);
      await removeAllPods(endpoint, uids);
    });
  }
  if (!hasOwnContainerd(config)) return;
  const containerd = await resumeContainerd(config, logger);
  await stopVolumeUsers(containerd.endpoint, config, logger);
  try {
    await containerd.end({ removePods: true });
  } catch (err) {
    if (existsSync(ownCniConfigPath(config.dataDir))) throw err;

    // containerd keeps a pod until the network's plugin has released it. Calico's plugin asks the API, which may have
    // stopped with this node, and a network that was uninstalled has no plugin.
    logger.warn({ err }, "removing the pods without their network's plugin; a reboot clears what that network leaves");
    writeLoopbackCniConfig(config.dataDir);
    await (await resumeContainerd(config, logger)).end({ removePods: true });
  }
}

/** Removes the rules, interfaces and addresses that outlive balsad, and ends HAProxy and the DNS responder. */
export async function removeDataPlane(config: Config, logger: Logger): Promise<void> {
  const { dataDir, runDir } = config;
  logger.info('removing rules and interfaces');
  await removeProxyRules(logger);
  await removeNetwork(logger);
  const clusterPool = (readRememberedSettings(config.dataDir).values['loadBalancerPool'] ?? []) as string[];
  for (const pool of [config.loadBalancerPool, clusterPool]) await removeAnnouncedAddresses(pool, [config.nodeIp]);
  await stopHaproxy(dataDir, runDir);
  await stopResponder(runDir);
  await removePortSharing();
}

/** Plain `--clean` spares only what is mounted, and what others have at the top of a whole disk. */
async function planFiles({ dataDir, runDir, podLogsDir }: Config, keepAll: boolean): Promise<FilePlan> {
  const [root, run, logs] = await Promise.all([realPathOf(dataDir), realPathOf(runDir), realPathOf(podLogsDir)]);
  const found = findAdministratorFiles(root);
  const files = found.files.filter(
    (path) => path !== run && path !== logs && !(dirname(path) === run && runEntries.test(basename(path))),
  );
  const { cas, links } = found;
  if (keepAll) return { kept: files, movedAside: cas, deleted: [], links };
  const mounts = await mountsBelow(root);
  const stays = (path: string): boolean =>
    mounts.includes(root) && dirname(path) === root && !ownEntries.test(basename(path));
  const deleted = [...files, ...cas].filter((path) => !stays(path) && !mounts.includes(path));
  return { kept: files.filter(stays), movedAside: [], deleted, links };
}

/** A node that has left has handed its images on. */
function imageWarning(dataDir: string): string | undefined {
  if (wasRemoved(dataDir)) return undefined;
  try {
    const names = uploadedNames(importRecordFile(dataDir));
    return names.length === 0 ? undefined : `These imported images go, and may be nowhere else: ${names.join(', ')}`;
  } catch (error) {
    return `Imported images may go: ${errorMessage(error)}`;
  }
}

/** Names what goes, and asks if any of it cannot be had back. Returns the files that it has added, which must stay. */
async function confirmClean(
  config: Config,
  logger: Logger,
  plan: { readonly text: string; readonly deletesData: boolean; readonly keepsAll: boolean; readonly yes: boolean },
): Promise<string[]> {
  const { dataDir } = config;
  const ofQuorum = await quorumWarning(dataDir);
  const isOnlyServer = ofQuorum === undefined && isMemberOfStore(dataDir);
  const storeLoss = "This is the cluster's only server, so all its objects and Secrets go";
  const ask = async (warnings: readonly string[], hasOtherLosses = false): Promise<void> => {
    for (const warning of warnings) process.stderr.write(`Warning: ${warning}\n`);
    if (!plan.yes && (hasOtherLosses || warnings.length > 0)) await confirm('This cannot be undone. Go on?');
  };

  process.stderr.write(plan.text);
  const ofStore = isOnlyServer && !plan.keepsAll ? `${storeLoss} (--keep-volumes saves a snapshot)` : ofQuorum;
  await ask([ofStore ?? [], imageWarning(dataDir) ?? []].flat(), plan.deletesData);
  if (!isOnlyServer || !plan.keepsAll) return [];

  try {
    // The import is dynamic, so that an agent does not load RocksDB.
    const path = await (await import('./clean-snapshot.ts')).saveLastSnapshot(config, logger);
    process.stderr.write(`The cluster is saved in ${path}, with its keys and Secrets\n`);
    return [join(await realPathOf(dataDir), 'snapshots')];
  } catch (error) {
    await ask([`${storeLoss}. No snapshot could be saved: ${errorMessage(error)}`]);
    return [];
  }
}

/**
 * Undoes everything balsad did to this host: stops and removes its pods, ends its containerd, takes its rules, interfaces and
 * mounts away and deletes its state. Refuses a directory that holds no state of ours, so that a slip of the pen costs nothing.
 */
export async function clean(config: Config, logger: Logger, flags: Record<string, unknown>): Promise<void> {
  const { dataDir, runDir } = config;
  for (const directory of [dataDir, runDir])
    if (sharedDirectories.includes(await realPathOf(directory)))
      throw new Error(`--clean: ${directory} is not balsad's alone: not touched`);
  const ours = ['pki', 'containerd'].some((name) => existsSync(join(dataDir, name))) || hasDataFormat(dataDir);
  if (!ours && (await namesIn(dataDir)).some((name) => !leftovers.includes(name)))
    throw new Error(`--clean: ${dataDir} holds files but no state of balsad: not touched`);
  await refuseSharedDirectory(kubeletLinkOf(dataDir));
  const [keepsAll, yes] = [flags['keepVolumes'] === true, flags['yes'] === true];
  const root = await realPathOf(dataDir);
  const volumes = await planVolumes(root, keepsAll);
  const files = await planFiles(config, keepsAll);
  const text = describeFilePlan(files) + describeVolumePlan(volumes);
  const deletesData = files.deleted.length + volumes.deleted.length > 0;
  const saved = await confirmClean(config, logger, { text, deletesData, keepsAll, yes });
  // First: without its daemon, Multus would not take the pods' host ports away.
  await withdrawFromCniAddOns(config);
  const { stopCopiesAfter } = await loadStopCopies();
  await stopCopiesAfter(root, logger, async () => {
    await (await interruptedBackupsOf(root))?.undoWithoutRuntime(root, logger);
    await removePods(config, logger);
  });
  await unmountImages(root);
  await removeDataPlane(config, logger);
  await removeShutdownOrder();
  await removePodLogs({ root: join(dataDir, 'kubelet'), podLogs: config.podLogsDir });
  if (hasMarker(dataDir)) logger.info('the data in the external etcd stays as it is');
  logger.info({ dataDir, runDir }, 'removing');
  // These directories hold the user's files, so on a shared disk they are removed only if empty.
  for (const name of ['manifests', 'images'])
    await rmdir(join(dataDir, name)).catch((error: NodeJS.ErrnoException) => {
      if (!['ENOENT', 'ENOTEMPTY', 'ENOTDIR', 'EBUSY'].includes(error.code ?? '')) throw error;
    });
  const kept = [...files.kept, ...saved, ...moveCasAside(root, files.movedAside)];
  await unlinkKubeletDirectory(kubeletLinkOf(dataDir));
  await removeState(dataDir, volumes.kept, undefined, kept);
  await removeState(runDir, volumes.kept, (name) => runEntries.test(name), kept);
  // By this a second --clean knows that the directory is balsad's.
  if (keepsAll && (await namesIn(dataDir)).some((name) => !leftovers.includes(name))) claimDataFormat(dataDir);
}
