// A certificate near its end or past it: those of Ingresses, Gateways, cert-manager, webhooks and APIServices.
import { overdueAt, type Validity, validitiesIn } from '../../apimachinery/balsa/certificate-expiry.ts';
import {
  certificateRefsOf,
  entriesOf,
  type Gateway,
  gatewayGroup,
  isSecretReference,
} from '../../apimachinery/gateway-api.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Secret } from '../../apimachinery/types/core-v1.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import * as resources from '../../apimachinery/types/resources.ts';
import { askWhy, type Problem, type Subject, subjectText } from '../problem.ts';
import type { ObjectFacts, ObjectRule, Source } from '../rule.ts';

const dayMs = 86_400_000;
/** The first certificate of a `tls.crt` is the one that is served. Its base64 is far shorter than this. */
const maxLeafLength = 65_536;
/** A bundle with more CAs is a list of public roots. */
const maxBundleSize = 16;

/** All that is kept of a TLS Secret. */
interface TlsDates extends KubernetesObject {
  readonly validity?: Validity | undefined;
  /** The name of cert-manager's Certificate, if that has issued it. */
  readonly issuedFor?: string | undefined;
}

interface Certificate extends KubernetesObject {
  readonly status?: { notBefore?: string; notAfter?: string; renewalTime?: string };
}

function datesOf({ metadata, data }: Secret): TlsDates {
  const { name, namespace, uid, resourceVersion, annotations } = metadata;
  const pem = Buffer.from(data?.['tls.crt']?.slice(0, maxLeafLength) ?? '', 'base64').toString();
  const issuedFor = annotations?.['cert-manager.io/certificate-name'];
  return {
    metadata: { name, namespace, uid, resourceVersion },
    validity: validitiesIn(pem, 1)[0],
    issuedFor: issuedFor !== undefined && issuedFor.length <= 253 ? issuedFor : undefined,
  };
}

const tlsSecrets: Source<TlsDates> = {
  ...resources.secrets,
  fieldSelector: 'type=kubernetes.io/tls',
  keep: (secret) => datesOf(secret as Secret),
};

const custom = { version: 'v1', namespaced: true, verbs: [], subresources: [], definition: '' };
const certificates: Source<Certificate> = {
  ...custom,
  group: 'cert-manager.io',
  kind: 'Certificate',
  resource: 'certificates',
};
const gateways: Source<Gateway> = { ...custom, group: gatewayGroup, kind: 'Gateway', resource: 'gateways' };

interface Ending {
  readonly id: string;
  readonly object: Subject;
  /** Such as `the certificate in the Secret web`. */
  readonly what: string;
  readonly notAfter: number;
  readonly warnsAt: number;
  readonly advice: string;
}

function problemsOf({ id, object, what, notAfter, warnsAt, advice }: Ending, now: number): Problem[] {
  if (!(now > warnsAt)) return [];
  const hasExpired = now > notAfter;
  return [
    {
      id,
      kind: hasExpired ? 'CertificateExpired' : 'CertificateEnding',
      object,
      // Nothing shows that a Certificate is in use, unless a route names its Secret.
      level: hasExpired && object.kind !== 'Certificate' ? 'down' : 'will-break',
      since: warnsAt,
      summary: `A certificate of ${subjectText(object)} ${hasExpired ? 'has expired' : 'is near its end'}`,
      cause: `${what} ${hasExpired ? 'expired' : 'expires'} on ${formatTime(new Date(notAfter))}`,
      next: { ...askWhy(object), advice },
      namespace: object.namespace,
    },
  ];
}

const subjectOf = (kind: string, { metadata }: KubernetesObject): Subject => ({
  kind,
  namespace: metadata?.namespace,
  name: metadata?.name ?? '',
});

/** The owner chooses when cert-manager renews, so its renewal is overdue a day after that time, or sooner if little is left. */
function renewalOf({ metadata, status }: Certificate): Omit<Ending, 'object' | 'what'> {
  const timeOf = (time: unknown): number => (typeof time === 'string' ? Date.parse(time) : Number.NaN);
  const [notAfter, renewAt] = [timeOf(status?.notAfter), timeOf(status?.renewalTime)];
  return {
    id: `certificate/${metadata?.namespace}/${metadata?.name}`,
    notAfter,
    warnsAt:
      renewAt < notAfter
        ? renewAt + Math.min(dayMs, (notAfter - renewAt) / 3)
        : overdueAt({ notAfter, lifetimeMs: notAfter - timeOf(status?.notBefore) }),
    advice: 'see why cert-manager has not renewed it',
  };
}

/** Routes that share a Secret share its problem. */
function ofSecret(object: Subject, namespace: string | undefined, name: unknown, facts: ObjectFacts): Problem[] {
  const secret = typeof name === 'string' && name !== '' ? facts.get(tlsSecrets, namespace, name) : undefined;
  if (secret?.validity === undefined) return [];

  const { validity, issuedFor } = secret;
  const what = `the certificate in the Secret ${name}`;
  const certificate = issuedFor ? facts.get(certificates, namespace, issuedFor) : undefined;
  const renewal = certificate && renewalOf(certificate);
  if (renewal?.notAfter === validity.notAfter) return problemsOf({ ...renewal, object, what }, facts.now);
  const ending = { id: `secret/${namespace}/${name}`, notAfter: validity.notAfter, warnsAt: overdueAt(validity) };
  return problemsOf({ ...ending, object, what, advice: 'renew it, or see why its issuer has not' }, facts.now);
}

const ofIngresses: ObjectRule<Ingress> = {
  name: 'ingress-certificates',
  judges: resources.ingresses,
  reads: [tlsSecrets],
  mayRead: [certificates],
  prepare: (facts) => (ingress) =>
    (ingress.spec.tls ?? []).flatMap(({ secretName }) =>
      ofSecret(subjectOf('Ingress', ingress), ingress.metadata.namespace, secretName, facts),
    ),
};

const ofGateways: ObjectRule<Gateway> = {
  name: 'gateway-certificates',
  judges: gateways,
  reads: [tlsSecrets],
  mayRead: [certificates],
  prepare: (facts) => (gateway) => {
    const object = subjectOf('Gateway', gateway);
    return entriesOf(gateway.spec?.listeners)
      .flatMap(certificateRefsOf)
      .filter(isSecretReference)
      .flatMap(({ name, namespace = object.namespace }) =>
        // Anybody can name another namespace's Secret, and must not take over that namespace's problem with it.
        ofSecret(object, namespace, name, facts).map((problem) =>
          namespace === object.namespace ? problem : { ...problem, id: `${problem.id}/${object.namespace}` },
        ),
      );
  },
};

const ofCertManager: ObjectRule<Certificate> = {
  name: 'cert-manager-certificates',
  judges: certificates,
  prepare: (facts) => (certificate) => {
    const object = subjectOf('Certificate', certificate);
    return problemsOf({ ...renewalOf(certificate), object, what: 'its certificate' }, facts.now);
  },
};

interface BundleOwner extends KubernetesObject {
  readonly webhooks?: readonly { readonly clientConfig?: { readonly caBundle?: string } }[];
  readonly spec?: { readonly caBundle?: string };
}

/** A bundle works while one of its CAs is valid, and keeps the old CA for a while after a rotation. */
function lastCaOf(bundle: string | undefined): Validity[] {
  const cas = validitiesIn(Buffer.from(bundle ?? '', 'base64').toString(), maxBundleSize + 1);
  return cas.length > maxBundleSize ? [] : cas.toSorted((a, b) => b.notAfter - a.notAfter).slice(0, 1);
}

/** The object's CAs, the first to end first. */
function casOf(owner: BundleOwner): readonly Validity[] {
  const bundles = owner.webhooks?.map(({ clientConfig }) => clientConfig?.caBundle) ?? [owner.spec?.caBundle];
  return [...new Set(bundles)].flatMap(lastCaOf).sort((a, b) => a.notAfter - b.notAfter);
}

/** Operators rotate their own CAs late, some only a week before the end. So the warning comes later than for others. */
const ofBundles = (judges: Source): ObjectRule => ({
  name: `${judges.kind.toLowerCase()}-certificates`,
  judges,
  prepare: (facts) => (owner) => {
    const object = subjectOf(judges.kind, owner);
    const id = `${judges.kind.toLowerCase()}/${object.name}/caBundle`;
    const advice = 'have the program that installed it issue new certificates, or replace caBundle';
    return casOf(owner as BundleOwner)
      .flatMap(({ notAfter, lifetimeMs }) => {
        const warnsAt = notAfter - Math.min(lifetimeMs / 10, 6 * dayMs);
        return problemsOf({ id, object, what: 'the CA in its caBundle', notAfter, warnsAt, advice }, facts.now);
      })
      .slice(0, 1);
  },
});

/** Of equal problems the first is reported, so a route comes before the Certificate that it uses. */
export const certificateRules = [
  ofIngresses,
  ofGateways,
  ofCertManager,
  ofBundles(resources.validatingwebhookconfigurations),
  ofBundles(resources.mutatingwebhookconfigurations),
  ofBundles(resources.apiservices),
] as readonly ObjectRule[];
