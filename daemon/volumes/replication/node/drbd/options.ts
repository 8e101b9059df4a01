// DRBD's settings, as drbdsetup takes them.
import { argv } from '../../../../lib/argv.ts';

/** No handler fences the peer, so a primary that loses it stays suspended until balsad resumes it. */
const fencing = argv`--fencing=resource-and-stonith --on-io-error=detach`;

/**
 * A resync starts slowly, speeds up to what the link and the disks give, and falls back to the minimum while the volume
 * is busy. The volume's writes queue behind it, so it keeps only 0.3 s of data in flight. A fixed amount would hold
 * them up for many seconds on a slow link.
 */
const resyncRate = argv`--c-plan-ahead=10 --c-fill-target=0 --c-delay-target=3 --resync-rate=1M --c-min-rate=10M --c-max-rate=1G`;

export const diskOptions = argv`${fencing} ${resyncRate}`;

/** A silent peer is dropped after 1 + 3 s. Intervals are in seconds, and timeouts in tenths. */
const deadPeer = argv`--ping-int=1 --ping-timeout=30`;

/** A peer that answers pings, but completes no write, is dropped after 2 × 3.5 s. */
const hungPeer = argv`--timeout=35 --ko-count=2`;

const reconnection = argv`--connect-int=2 --socket-check-timeout=2`;

/** With `csums-alg`, a resync sends only blocks that differ, and so none of a new volume's empty space. */
const digests = argv`--cram-hmac-alg=sha256 --csums-alg=sha256 --verify-alg=sha256`;

export const netOptions = argv`--protocol=C ${deadPeer} ${hungPeer} ${reconnection} ${digests}`;
