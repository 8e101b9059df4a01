// An admission webhook that sees every step of an operation begin and end. Holding the write that ends a step keeps the step open.
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { serverPair } from '../../harness/server-pair.ts';
import { type Transition, transitionOf } from './steps.ts';

export interface Hold {
  /** Resolves when the first matching write waits. */
  readonly arrived: Promise<void>;
  readonly hasArrived: boolean;
  release(): void;
}

export class Gate {
  /** The shortest time that each step has taken. */
  readonly durationsMs = new Map<string, number>();
  readonly #beganAt = new Map<string, number>();
  readonly #listeners = new Set<(transition: Transition) => Promise<void> | void>();
  #server: Server | undefined;

  /** Returns the object that registers the webhook. */
  async listen(address: string): Promise<object> {
    const { ca, ...leaf } = await serverPair(address, 30);
    this.#server = createServer(leaf, async (message, response) => {
      // The server may be killed while it asks.
      const { apiVersion, kind, request } = await json(message).catch(() => ({}));
      if (request !== undefined) await this.#review(transitionOf(request.oldObject, request.object));
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify({ apiVersion, kind, response: { uid: request?.uid, allowed: true } }));
    });
    await once(this.#server.listen(0, address), 'listening');
    const url = `https://${address}:${(this.#server.address() as AddressInfo).port}/`;
    const resources = ['persistentvolumes', 'persistentvolumeclaims'].flatMap((name) => [name, `${name}/status`]);
    const webhook = {
      name: 'gate.example.com',
      clientConfig: { url, caBundle: btoa(ca) },
      rules: [{ operations: ['CREATE', 'UPDATE'], apiGroups: [''], apiVersions: ['v1'], resources }],
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      timeoutSeconds: 30,
    };
    const apiVersion = 'admissionregistration.k8s.io/v1';
    return { apiVersion, kind: 'ValidatingWebhookConfiguration', metadata: { name: 'gate' }, webhooks: [webhook] };
  }

  close(): void {
    this.#server?.close().closeAllConnections();
  }

  async #review(transition: Transition): Promise<void> {
    const { from, to } = transition;
    if (from === to) return;
    if (from !== undefined && this.#beganAt.has(from) && !to?.endsWith('/Undo')) {
      const tookMs = performance.now() - this.#beganAt.get(from);
      this.durationsMs.set(from, Math.min(tookMs, this.durationsMs.get(from) ?? tookMs));
    }
    await Promise.all([...this.#listeners].map((listener) => listener(transition)));
    if (to !== undefined) this.#beganAt.set(to, performance.now());
  }

  /** Calls `listener` before each write that changes a step. Returns the function that ends that. */
  observe(listener: (transition: Transition) => Promise<void> | void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Makes the matching writes wait. */
  hold(matches: (transition: Transition) => boolean): Hold {
    let hasArrived = false;
    const { promise: arrived, resolve: arrive } = Promise.withResolvers<void>();
    const { promise: opened, resolve: open } = Promise.withResolvers<void>();
    const stop = this.observe((transition) => {
      if (!matches(transition)) return;
      hasArrived = true;
      arrive();
      return opened;
    });
    return {
      arrived,
      get hasArrived() {
        return hasArrived;
      },
      release() {
        stop();
        open();
      },
    };
  }
}
