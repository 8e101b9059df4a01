import { backUp } from './backup/back-up.ts';
import { restore } from './backup/restore.ts';
import { surveySource, surveyTarget } from './copy/checks.ts';
import { receive, send } from './copy/copy-jobs.ts';
import type { Job } from './job.ts';
import { adoptCopy, confirmLoss, discardCopy, identifyVolume } from './second-copies.ts';
import { checkSource, fenceSource, removeSource } from './source.ts';
import { fillWithNothing, finish, install, undo } from './staging.ts';

/** What the leader can have a node do to a volume, by the name in the request. */
export const jobs: Readonly<Record<string, Job>> = {
  'survey-source': { steps: ['Fill', 'Sync'], on: 'source', run: surveySource },
  'survey-target': { steps: ['Fill'], on: 'target', run: surveyTarget },
  send: { steps: ['Fill', 'Sync'], on: 'source', run: send },
  receive: { steps: ['Fill', 'Sync'], on: 'target', run: receive },
  // A backup's target is its source. As the target's job, `undo` ends it.
  'back-up': { steps: ['BackUp'], on: 'target', run: backUp },
  restore: { steps: ['Fill'], on: 'target', run: restore },
  'fill-with-nothing': { steps: ['Fill'], on: 'target', run: fillWithNothing },
  fence: { steps: ['Stop'], on: 'source', run: fenceSource },
  install: { steps: ['Install'], on: 'target', run: install },
  finish: { steps: ['CleanUp'], on: 'target', run: finish },
  'remove-source': { steps: ['CleanUp'], on: 'source', run: removeSource },
  'check-source': { steps: ['Undo'], on: 'source', run: checkSource },
  undo: { steps: ['Undo'], on: 'target', run: undo },
  'confirm-loss': { steps: ['Stop'], on: 'source', run: confirmLoss },
  'adopt-copy': { steps: ['Install'], on: 'target', run: adoptCopy },
  identify: { steps: ['Discard'], on: 'target', run: identifyVolume },
  'discard-copy': { steps: ['Discard'], on: 'source', run: discardCopy },
};
