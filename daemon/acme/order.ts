/** The steps of one order: RFC 8555, 7.4. */
import { AcmeError, describeProblem, describeValidation, problemType } from './acme-error.ts';
import type { AcmeSession, Authorization, Challenge, Order } from './acme-session.ts';

/** Has the nodes answer these key authorizations. Returns the nodes that do not. */
export type Publish = (answers: readonly string[]) => Promise<readonly string[]>;

const isPending = ({ status }: { readonly status: string }): boolean => status === 'pending';

/** Returns undefined if the order has failed, or the server does not know it. */
export async function resumeOrder(session: AcmeSession, url: string): Promise<Order | undefined> {
  try {
    const order = await session.getOrder(url);
    return order.status === 'invalid' ? undefined : order;
  } catch (error) {
    if (error instanceof AcmeError && !error.details.isOutage && !error.details.retryAfterMs) return undefined;
    throw error;
  }
}

async function readAuthorizations(session: AcmeSession, urls: readonly string[]): Promise<Authorization[]> {
  const all: Authorization[] = [];
  for (const url of urls) all.push(await session.getAuthorization(url));
  return all;
}

function httpChallenge({ challenges, identifier: { value: host } }: Authorization): Challenge {
  const challenge = challenges.find(({ type }) => type === 'http-01');
  if (challenge !== undefined) return challenge;
  throw new AcmeError(`the ACME server offers no HTTP-01 challenge for ${host}`, { hosts: [host] });
}

/** Let's Encrypt shows a challenge as pending while it validates it, and refuses a second request for that. */
function unlessBeingValidated(error: unknown): void {
  if (!(error instanceof AcmeError && problemType(error.details.problem) === 'conflict')) throw error;
}

async function authorize(session: AcmeSession, order: Order, publish: Publish): Promise<void> {
  const pending = (await readAuthorizations(session, order.authorizations)).filter(isPending);
  if (pending.length === 0) return;
  const challenges = pending.map(httpChallenge);
  const late = await publish(await Promise.all(challenges.map((one) => session.keyAuthorization(one))));
  for (const challenge of challenges.filter(isPending))
    await session.completeChallenge(challenge).catch(unlessBeingValidated);
  const urls = pending.map(({ url }) => url);
  const results = await session.poll(
    () => readAuthorizations(session, urls),
    (all) => !all.some(isPending),
  );
  const failed = results.filter(({ status }) => status !== 'valid');
  if (failed[0] === undefined) return;
  const hosts = failed.map(({ identifier }) => identifier.value);
  const others = hosts.length > 1 ? ` and ${hosts.length - 1} more` : '';
  const why = describeValidation(failed[0].challenges.find(({ error }) => error)?.error);
  const ofNodes = late.length > 0 ? `; node ${late[0]} does not answer challenges` : '';
  throw new AcmeError(`the CA cannot validate ${hosts[0]}${others}: ${why}${ofNodes}`, {
    hosts,
    cause: 'NotValidated',
  });
}

/** Takes an order from any state to its end. Returns the certificate chain for `key`. */
export async function completeOrder(
  session: AcmeSession,
  start: Order,
  key: string,
  publish: Publish,
): Promise<string> {
  const after = (state: Order['status']): Promise<Order> =>
    session.poll(
      () => session.getOrder(start.url),
      ({ status }) => status !== state,
    );
  let order = start;
  if (order.status === 'pending') {
    await authorize(session, order, publish);
    order = await after('pending');
  }
  if (order.status === 'ready') order = await session.finalizeOrder(order, key);
  if (order.status === 'processing') order = await after('processing');
  const problem = order.error;
  if (order.status !== 'valid')
    throw new AcmeError(`the order is ${order.status}: ${describeProblem(problem)}`, { problem });
  return session.getCertificate(order);
}
