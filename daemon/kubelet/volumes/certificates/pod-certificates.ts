// The keys and certificates of pods' `podCertificate` projections.
//
// A private key is made here and goes only into the pod's volume, which is in memory. Each certificate has a new key.
// There are no timers: the kubelet refreshes a pod's volumes every minute or two, and the refresh that finds a certificate due
// starts its renewal. The API makes a signer leave ten minutes for that. The old certificate serves until the new one is issued.
import { randomBytes, X509Certificate } from 'node:crypto';
import { certificatePems } from '../../../apimachinery/pem.ts';
import type { PodCertificateRequest } from '../../../apimachinery/types/certificates-v1.ts';
import type { Pod, PodCertificateProjection } from '../../../apimachinery/types/core-v1.ts';
import { nodes, serviceaccounts } from '../../../apimachinery/types/resources.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import { unlessAborted, within } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { uidOf } from '../../container/labels.ts';
import type { PodCredential, VolumeRequest } from '../plugin.ts';
import { createPodKey } from './pod-key.ts';
import { SignerAnswers, type SignerAnswersOptions } from './signer-answers.ts';

/** The node makes the requests, so without a limit one pod could have it write thousands of objects. */
const mostPerPod = 32;
/** A starting pod waits this long for its signer before it reports that its volume cannot be mounted. */
const firstAnswerMs = 5000;
/** No certificate is due sooner after its issue, unless this node's clock is ahead. */
const leastAgeMs = 5 * 60_000;
const overdueMs = 10 * 60_000;
const retry = { initialMs: 1000, maxMs: 120_000 };

export interface PodCertificatesOptions extends SignerAnswersOptions {
  /** Called when a certificate of this pod has been issued. */
  readonly onChange: (uid: string) => void;
}

type Use = Pick<VolumeRequest, 'pod' | 'volume' | 'isRunning' | 'warn' | 'signal'>;

interface Issued extends PodCredential {
  /** In milliseconds since 1970. */
  readonly refreshAt: number;
  readonly notAfter: number;
  /** `refreshAt` in elapsed time, for a node whose clock is behind. */
  readonly refreshAtElapsed: number;
}

/** The state of one projection. */
interface Slot {
  issued?: Issued;
  /** Never rejects. */
  asking?: Promise<void> | undefined;
  /** Why the last request brought no certificate. */
  problem?: string | undefined;
  failures: number;
  /** No request is made before this elapsed time. */
  nextAt: number;
}

/** The signer has answered with the condition `Denied` or `Failed`. */
class SignerRefusal extends Error {
  override readonly name = 'SignerRefusal';
  readonly type: string;

  constructor(type: string, message: string) {
    super(message);
    this.type = type;
  }
}

export class PodCertificates {
  readonly #options: PodCertificatesOptions;
  readonly #answers: SignerAnswers;
  /** By the pod's uid. */
  readonly #pods = new Map<string, { readonly slots: Map<string, Slot>; readonly ending: AbortController }>();
  #isStopped = false;

  constructor(options: PodCertificatesOptions) {
    this.#options = options;
    this.#answers = new SignerAnswers(options);
  }

  /** Returns the latest credential of the volume's source at `index`, even an expired one. Rejects while there is none. */
  async read(use: Use, index: number, projection: PodCertificateProjection): Promise<PodCredential> {
    if (this.#isStopped) throw new Error('the kubelet is stopping');
    const { clock } = this.#options;
    const { slots, ending } = this.#pods.getOrInsertComputed(uidOf(use.pod), () => ({
      slots: new Map(),
      ending: new AbortController(),
    }));
    const key = `${use.volume.name} ${index}`;
    if (!slots.has(key) && slots.size >= mostPerPod) {
      throw new Error(`a pod can have at most ${mostPerPod} podCertificate sources`);
    }
    const slot = slots.getOrInsertComputed(key, () => ({ failures: 0, nextAt: Number.NEGATIVE_INFINITY }));

    if (slot.asking === undefined && this.#isDue(slot)) {
      slot.asking = this.#renew(slot, use, projection, ending.signal);
      if (!use.isRunning && slot.issued === undefined) {
        await within(firstAnswerMs, unlessAborted(slot.asking, use.signal ?? ending.signal), { clock });
      }
    }

    const { issued, problem } = slot;
    if (issued === undefined) {
      throw new Error(
        problem ?? `credential bundle is not issued yet: waiting for the signer ${projection.signerName}`,
      );
    }
    if (clock.now() > issued.notAfter) use.warn('CertificateExpired', 'PodCertificate expired');
    else if (clock.now() > issued.refreshAt + overdueMs) {
      use.warn('CertificateOverdueForRefresh', 'PodCertificate refresh overdue');
    }
    return issued;
  }

  /** The pod has ended. */
  forget(uid: string): void {
    this.#pods.get(uid)?.ending.abort();
    this.#pods.delete(uid);
  }

  stop(): void {
    this.#isStopped = true;
    for (const uid of this.#pods.keys()) this.forget(uid);
  }

  #isDue({ issued, nextAt }: Slot): boolean {
    const { clock } = this.#options;
    if (clock.elapsed() < nextAt) return false;
    return issued === undefined || clock.now() >= issued.refreshAt || clock.elapsed() >= issued.refreshAtElapsed;
  }

  async #renew(slot: Slot, use: Use, projection: PodCertificateProjection, signal: AbortSignal): Promise<void> {
    const { clock, onChange } = this.#options;
    try {
      slot.issued = await this.#obtain(use.pod, projection, signal);
      Object.assign(slot, { problem: undefined, failures: 0, nextAt: clock.elapsed() + leastAgeMs });
      onChange(uidOf(use.pod));
    } catch (error) {
      if (signal.aborted) return;
      const reason = error instanceof SignerRefusal ? error.type : 'FailedPodCertificate';
      slot.problem = errorMessage(error);
      // A denial is the signer's decision. A failure may pass, and the pod's certificate must not expire over it.
      slot.nextAt =
        clock.elapsed() + (reason === 'Denied' ? Number.POSITIVE_INFINITY : backoffMs(slot.failures++, retry));
      use.warn(reason, slot.problem);
    } finally {
      slot.asking = undefined;
    }
  }

  async #obtain(pod: Pod, projection: PodCertificateProjection, signal: AbortSignal): Promise<Issued> {
    const { client, nodeName, clock } = this.#options;
    const { namespace = '', name: podName = '', uid: podUID = '' } = pod.metadata;
    const { serviceAccountName = 'default' } = pod.spec;
    const { signerName, keyType, maxExpirationSeconds, userAnnotations } = projection;
    const [account, node] = await Promise.all([
      client.get(serviceaccounts, { namespace, name: serviceAccountName }),
      client.get(nodes, { name: nodeName }),
    ]);
    const { privateKey, stubRequest } = await createPodKey(keyType, namespace, signal);

    const name = `req-${randomBytes(8).toString('hex')}`;
    const request: PodCertificateRequest = {
      apiVersion: 'certificates.k8s.io/v1',
      kind: 'PodCertificateRequest',
      metadata: { namespace, name, ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: podName, uid: podUID }] },
      spec: {
        signerName,
        podName,
        podUID,
        serviceAccountName,
        serviceAccountUID: account.metadata?.uid ?? '',
        nodeName,
        nodeUID: node.metadata.uid ?? '',
        stubPKCS10Request: stubRequest,
        ...(maxExpirationSeconds !== undefined && { maxExpirationSeconds }),
        ...(userAnnotations !== undefined && { unverifiedUserAnnotations: userAnnotations }),
      },
    };
    const { status = {} } = (await this.#answers.ask(request, signal)) ?? {};

    const subject = `PodCertificateRequest ${namespace}/${name}`;
    const [answer] = status.conditions ?? [];
    if (answer === undefined) throw new Error(`${subject} got no answer from the signer ${signerName}`);
    if (answer.type !== 'Issued') {
      const why = `reason=${JSON.stringify(answer.reason)}, message=${JSON.stringify(answer.message ?? '')}`;
      throw new SignerRefusal(answer.type, `${subject} ${answer.type === 'Denied' ? 'was denied' : 'failed'}, ${why}`);
    }

    // Whoever may write the namespace's requests could have replaced this one with a request for another key.
    const chain = certificatePems(status.certificateChain ?? '').join('');
    if (!new X509Certificate(chain).checkPrivateKey(privateKey))
      throw new Error(`${subject} was issued for another key`);

    const refreshAt = Date.parse(status.beginRefreshAt ?? '');
    return {
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
      chain,
      refreshAt,
      notAfter: Date.parse(status.notAfter ?? ''),
      refreshAtElapsed: clock.elapsed() + refreshAt - Date.parse(status.notBefore ?? ''),
    };
  }
}
