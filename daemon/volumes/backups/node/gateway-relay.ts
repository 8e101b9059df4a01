import type { JobContext } from '../../operations/node/job.ts';
import type { RepositoryInput } from '../restic/job-messages.ts';

/**
 * Wraps a job whose repository may be behind the servers' backup gateway. If it is, the wrapper opens a local relay for
 * the duration of the job, which forwards restic's connections to a server that is ready.
 */
export const withGatewayRelay =
  <Context extends Pick<JobContext, 'input' | 'openApiRelay'>>(job: (context: Context) => Promise<unknown>) =>
  async (context: Context): Promise<unknown> => {
    const input = context.input as RepositoryInput;
    if (!input.isBehindGateway || context.openApiRelay === undefined) return job(context);
    const relay = await context.openApiRelay();
    const location = input.repository.location.replace(/:\d+\//, `:${relay.port}/`);
    const repository = { ...input.repository, location };
    return job({ ...context, input: { ...input, repository } }).finally(() => relay.stop());
  };
