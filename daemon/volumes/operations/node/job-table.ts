import { backUp } from '../../backups/node/back-up.ts';
import { findMissedPaths } from '../../backups/node/contents.ts';
import { withGatewayRelay } from '../../backups/node/gateway-relay.ts';
import { restore } from '../../backups/node/restore.ts';
import { restoreFromTrash } from '../../trash/node/restore.ts';
import type { JobName } from '../rules/step-table.ts';
import { surveySource, surveyTarget } from './copy/checks.ts';
import { receive, send } from './copy/copy-jobs.ts';
import { copyLocally } from './copy/local-pass.ts';
import type { Job } from './job.ts';
import { onPrimary } from './on-primary.ts';
import { adoptCopy, confirmLoss, discardCopy, identifyVolume } from './second-copies.ts';
import { checkSource, fenceSource, removeSource } from './source.ts';
import { fillWithNothing, finish, install, undo } from './staging.ts';

/** The code of each job. The table of steps says when a job may run, and on which node. */
export const jobs: Readonly<Record<JobName, Job>> = {
  'survey-source': onPrimary('source', surveySource),
  'survey-target': surveyTarget,
  send: onPrimary('source', send),
  receive,
  'find-missed-paths': onPrimary('source', findMissedPaths),
  'copy-locally': onPrimary('source', copyLocally),
  'back-up': onPrimary('source', withGatewayRelay(backUp)),
  restore: withGatewayRelay(restore),
  'restore-from-trash': restoreFromTrash,
  'fill-with-nothing': fillWithNothing,
  fence: fenceSource,
  install,
  finish: onPrimary('target', finish),
  'remove-source': removeSource,
  'check-source': checkSource,
  undo,
  'confirm-loss': confirmLoss,
  'adopt-copy': adoptCopy,
  identify: identifyVolume,
  'discard-copy': discardCopy,
};
