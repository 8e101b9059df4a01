// Carries out the arbiter's steps for one copy. Between steps it mounts, grows and compares the volume.

import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { keepSize } from '../../directories/node/growth.ts';
import { reserve } from '../../directories/node/xfs-image.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { type DeviceStep, nextStep } from '../rules/arbiter.ts';
import { hasPeer } from '../rules/device-state.ts';
import { doCopiesDiffer } from '../rules/differences.ts';
import { misplacedCopyOf } from '../rules/misplaced-copy.ts';
import { type Copy, type FormerCopy, peerOf, type Replication, sumOfDecisions } from '../rules/record.ts';
import { type CopyReport, reportOf } from '../rules/report.ts';
import { isDisputed, withoutDeletedCopy } from '../rules/transitions.ts';
import { hasDiskFailed, isDiskFailureReported, isServing, wasCurrentUntilRestart } from './copy-facts.ts';
import { canGrowDevice, needsGrowth, peerImageBytes } from './copy-growth.ts';
import { canCreate, createCopy, deleteCopy, linkCopy, recordCopy } from './copy-lifecycle.ts';
import { HungDiskWatch, hungDiskProblem } from './hung-disk-watch.ts';
import type { LocalCopy } from './local-copy.ts';
import type { Findings, NodeContext } from './node-context.ts';
import { PeerExpectation } from './peer-expectation.ts';
import { PeerLink } from './peer-link.ts';
import { StallWatch } from './stall-watch.ts';
import { StepPacing } from './step-pacing.ts';
import type { Verifications } from './verification.ts';
import { VolumeGate } from './volume-gate.ts';
import { CopyReporter, writeRecord, writeReport } from './volume-writes.ts';

/** The kernel may undo these steps at once, as for a failing disk or a peer that it refuses. So their success is paced too. */
const mayNotLast = ['attach', 'connect', 'connectAsOutdated', 'mount', 'growDevice', 'growVolume', 'verify'];
const never = Number.POSITIVE_INFINITY;
const pollMs = { users: 500, growth: 1000, progress: 10_000, disk: 15_000 };

/** `advance` and `retire` return the milliseconds until they are due again, unless something happens before. */
export class CopyRunner {
  readonly copy: LocalCopy;
  readonly gate: VolumeGate;
  readonly #context: NodeContext;
  readonly #verifications: Verifications;
  readonly #wake: () => void;
  readonly #link: PeerLink;
  readonly #reporter: CopyReporter;
  readonly #expectation = new PeerExpectation();
  readonly #pacing = new StepPacing();
  readonly #stalls = new StallWatch();
  readonly #disk = new HungDiskWatch();
  /** A call on the volume's file system. It waits while the device is suspended, so the loop must never wait for it. */
  #task: string | undefined;
  #failure: { readonly step: string; readonly message: string } | undefined;
  #last: { readonly findings: Findings; readonly isPeerExpected: boolean } | undefined;
  /** The length of the data file as the kernel knows it. */
  #attachedBytes: number | undefined;
  #diskCheckedAt = 0;
  #isLinkStale = false;
  #isDown = false;

  constructor(context: NodeContext, copy: LocalCopy, verifications: Verifications, wake: () => void) {
    this.copy = copy;
    this.gate = new VolumeGate(context, copy);
    this.#context = context;
    this.#verifications = verifications;
    this.#wake = wake;
    this.#link = new PeerLink(context);
    this.#reporter = new CopyReporter(context.client);
  }

  get problem(): string | undefined {
    return this.#failure?.message;
  }

  /** Whether the copy is out of use, and has no device. */
  get isDown(): boolean {
    return this.#isDown;
  }

  /** Takes one step. `volume` has just been read from a server. */
  async advance(volume: PersistentVolume, record: Replication, own: Copy): Promise<number> {
    const { client, nodeName, logger } = this.#context;
    const { copy } = this;
    this.#isDown = false;
    // Before anything that would wait for that disk.
    if (this.#disk.isHung && !reportOf(volume, own).isDiskHung) {
      await writeReport(client, volume, own, { ...reportOf(volume, own), isDiskHung: true, problem: hungDiskProblem });
      return 0;
    }

    const disk = await copy.files.read();
    const isInUse = record.request === undefined || (await this.isInUse());
    const status = await copy.device.status();
    const findings = { volume, record, own, peer: peerOf(record, nodeName), copy, disk, status };
    this.#expectation.observe(findings.peer);
    this.#verifications.observe(findings);
    const isPeerExpected = this.#expectation.isExpected;
    this.#last = { findings, isPeerExpected };

    const doDiffer = doCopiesDiffer(volume, record);
    const observation = {
      decisionsOnDisk: disk?.decisions,
      device: status?.state,
      hasStoppedCleanly: disk?.stoppedAt === sumOfDecisions(record),
      isInUse,
      isPeerExpected: isPeerExpected && !doDiffer && !misplacedCopyOf(volume, record)?.isMoving,
    };
    const step = nextStep(record, nodeName, observation);
    if (step.action === 'write') {
      // A flush does not wait for the secondary, so its disk may hold acknowledged writes only in its cache.
      const takesOver = ['outdatePeer', 'confirmOwnCopy'].includes(step.transition) && status?.state.role !== 'Primary';
      if (takesOver) await copy.files.sync();
      await writeRecord(client, volume, step.record, own, await this.#reportOn(findings));
      logger.info({ transition: step.transition, device: status?.state }, 'changed the record of a replicated volume');
      return 0;
    }

    // Once the device is removed, only the report knows of the failure.
    if (step.action === 'abandon' && hasDiskFailed(findings) && !isDiskFailureReported(findings)) {
      await writeReport(client, volume, own, await this.#reportOn(findings));
      return 0;
    }

    const isWaiting = step.action === 'wait' || (step.action === 'connect' && doDiffer && own.state === 'Unconfirmed');
    const waitMs = isWaiting ? await this.#maintain(findings) : await this.#take(step.action, findings);
    if (waitMs === 0) return 0;
    // Pods need not wait for a connection that cannot be made.
    if (step.action === 'connect' && isServing(findings)) await this.#serve(findings);
    return Math.min(
      waitMs,
      await this.#reporter.report(volume, own, await this.#reportOn(findings)),
      record.request !== undefined && isInUse ? pollMs.users : never,
      status?.syncedPercent === undefined ? never : pollMs.progress,
    );
  }

  /** Removes the device of a copy that the record no longer counts. */
  async takeDown(): Promise<number> {
    this.#last = undefined;
    this.#verifications.forget(this.copy.files.id);
    if (this.#isDown) return never;
    return this.#attempt('abandon', async () => {
      await this.#abandon();
      this.#isDown = true;
    });
  }

  /** Keeps or deletes a former copy. `volume` has just been read from a server. */
  async retire(volume: PersistentVolume, record: Replication, former: FormerCopy): Promise<number> {
    const { client, nodeName } = this.#context;
    const withoutCopy = withoutDeletedCopy(record, nodeName, former.id);
    let waitMs = never;
    if (this.#isDown && withoutCopy !== undefined) {
      waitMs = await this.#attempt('delete', () => deleteCopy(this.#context, volume, former, this.copy.files));
      if (waitMs === 0 && this.#failure === undefined)
        await writeRecord(client, volume, withoutCopy, former, undefined);
      if (waitMs === 0) return 0;
    }
    const disk = await this.copy.files.read();
    const isInconsistent = disk && this.#isDown ? await this.copy.files.isInconsistent() : undefined;
    const report = {
      decisionsOnDisk: disk?.decisions,
      isInconsistent,
      imageBytes: disk?.imageBytes,
      problem: this.problem,
    };
    return Math.min(waitMs, await this.#reporter.report(volume, former, report));
  }

  /** A kubelet that has just started has not admitted the pods that are running. */
  async isInUse(): Promise<boolean> {
    return this.gate.hasUsers() || (await this.copy.processes()).length > 0;
  }

  /** Looks for the changes that nothing announces. It reads no volume from the store, and starts no program. */
  async hasNews(): Promise<boolean> {
    if (this.#last === undefined) return false;
    const { findings, isPeerExpected } = this.#last;
    const { disk, status } = findings;
    const reported = reportOf(findings.volume, findings.own);
    const latest = status && (await this.copy.device.status());
    this.#stalls.observe(latest);
    this.#disk.observe(latest?.requests.onDiskOrPeer ? this.copy.device.diskQueues() : []);
    if (this.#disk.isHung !== (reported.isDiskHung ?? false)) return true;

    if (disk === undefined || performance.now() - this.#diskCheckedAt > pollMs.disk) {
      this.#diskCheckedAt = performance.now();
      if ((await this.copy.files.read())?.decisions !== disk?.decisions) return true;
    }
    if (status === undefined) return false;
    if (JSON.stringify(latest?.state) !== JSON.stringify(status.state)) return true;
    if (this.#stalls.isStalled !== (reported.isStalled ?? false)) return true;
    if (latest?.verifiedPercent !== undefined && latest.outOfSyncBytes > 0 && status.outOfSyncBytes === 0) return true;

    if (this.#expectation.wantsProbe) this.#expectation.onProbe(await this.#link.isPeerListening(findings));
    this.#isLinkStale = status.state.connection !== 'StandAlone' && (await this.#link.isStale(findings));
    return this.#isLinkStale || this.#expectation.isExpected !== isPeerExpected || this.#verifications.isDue(findings);
  }

  async #take(action: DeviceStep, findings: Findings): Promise<number> {
    const { files, device } = this.copy;
    if (action === 'create' && !canCreate(findings)) return never;
    if (action === 'demote') {
      if (!this.gate.closeIfUnused()) return 0;
      if (this.#task !== undefined || (await this.copy.isMounted()))
        return this.#startTask('unmount', () => this.copy.unmount());
    }

    const steps: Record<DeviceStep, () => Promise<void>> = {
      create: () => createCopy(this.#context, findings),
      saveDecisions: () => files.saveDecisions(findings.own.decisions),
      attach: async () => {
        await recordCopy(this.#context, findings);
        // DRBD counts a resync's blocks as written before they are flushed, and goes on after a flush that fails.
        // After either, the disk may lack blocks that no bitmap marks.
        const comparesAllBlocks = hasDiskFailed(findings) || (await files.isInconsistent()) === true;
        await device.attach(files, { comparesAllBlocks });
        this.#attachedBytes = findings.disk?.imageBytes;
      },
      connect: () => this.#link.connect(findings, false),
      connectAsOutdated: () => this.#link.connect(findings, true),
      disconnect: () => device.disconnect(),
      promote: () => device.promote({ force: false }),
      promoteAlone: () => device.promote({ force: true }),
      resumeWrites: () => device.resumeWrites(),
      demote: () => device.demote(),
      abandon: () => this.#abandon(),
    };
    return this.#attempt(action, steps[action]);
  }

  async #abandon(): Promise<void> {
    if ((await this.copy.device.status())?.state.role === 'Primary') await this.gate.cutOff();
    await this.copy.remove();
    this.gate.hasSeenShutDown = false;
  }

  /** What is left to do while the arbiter waits. */
  async #maintain(findings: Findings): Promise<number> {
    const { volume, record, disk, status } = findings;
    const { files, device } = this.copy;
    if (disk === undefined || status === undefined || isDisputed(record)) return never;
    if (isServing(findings)) {
      const waitMs = await this.#serve(findings);
      if (waitMs !== undefined) return waitMs;
    }

    // To the arbiter, this is a connection that has broken.
    const dropsPeer = isServing(findings) && hasPeer(status.state) && misplacedCopyOf(volume, record)?.isMoving;
    if (this.#isLinkStale || dropsPeer) {
      this.#isLinkStale = false;
      return this.#attempt('disconnect', () => device.disconnect());
    }

    const imageBytes = Math.max(disk.imageBytes, peerImageBytes(findings));
    this.#attachedBytes ??= await device.sizeBytes();
    if (this.#attachedBytes < imageBytes)
      return this.#attempt('growDisk', async () => {
        await reserve(files.dataFile, imageBytes, this.#context.signal);
        await device.growDisk(files);
        this.#attachedBytes = imageBytes;
      });

    const waitMs = isServing(findings) ? await this.#maintainPrimary(findings) : undefined;
    if (waitMs === undefined) this.#failure = undefined;
    return waitMs ?? never;
  }

  /** Returns undefined if there is nothing to do. */
  async #maintainPrimary(findings: Findings): Promise<number | undefined> {
    const { nodeName, signal } = this.#context;
    const { volume } = findings;
    if (doCopiesDiffer(volume, findings.record) && !this.#link.isLastConnection)
      return this.#attempt('preventReconnection', () => this.#link.preventReconnection(findings));
    if (await canGrowDevice(findings)) return this.#attempt('growDevice', () => this.copy.device.grow());

    const local = localPathOf(volume);
    if (needsGrowth(volume) && local?.node === nodeName) {
      const waitMs = this.#startTask('growVolume', () => keepSize(this.#context, volume, local, signal));
      return this.#task === undefined ? waitMs : pollMs.growth;
    }
    if (!this.#verifications.isDue(findings)) return undefined;
    return this.#attempt('verify', () => this.#verifications.start(findings));
  }

  /** Mounts the primary, and lets pods in. Returns undefined once that is done. */
  async #serve({ volume }: Findings): Promise<number | undefined> {
    const { copy, gate } = this;
    if (this.#task === 'mount' || this.#task === 'unmount') return never;
    if (!(await copy.isMounted()))
      return this.#startTask('mount', async () => {
        gate.closeIfUnused();
        await linkCopy(this.#context, volume, copy.files);
        await copy.mount();
      });
    // To the arbiter this looks like a restart of the machine. The next mount, here or on the peer, replays the journal.
    if (gate.hasSeenShutDown) return this.#attempt('abandon', () => this.#abandon());
    if (gate.open()) this.#context.workers.wakeAll();
    return undefined;
  }

  async #reportOn(findings: Findings): Promise<CopyReport> {
    const { own, disk, status } = findings;
    const isLost = disk === undefined && own.state !== 'Seed' && own.state !== 'New';
    const problem = this.#disk.isHung ? hungDiskProblem : this.problem;
    return {
      device: status?.state,
      decisionsOnDisk: disk?.decisions,
      isInconsistent: disk && status === undefined ? await this.copy.files.isInconsistent() : undefined,
      isStalled: this.#stalls.isStalled || undefined,
      isDiskHung: this.#disk.isHung || undefined,
      wasCurrent: wasCurrentUntilRestart(findings) || undefined,
      hasDiskFailed: hasDiskFailed(findings) || undefined,
      // The primary grows the device on this figure, so the kernel must know the length too.
      imageBytes: disk && (this.#attachedBytes || disk.imageBytes),
      syncedPercent: status?.syncedPercent && Math.floor(status.syncedPercent),
      verified: this.#verifications.resultOf(findings),
      problem: isLost ? `${this.copy.files.directory} is missing or cannot be read: check its disk` : problem,
    };
  }

  async #attempt(step: string, run: () => Promise<void>): Promise<number> {
    const waitMs = this.#pacing.attempt(step);
    if (waitMs === 0) await this.#run(step, run);
    return waitMs;
  }

  #startTask(step: string, run: () => Promise<void>): number {
    if (this.#task !== undefined) return never;
    const waitMs = this.#pacing.attempt(step);
    if (waitMs > 0) return waitMs;

    this.#task = step;
    void this.#run(step, run).then(() => {
      this.#task = undefined;
      this.#wake();
    });
    return never;
  }

  /** Never rejects. A failure goes to the log, and into the copy's report. */
  async #run(step: string, run: () => Promise<void>): Promise<void> {
    const { logger, signal } = this.#context;
    const startedAt = performance.now();
    try {
      await run();
      if (!mayNotLast.includes(step)) this.#pacing.forget(step);
      // A failed attach is followed by the removal of its device, which mends nothing.
      if (this.#failure?.step !== 'attach' || step !== 'abandon') this.#failure = undefined;
      logger.info({ step, ms: Math.round(performance.now() - startedAt) }, 'took a step for a replicated volume');
    } catch (err) {
      this.#failure = { step, message: errorMessage(err) };
      if (!signal.aborted) logger.warn({ err, step }, 'a step for a replicated volume has failed');
    }
  }
}
