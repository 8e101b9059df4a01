// Decides which recorded facts this release must keep.
import { readRecording } from './recording.ts';

interface Exemption {
  /** A part of the command. */
  readonly command: string;
  readonly fact: RegExp;
  readonly reason: string;
}

/** Facts that are no promise. A new row needs a gain for users and its upgrade step, or a fact that varies between runs. */
const exemptions: readonly Exemption[] = [
  {
    command: 'compact -o',
    fact: /^(exit 0|\.revision )/,
    reason: 'it discards the history for good, so a script needs --yes',
  },
  { command: 'trace', fact: /^\.notes\[\]/, reason: 'the notes depend on timing' },
  { command: 'status -o json', fact: /^\.problems\[\]/, reason: 'they are warnings about the programs of the host' },
  {
    command: 'status -o json',
    fact: /\.componentReport\.components\[\]\.(kind|cause) /,
    reason: "only some warnings have them, and 0.6.0's was about its Node.js",
  },
  { command: 'migrate check', fact: /^\.moves\.(?!deployments)/, reason: "the keys depend on the cluster's objects" },
];

export const recording = readRecording();

/** Returns the facts that the last release has promised for a line of the script. */
export const promisedFacts = (command: string): string[] =>
  (recording.results[command] ?? []).filter(
    (fact) => !exemptions.some((row) => command.includes(row.command) && row.fact.test(fact)),
  );
