import { classNameOf } from '../apimachinery/ingress-class.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Router } from '../haproxy/router.ts';
import type { Logger } from '../lib/logger.ts';
import { inBackground } from '../lib/uncaught-errors.ts';
import { defaultCertificate } from './certificates.ts';
import { readHostRecord } from './host-owners.ts';
import { IngressObjects } from './ingress-objects.ts';
import { ingressRouting } from './routing.ts';

export interface IngressOptions {
  /** Acts as `system:serviceaccount:kube-system:balsa-ingress`. */
  readonly client: ApiClient;
  readonly router: Router;
  /** 0: none. */
  readonly httpPort: number;
  readonly httpsPort: number;
  /** The node's copy of the setting, which holds also while no IngressClass has it as an annotation. */
  readonly strictNamespaces?: boolean;
  readonly logger: Logger;
}

/** Gives the Ingresses of our classes to this node's HAProxy. */
export function startIngress({ client, router, httpPort, httpsPort, strictNamespaces, logger }: IngressOptions): {
  stop(): Promise<void>;
} {
  const objects = new IngressObjects(client, logger, router.changed);
  inBackground(logger, objects.informers.start().then(router.changed));
  const remove = router.addSource('ingress', (references) => {
    const read = objects.read();
    if (read === undefined) return undefined;
    const routing = ingressRouting({
      ingresses: read.ours,
      settings: { ...read.settings, ...(strictNamespaces && { strictNamespaces }) },
      recorded: readHostRecord(read.record),
      references,
      httpPort,
      httpsPort,
    });
    const ofClasses = read.ours.flatMap((owner) => {
      const name = classNameOf(owner) ?? '';
      const message = `the parameters of IngressClass ${name} are ignored: Balsa takes none`;
      return objects.classes.lister.get(name)?.spec.parameters
        ? { owner, reason: 'UnsupportedParameters', message }
        : [];
    });
    const key = routing.listeners.some(({ tls }) => tls) ? read.settings.defaultCertificate : undefined;
    const fallback = defaultCertificate(key, objects.classes.lister.list(), references, httpsPort);
    return {
      ...routing,
      certificates: [...routing.certificates, ...fallback.certificates],
      problems: [...routing.problems, ...ofClasses, ...fallback.problems],
    };
  });
  return {
    stop() {
      remove();
      return objects.informers.stop();
    },
  };
}
