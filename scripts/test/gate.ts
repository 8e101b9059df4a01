// What a release must pass beside CI. The rotation's oldest jobs fill the rest of the gate's time.
import { type Job, jobOfFile, jobOfRig } from './jobs.ts';

/** The gate may take 90 minutes. Its plan is shorter, because a job's time varies. */
export const gateLimit = { seconds: 80 * 60, stopAtSeconds: 88 * 60 };

export const gateJobs = (seed: number): Job[] => [
  // The layout with three servers takes longer, so it is left to the rotation.
  jobOfRig(['year', `--layout=${seed % 2 === 0 ? 'one-machine' : 'server-and-agents'}`]),
  jobOfFile('test/stacks/upgrade.test.ts'),
  jobOfRig(['e2e', 'conformance-parallel']),
  // The rotation's jobs of these rigs are too long for every release, so the gate has short forms.
  jobOfRig(['raft', '--minutes=1']),
  jobOfRig(['control-plane', '--minutes=1']),
  jobOfRig(['chaos', '--minutes=2']),
];
