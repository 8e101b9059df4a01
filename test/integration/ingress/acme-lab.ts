/** The ACME controller on a manual clock, with the lab's HAProxy, and pebble behind a front that counts and fakes responses. */
import { X509Certificate } from 'node:crypto';
import https from 'node:https';
import { HeldFacts } from '../../../ctl/why/held-facts.ts';
import { unhealthyObjects } from '../../../ctl/why/index.ts';
import { checkObject } from '../../../ctl/why/kinds.ts';
import { walkFrom } from '../../../ctl/why/walk.ts';
import { AcmeController, type AcmeOptions } from '../../../daemon/acme/acme-controller.ts';
import { splitKey } from '../../../daemon/apimachinery/object-key.ts';
import { events, ingresses, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { ManualClock } from '../../../daemon/lib/testing/manual-clock.ts';
import { serviceAccount } from '../../../daemon/node/identities.ts';
import { ask, type Handler, ruleOf, startLab } from './lab.ts';
import { startPebble } from './pebble.ts';

/** Not the node's, to which no request goes through a proxy. */
export const pebbleAddress = '10.9.0.3';
export const asks = { 'kubernetes.io/tls-acme': 'true' };
export const named = (key: string) => ({ namespace: 'default', ...splitKey(key) });
export const soon = eventuallyWithin(60_000, 50);

export async function startAcmeLab(t) {
  const lab = await startLab(t);
  const { admin } = lab;
  const pebble = await startPebble(t, { directory: lab.directory, address: pebbleAddress });
  const front = https.createServer(pebble.pair, (request, response) => {
    const { method, url: path = '', headers } = request;
    acme.requests++;
    const fake = acme.fakes.get(path.split('/')[1]);
    if (fake) return void fake(request.resume(), response);
    const target = { host: pebbleAddress, port: 14_000, ca: pebble.ca, method, path, headers };
    const forwarded = https.request(target, (answer) => {
      if (path === '/order-plz' && answer.statusCode === 201) acme.orders++;
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    request.pipe(forwarded.on('error', () => response.destroy()));
  });
  front.listen(14_001, pebbleAddress);
  let controller: AcmeController | undefined;
  t.teardown(async () => {
    await controller?.stop();
    front.close().closeAllConnections();
  });
  await lab.service('web');
  await lab.start();

  const acme = {
    lab,
    pebble,
    clock: new ManualClock(Date.now()),
    requests: 0,
    orders: 0,
    /** By the first segment of pebble's path. */
    fakes: new Map<string, Handler>(),

    stop: () => controller?.stop(),
    problem: () => controller?.problem(),

    /** As a change of leader. Events from now on are the new leader's. */
    async lead(options: Partial<AcmeOptions> = {}): Promise<void> {
      await controller?.stop();
      await admin.deleteCollection(events, { namespace: 'default' });
      controller = new AcmeController({
        client: lab.api.clientFor(serviceAccount('balsa-acme')),
        email: 'admin@shop.example',
        server: `https://${pebbleAddress}:14001/dir`,
        ca: pebble.ca,
        batchMs: 0,
        clock: acme.clock,
        logger: createLogger('acme', process.env['BALSA_LOG_LEVEL'] ?? 'error'),
        ...options,
      });
    },

    /** Creates or replaces one. */
    ingress(key: string, hosts: string[], { annotations = {}, secretName = named(key).name } = {}) {
      const rules = hosts.map((host) => ruleOf(host, 'web'));
      const ingress = {
        apiVersion: 'networking.k8s.io/v1',
        kind: 'Ingress',
        metadata: { ...named(key), annotations: { ...asks, ...annotations } },
        spec: { ingressClassName: 'balsa', tls: [{ hosts, secretName }], rules },
      };
      return admin.patch(ingresses, named(key), ingress, { type: 'apply', fieldManager: 'test' });
    },

    /** Waits for an event whose reason and message match. */
    event: (name: string, wanted: RegExp) =>
      soon(`the event ${wanted}`, async () => {
        const { items } = await admin.list(events, { fieldSelector: `involvedObject.name=${name}` });
        const lines = items.map(({ reason, message }) => `${reason} ${message}`);
        return lines.find((line) => wanted.test(line)) ?? Promise.reject(new Error(lines.join('\n')));
      }),

    /** Waits until the Secret has another certificate than `old`. */
    certificate: (key: string, old?: X509Certificate) =>
      soon(`a certificate in ${key}`, async () => {
        const certificate = new X509Certificate(atob((await admin.get(secrets, named(key))).data['tls.crt']));
        return certificate.serialNumber !== old?.serialNumber && certificate;
      }),

    /** Waits until a client that trusts only pebble's root gets an answer. */
    verified: (host: string) =>
      soon(`HTTPS for ${host}`, () => ask(host, { tls: true, ca: pebble.root, rejectUnauthorized: true })),

    /** The causes that `why` finds in the objects of a resource. */
    async why(resource = ingresses, now = Date.now() + 60_000) {
      const held = {};
      for (const one of [resource, events, secrets]) {
        const { apiVersion, items } = await admin.list(one);
        held[one.resource] = items.map((item) => ({ apiVersion, kind: one.kind, ...item }));
      }
      // A survey makes no dry run and so shows no command that writes. The walk has those commands.
      const facts = new HeldFacts(held, now);
      const walked = held[resource.resource].flatMap((object) => walkFrom(object, checkObject, facts));
      const commandOf = (cause) =>
        cause.command ?? walked.find(({ summary }) => summary === cause.summary)?.command?.line;
      return unhealthyObjects(held, now).flatMap(({ causes }) =>
        causes.map((cause) => ({ ...cause, command: commandOf(cause) })),
      );
    },
  };
  return acme;
}
