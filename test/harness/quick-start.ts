// The runner prepares these flags (scripts/test/quick-start.ts). They name snapshots, which only one version of Node.js can read.
const prepared = JSON.parse(process.env['BALSA_TEST_QUICK_START'] ?? '{}');
const { flags = [], balsadFlags = [] } = prepared.version === process.version ? prepared : {};

/** Flags with which this Node.js starts a program, such as balsactl, cheaply. */
export const quickStart: readonly string[] = flags;

/** The same for balsad, in addition to its own flags. */
export const balsadQuickStart: readonly string[] = balsadFlags;

/** For a test of memory use, since the flags enlarge the heap, and for a container, which lacks the snapshots. */
export const withoutQuickStart = (command: readonly string[]): string[] =>
  command.filter((word) => !quickStart.includes(word) && !balsadQuickStart.includes(word));
