/** The steps of one order: RFC 8555, 7.4. */
import type { Authorization, Order } from 'acme-client';
import { AcmeError, type AcmeProblem, describeProblem, describeValidation, problemType } from './acme-error.ts';
import type { AcmeSession } from './acme-session.ts';

/** Has the nodes answer these key authorizations. Returns the nodes that do not. */
export type Publish = (answers: readonly string[]) => Promise<readonly string[]>;

const maxCommonNameLength = 64;

const isPending = ({ status }: { readonly status: string }): boolean => status === 'pending';

/** Returns undefined if the order has failed, or the server does not know it. */
export async function resumeOrder({ client }: AcmeSession, url: string): Promise<Order | undefined> {
  try {
    const order = await client.getOrder({ url } as Order);
    return order.status === 'invalid' ? undefined : order;
  } catch (error) {
    if (error instanceof AcmeError && !error.details.isOutage && !error.details.retryAfterMs) return undefined;
    throw error;
  }
}

/** One at a time: the library would send a hundred requests at once. */
async function readAuthorizations({ client }: AcmeSession, urls: readonly string[]): Promise<Authorization[]> {
  const all: Authorization[] = [];
  for (const url of urls) all.push(...(await client.getAuthorizations({ authorizations: [url] } as Order)));
  return all;
}

function httpChallenge({ challenges, identifier: { value: host } }: Authorization): Authorization['challenges'][0] {
  const challenge = challenges.find(({ type }) => type === 'http-01');
  if (challenge !== undefined) return challenge;
  throw new AcmeError(`the ACME server offers no HTTP-01 challenge for ${host}`, { hosts: [host] });
}

/** Let's Encrypt shows a challenge as pending while it validates it, and refuses a second request for that. */
function unlessBeingValidated(error: unknown): void {
  if (!(error instanceof AcmeError && problemType(error.details.problem) === 'conflict')) throw error;
}

async function authorize(session: AcmeSession, order: Order, publish: Publish): Promise<void> {
  const { client } = session;
  const pending = (await readAuthorizations(session, order.authorizations)).filter(isPending);
  if (pending.length === 0) return;
  const challenges = pending.map(httpChallenge);
  const late = await publish(await Promise.all(challenges.map((one) => client.getChallengeKeyAuthorization(one))));
  for (const challenge of challenges.filter(isPending))
    await client.completeChallenge(challenge).catch(unlessBeingValidated);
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
  throw new AcmeError(`the CA cannot validate ${hosts[0]}${others}: ${why}${ofNodes}`, { hosts });
}

/** Takes an order from any state to its end. Returns the certificate chain for `key`. */
export async function completeOrder(
  session: AcmeSession,
  start: Order,
  key: string,
  publish: Publish,
): Promise<string> {
  const { client } = session;
  const after = (state: Order['status']): Promise<Order> =>
    session.poll(
      () => client.getOrder(start),
      ({ status }) => status !== state,
    );
  let order = start;
  if (order.status === 'pending') {
    await authorize(session, order, publish);
    order = await after('pending');
  }
  if (order.status === 'ready') {
    const altNames = order.identifiers.map(({ value }) => value).sort();
    const commonName = altNames.find(({ length }) => length <= maxCommonNameLength);
    const [, csr] = await session.crypto.createCsr({ altNames, ...(commonName && { commonName }) }, key);
    order = await client.finalizeOrder(order, csr);
  }
  if (order.status === 'processing') order = await after('processing');
  const problem: AcmeProblem | undefined = order.error;
  if (order.status !== 'valid')
    throw new AcmeError(`the order is ${order.status}: ${describeProblem(problem)}`, { problem });
  return client.getCertificate(order);
}
