import { valueDifferences } from './differences.ts';
import type { Part } from './pair.ts';
import { writeRecording } from './recordings.ts';
import { aggregation } from './surveys/aggregation.ts';
import { auditing } from './surveys/auditing.ts';
import { certificates } from './surveys/certificates.ts';
import { delegation } from './surveys/delegation.ts';
import { fairness } from './surveys/fairness.ts';
import { metrics } from './surveys/metrics.ts';
import { publication } from './surveys/publication.ts';
import { storage } from './surveys/storage.ts';
import { observe, type Survey } from './surveys/survey.ts';
import { tokens } from './surveys/tokens.ts';

export const surveys: Readonly<Record<string, Survey>> = {
  aggregation,
  auditing,
  certificates,
  delegation,
  fairness,
  metrics,
  publication,
  storage,
  tokens,
};

/** Takes each survey of both servers, and records what the original shows. */
export const compareSurveys: Part = async ({ withPair, only, directory }) => {
  for (const [name, survey] of Object.entries(surveys).filter(([one]) => only.test(one))) {
    const prepared = await survey(directory);
    await withPair(prepared, async ({ balsa, original, report }) => {
      const ours = new Map(await observe(prepared, balsa));
      const theirs = await observe(prepared, original, true).catch((cause: unknown) => {
        throw new Error(`kube-apiserver, in ${name}`, { cause });
      });
      for (const [title, seen] of theirs) report.add(`${name}: ${title}`, valueDifferences(ours.get(title), seen));
      writeRecording(name, theirs);
    }).finally(() => prepared.stop?.());
  }
};
