import { X509Certificate } from 'node:crypto';
import {
  asksForCertificates,
  type CertificateReason,
  certificateEvents,
  certManagerAnnotationOf,
  retryAnnotation,
  serverAnnotation,
} from '../../../daemon/apimachinery/balsa/acme.ts';
import { hasCause } from '../../../daemon/apimachinery/balsa/event-cause.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Event, Secret } from '../../../daemon/apimachinery/types/core-v1.ts';
import { secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { readTlsSecret } from '../../../daemon/haproxy/certificates.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { annotateCommand } from '../remedies.ts';
import { lastEdited } from '../words.ts';
import { hasCertificate } from './cert-manager.ts';

/** An event that does not name its Secret may be about this one. By version, since an order and its end may fall into the same second. */
const newestEvent = (owner: KubernetesObject, name: string, facts: Facts): Event | undefined =>
  facts
    .events(owner)
    .filter(
      ({ reason = '', related }) =>
        Object.hasOwn(certificateEvents, reason) && (!related || (related.name ?? '') === name),
    )
    .sort((a, b) => Number(b.metadata.resourceVersion) - Number(a.metadata.resourceVersion))[0];

function orderAdvice(event: Event): string {
  const { message = '' } = event;
  if (hasCause(event, 'TooManyOrders') || messagePatterns.acme.rateLimited.test(message))
    return "request no more certificates for these hosts until the CA's limit has passed";
  if (messagePatterns.acme.caa.test(message)) return "allow the CA in the domain's CAA record";
  return hasCause(event, 'NotValidated')
    ? "point the host's public DNS records at the nodes, and open port 80 to the internet"
    : 'let the servers reach the CA, and check the settings acme-server and acme-email';
}

/** A Secret that is missing or has expired without an event: nothing works on it. */
function unattended(
  owner: KubernetesObject,
  subject: string,
  secret: Secret | null | undefined,
  now: number,
): Cause | undefined {
  const read = readTlsSecret(secret ?? undefined);
  const hasExpired = typeof read !== 'string' && Date.parse(new X509Certificate(read.pem).validTo) < now;
  if ((secret !== null && !hasExpired) || certManagerAnnotationOf(owner)) return undefined;
  return {
    ...rated('Certificate/notOrdered', now - lastEdited(owner)),
    summary: `${subject} ${hasExpired ? 'has expired, and nothing renews it' : 'has not been ordered'}`,
    next: 'set acme-email with balsactl config set, if this shows none',
    command: 'balsactl config get acme-email',
  };
}

/** Explains why the TLS Secret that an Ingress or a Gateway asks for is not issued. `name` is empty if it names no Secret. */
export function checkIssuance(
  owner: KubernetesObject,
  name: string,
  facts: Facts,
  namespace = owner.metadata?.namespace,
): Cause | undefined {
  if (!asksForCertificates(owner)) return undefined;
  if (certManagerAnnotationOf(owner) && hasCertificate(owner, name, facts)) return undefined;
  const event = newestEvent(owner, name, facts);
  const secret = name === '' ? null : facts.get(secrets, namespace, name, { quiet: true });
  const isUnusable = secret === null || (secret !== undefined && typeof readTlsSecret(secret) === 'string');
  const subject = `its certificate ${name}`.trim();
  if (event === undefined) return name === '' ? undefined : unattended(owner, subject, secret, facts.now);
  if (!event.related) return undefined;
  const findings: Partial<Record<CertificateReason, Cause>> = {
    CertificateOrdered: {
      ...rated(isUnusable ? 'Certificate/ordered' : 'Certificate/hasAnother'),
      summary: `${subject} is being issued`,
    },
    CertificateFailed: {
      ...rated('Certificate'),
      summary: `${subject} cannot be issued`,
      next: `${orderAdvice(event)}; then wait, or try again now`,
      command: annotateCommand(owner, retryAnnotation, String(Math.floor(facts.now / 1000))),
    },
    CertificateRefused: {
      // The user may have provided it, as for a wildcard.
      ...rated(
        secret && !isUnusable && !secret.metadata.annotations?.[serverAnnotation]
          ? 'Certificate/hasAnother'
          : 'Certificate',
      ),
      summary: `${subject} is not issued as asked`,
      next: "name a TLS Secret and only this namespace's public hosts, without wildcards, and on a Gateway add an HTTP listener; or provide the Secret yourself",
    },
    CertificateNotManaged: {
      ...rated(isUnusable ? 'Certificate' : 'Certificate/hasAnother'),
      summary: `Balsa does not issue ${subject}`,
      next: 'to have it issued, name a Secret that does not exist yet, and remove any annotation of cert-manager',
    },
  };
  const finding = findings[event.reason as CertificateReason];
  return finding && { evidence: [event.message ?? ''], ...finding };
}
