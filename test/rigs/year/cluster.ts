import type { Application } from '../../harness/applications/application.ts';
import type { Host, YearSite } from './site.ts';

/** What differs between Balsa and Kubernetes. */
export interface Cluster {
  readonly site: YearSite;
  /** Whether Ingresses work without Traefik. */
  readonly hasIngressProxy: boolean;
  /** Whether a Deployment that names no strategy can be rolled out without running twice with its data. */
  readonly keepsOneWriter: boolean;
  /** Applications that are parts of the cluster itself. */
  readonly addOns: readonly Application[];
  install(): Promise<void>;
  /** Prepares the volume of an application's claim on `home`. Returns the claim's class, and the objects that it needs. */
  provide(application: Application, home: Host): Promise<{ storageClassName?: string; objects: object[] }>;
  drain(host: Host): Promise<unknown>;
  uncordon(host: Host): Promise<unknown>;
  /** Throws unless the cluster calls itself healthy. */
  checkHealth(): Promise<unknown>;
}
