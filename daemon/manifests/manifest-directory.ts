import { isApiError } from '../apimachinery/api-error.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { type FileProblems, type FoundFile, WatchedDirectory } from '../lib/watched-directory.ts';
import { type JsonReader, lookupKind, type ServedResource } from '../rpc/resource-lookup.ts';
import type { AppliedRecords } from './applied-records.ts';
import { applyManifest } from './apply-manifest.ts';
import { k3sPackagedFiles } from './k3s-packaged.ts';
import { type Manifest, type ManifestWithBody, manifestFiles, readManifestFile } from './manifest-files.ts';

export interface ManifestDirectoryOptions {
  readonly directory: string;
  readonly create: boolean;
  readonly api: JsonReader;
  readonly records: AppliedRecords;
  /** Throws if another server's version of the object is to stay. */
  readonly claim?: (manifest: Manifest, isRewritten: boolean) => Promise<void>;
  readonly logger: Logger;
}

const retry = { initialMs: 250, maxMs: 30_000 };
const failuresShown = 3;
/**
 * Kinds that other objects need are applied first, whatever their file. A HelmChart goes last, to be installed with its
 * HelmChartConfig.
 */
const kindRanks = new Map([
  ['Namespace', -1],
  ['CustomResourceDefinition', -1],
  ['HelmChart', 1],
]);

const helmAdvice =
  'the Helm controller has not created its CRDs; if this lasts, check that --disable does not name helm';

interface ReadFile {
  readonly stamp: string;
  /** A body is kept only until it has been applied. */
  readonly manifests: (Manifest & { body?: string })[];
}

const isUnappliedConfigOf = (
  chart: Manifest,
  { kind, namespace, name, body }: ReadFile['manifests'][number],
): boolean =>
  kind === 'HelmChartConfig' &&
  body !== undefined &&
  name === chart.name &&
  (namespace || 'default') === (chart.namespace || 'default');

/**
 * Applies the manifests of a server's directory at the start and when they change, as `kubectl apply` would. It never deletes, and
 * does not undo what others change in between. Each server applies its own directory.
 */
export class ManifestDirectory {
  readonly #options: ManifestDirectoryOptions;
  readonly #directory: WatchedDirectory;
  #files = new Map<string, ReadFile>();
  /** The stamps of the files that were there at the start. */
  #firstStamps: ReadonlySet<string> | undefined;
  #reportedPackaged = '';

  constructor(options: ManifestDirectoryOptions) {
    const { directory, create, logger } = options;
    this.#options = options;
    this.#directory = new WatchedDirectory({
      directory,
      create,
      retry,
      sync: async (files, signal) => this.#sync(await this.#usersFiles(files), signal),
      onProblem: (file, problem) => logger.warn({ directory, file, problem }, 'cannot apply a manifest; will retry'),
      logger,
    });
  }

  /** A row for `balsactl status` for each file that fails. */
  failures(): ComponentStatus[] {
    return this.#directory.failures();
  }

  stop(): Promise<void> {
    return this.#directory.stop();
  }

  async #usersFiles(files: readonly FoundFile[]): Promise<FoundFile[]> {
    const packaged = await k3sPackagedFiles(files);
    if (packaged.length > 0 && packaged.join() !== this.#reportedPackaged)
      this.#options.logger.info(
        { files: packaged },
        "k3s's own manifests are left out: Balsa has those parts built in, and Traefik with --ingress-controller traefik",
      );
    this.#reportedPackaged = packaged.join();
    return manifestFiles(files).filter(({ name }) => !packaged.includes(name));
  }

  async #sync(found: readonly FoundFile[], signal: AbortSignal): Promise<FileProblems> {
    const failures = new Map<string, string[]>();
    const fail = (file: string, failure: string): void =>
      void failures.set(file, [...(failures.get(file) ?? []), failure]);
    const files = new Map<string, ReadFile>();
    for (const file of found) {
      const known = this.#files.get(file.name);
      try {
        const warn = (warning: string): void => this.#options.logger.warn(warning);
        files.set(
          file.name,
          known?.stamp === file.stamp ? known : { stamp: file.stamp, manifests: await readManifestFile(file, warn) },
        );
      } catch (error) {
        fail(file.name, errorMessage(error));
      }
    }
    this.#files = files;
    this.#firstStamps ??= new Set(found.map(({ stamp }) => stamp));

    const owners = new Map<string, { file: string; manifest: ReadFile['manifests'][number] }>();
    for (const [file, { manifests }] of files)
      for (const manifest of manifests) {
        const owner = owners.get(manifest.id);
        if (owner === undefined) owners.set(manifest.id, { file, manifest });
        // Applying both would have each remove the other's fields.
        else if (owner.manifest.hash !== manifest.hash)
          fail(file, `${manifest.kind}/${manifest.name}: not applied, because ${owner.file} defines it differently`);
      }
    const rank = ({ kind }: Manifest): number => kindRanks.get(kind) ?? 0;
    const due = [...owners.values()].sort((a, b) => rank(a.manifest) - rank(b.manifest));
    const resources = new Map<string, Promise<ServedResource>>();
    for (const { file, manifest } of due) {
      const { body, kind, name } = manifest;
      if (body === undefined) continue;
      signal.throwIfAborted();
      try {
        if (kind === 'HelmChart' && due.some((other) => isUnappliedConfigOf(manifest, other.manifest)))
          throw new Error('not applied until its HelmChartConfig is');
        await this.#options.claim?.(manifest, !this.#firstStamps.has(files.get(file)!.stamp));
        await this.#apply({ ...manifest, body }, resources, signal);
        delete manifest.body;
        this.#options.logger.info({ file, kind, name }, 'applied a manifest');
      } catch (error) {
        fail(file, `${kind}/${name}: ${errorMessage(error)}`);
      }
    }
    const summary = (all: string[]): string =>
      all.slice(0, failuresShown).join('; ') +
      (all.length > failuresShown ? `; and ${all.length - failuresShown} more` : '');
    return new Map([...failures].map(([file, all]) => [file, summary(all)]));
  }

  async #apply(
    manifest: ManifestWithBody,
    resources: Map<string, Promise<ServedResource>>,
    signal: AbortSignal,
  ): Promise<void> {
    const { apiVersion, kind } = manifest;
    const { api, records } = this.#options;
    const type = `${apiVersion} ${kind}`;
    if (!resources.has(type)) resources.set(type, lookupKind(api, apiVersion, kind));
    const resource = await resources.get(type)!.catch((error: unknown) => {
      throw apiVersion === 'helm.cattle.io/v1' && isApiError(error, 'BadRequest') ? new Error(helmAdvice) : error;
    });
    await applyManifest({ api, records, signal }, resource, manifest);
  }
}
