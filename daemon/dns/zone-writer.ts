import { proxyServiceKey, standsInForTraefik } from '../apimachinery/balsa/ingress-service.ts';
import { traefikKey } from '../apimachinery/balsa/traefik.ts';
import type { Namespace, Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices, namespaces, services } from '../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { inTimeSlices } from '../lib/time-slices.ts';
import type { IsReachable } from '../node-loss/rules/endpoint-reachability.ts';
import { apexRecords, clusterIpsOf, endpointsOf, reverseRecords, serviceKeyOf, serviceRecords } from './records.ts';
import type { ZoneDirectory } from './zone-directory.ts';
import {
  apexFile,
  blocksOf,
  encodeZoneFile,
  reverseNameOf,
  rulesFile,
  serviceFile,
  upstreamsFile,
  wireName,
} from './zone-format.ts';

export interface ZoneWriterOptions {
  readonly informers: SharedInformers;
  readonly directory: ZoneDirectory;
  /** Lower case, without the final dot. */
  readonly domain: string;
  readonly dnsAddress: string;
  readonly isReachable?: IsReachable | undefined;
  /** `write` is due. */
  readonly onChange: () => void;
}

interface Changes {
  readonly namespaces: Set<string>;
  /** As `namespace/name`. */
  readonly services: Set<string>;
  readonly ips: Set<string>;
}

type SlicesByIp = ReadonlyMap<string, ReadonlySet<EndpointSlice>>;

const noChanges = (): Changes => ({ namespaces: new Set(), services: new Set(), ips: new Set() });
const keyOf = ({ metadata }: Pick<Service, 'metadata'>): string => `${metadata?.namespace}/${metadata?.name}`;
const [proxyKey, aliasKey] = [keyOf({ metadata: proxyServiceKey }), keyOf({ metadata: traefikKey })];

/** Keeps the zone's files equal to the cluster's namespaces, Services and EndpointSlices. A change rewrites only its own files. */
export class ZoneWriter {
  readonly #options: ZoneWriterOptions;
  readonly #namespaces: Informer<Namespace>;
  readonly #services: Informer<Service>;
  readonly #slices: Informer<EndpointSlice>;
  /** Since the last write. Undefined: all is to be written. */
  #changes: Changes | undefined;
  #serial = 0;

  constructor(options: ZoneWriterOptions) {
    this.#options = options;
    this.#namespaces = options.informers.informer(namespaces);
    this.#services = options.informers.informer(services);
    this.#slices = options.informers.informer(endpointslices);
    this.#services.addIndex('dns-ip', clusterIpsOf);
    this.#slices.addIndex('dns-service', (slice) => [serviceKeyOf(slice) ?? []].flat());
    this.#follow(this.#namespaces, (changes, both) => {
      for (const { metadata } of both) changes.namespaces.add(metadata?.name ?? '');
    });
    this.#follow(this.#services, (changes, both) => {
      for (const service of both) this.#addService(changes, service);
    });
    this.#follow(this.#slices, (changes, both) => {
      for (const key of both.map(serviceKeyOf)) if (key !== undefined) changes.services.add(key);
      // Only the addresses whose names have changed: each costs a file.
      const [now = new Map(), before = new Map()] = both.map((slice) => this.#addressesOf(slice));
      for (const [entry, ip] of [...now, ...before]) if (now.has(entry) !== before.has(entry)) changes.ips.add(ip);
    });
  }

  /** Has the next write compare every file, and remove those that belong to nothing. */
  invalidate(): void {
    this.#changes = undefined;
  }

  /** To be called whenever `isReachable` would give other answers. */
  onReachabilityChanged(): void {
    for (const service of this.#services.lister.list())
      if (service.spec?.clusterIP === 'None') this.#changes?.services.add(keyOf(service));
    this.#options.onChange();
  }

  /** To be called only when the informers have synced. */
  async write(): Promise<void> {
    const { directory, domain, dnsAddress } = this.#options;
    const isFull = this.#changes === undefined;
    const changes = this.#changes ?? this.#everything();
    this.#changes = noChanges();
    const written = new Set([upstreamsFile, rulesFile]);
    const write = (file: string, content: Buffer | undefined): void => {
      written.add(file);
      directory.write(file, content);
    };
    try {
      if (isFull) directory.create();
      await inTimeSlices([...changes.namespaces], (name) =>
        write(name, this.#namespaces.lister.get(name) === undefined ? undefined : Buffer.alloc(0)),
      );
      await inTimeSlices([...changes.services], (key) => {
        const [namespace = '', name = ''] = key.split('/');
        write(serviceFile(namespace, name), this.#serviceFile(key));
      });
      const slicesByIp = await this.#slicesWith(changes.ips);
      await inTimeSlices([...byReverseFile(changes.ips)], ([file, ips]) =>
        write(file, this.#reverseFile(isFull ? undefined : directory.read(file), ips, slicesByIp)),
      );
      this.#serial = Math.max(this.#serial + 1, Math.floor(Date.now() / 1000));
      // Last: with it the responder begins to say that other names do not exist.
      write(apexFile, encodeZoneFile(apexRecords(domain, dnsAddress, this.#serial % 2 ** 32)));
      if (isFull) for (const file of directory.names()) if (!written.has(file)) directory.write(file, undefined);
    } catch (error) {
      this.invalidate();
      throw error;
    }
  }

  /** `note` gets the object, and after an update its old state too. */
  #follow<T>(informer: Informer<T>, note: (changes: Changes, both: readonly T[]) => void): void {
    const changed = (...both: T[]): void => {
      if (this.#changes !== undefined) note(this.#changes, both);
      this.#options.onChange();
    };
    informer.addHandler({ onAdd: changed, onUpdate: changed, onDelete: changed });
  }

  #addService(changes: Changes, service: Service): void {
    changes.services.add(keyOf(service));
    if (keyOf(service) === proxyKey) changes.services.add(aliasKey);
    for (const ip of clusterIpsOf(service)) changes.ips.add(ip);
  }

  /** The addresses of the ready endpoints, by name and address. */
  #addressesOf(slice: EndpointSlice): Map<string, string> {
    return new Map(endpointsOf(slice, this.#options.domain).map(({ name, ips: [ip = ''] }) => [`${name} ${ip}`, ip]));
  }

  #everything(): Changes {
    const all = noChanges();
    for (const { metadata } of this.#namespaces.lister.list()) all.namespaces.add(metadata?.name ?? '');
    for (const service of this.#services.lister.list()) this.#addService(all, service);
    for (const slice of this.#slices.lister.list()) for (const ip of this.#addressesOf(slice).values()) all.ips.add(ip);
    return all;
  }

  #serviceFile(key: string): Buffer | undefined {
    const service = this.#services.lister.get(key) ?? (key === aliasKey ? this.#proxyAsTraefik() : undefined);
    if (service === undefined) return undefined;
    return encodeZoneFile(
      serviceRecords(
        service,
        this.#slices.lister.byIndex('dns-service', key),
        this.#options.domain,
        this.#options.isReachable,
      ),
    );
  }

  #proxyAsTraefik(): Service | undefined {
    const proxy = this.#services.lister.get(proxyKey);
    return standsInForTraefik(proxy) ? { ...proxy, metadata: traefikKey } : undefined;
  }

  /** One pass over all endpoints. An index of their addresses would take 250 bytes for each pod of the cluster. */
  async #slicesWith(ips: ReadonlySet<string>): Promise<SlicesByIp> {
    const found = new Map<string, Set<EndpointSlice>>();
    await inTimeSlices(ips.size === 0 ? [] : this.#slices.lister.list(), (slice) => {
      for (const { addresses } of slice.endpoints ?? [])
        for (const ip of addresses) if (ips.has(ip)) found.getOrInsertComputed(ip, () => new Set()).add(slice);
    });
    return found;
  }

  #reverseFile(present: Buffer | undefined, ips: readonly string[], slicesByIp: SlicesByIp): Buffer | undefined {
    const blocks = blocksOf(present ?? Buffer.alloc(0));
    for (const ip of ips) {
      const owners = this.#services.lister.byIndex('dns-ip', ip);
      const records = reverseRecords(ip, owners, [...(slicesByIp.get(ip) ?? [])], this.#options.domain);
      const name = wireName(reverseNameOf(ip).name);
      if (records === undefined) blocks.delete(name);
      else blocks.set(name, encodeZoneFile([records]));
    }
    return blocks.size === 0 ? undefined : Buffer.concat([...blocks.values()]);
  }
}

function byReverseFile(ips: ReadonlySet<string>): Map<string, string[]> {
  const files = new Map<string, string[]>();
  for (const ip of ips) {
    const { file } = reverseNameOf(ip);
    const others = files.get(file);
    if (others === undefined) files.set(file, [ip]);
    else others.push(ip);
  }
  return files;
}
