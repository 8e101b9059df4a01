import { digest } from './encoding.ts';
import { type Owner, ownerKey, type Problem, type Route, type Routing } from './routing.ts';

/** Returns why HAProxy refuses this routing, if it does. */
export type Check = (routing: Routing) => Promise<string | undefined>;

/** An object's routes and its certificates are rejected apart. */
const routesOf = (owner: Owner): string => `routes ${ownerKey(owner)}`;
const certificatesOf = (owner: Owner): string => `certificates ${ownerKey(owner)}`;

const unavailable = { to: 503 };
/** Whether a route's host and path can be written whatever else it has. */
const isPlain = ({ path, conditions }: Route): boolean => path.type !== 'regex' && conditions.length === 0;

function only(routing: Routing, keeps: (part: string) => boolean): Routing {
  return {
    ...routing,
    routes: routing.routes.filter(({ owner }) => keeps(routesOf(owner))),
    certificates: routing.certificates.filter(({ owner }) => keeps(certificatesOf(owner))),
  };
}

/** Changes when the part does, but not with its endpoints. */
function fingerprint(routing: Routing, part: string): string {
  const { routes, certificates } = only(routing, (other) => other === part);
  return digest(
    JSON.stringify([routes, certificates], (key, value) =>
      key === 'owner' || key === 'arrivedAt' || key === 'arrivals' || key === 'endpoints' ? 0 : value,
    ),
  );
}

/** Finds the objects that HAProxy refuses although they passed validation, and keeps them out of the configuration until they change. */
export class Rejections {
  readonly #known = new Map<string, { fingerprint: string; closable: boolean; problem: Problem }>();

  get problems(): Problem[] {
    return [...this.#known.values()].map(({ problem }) => problem);
  }

  /** The keys of the objects whose routes are not served. */
  get owners(): string[] {
    return [...this.#known].flatMap(([part, { problem }]) =>
      part.startsWith('routes') ? ownerKey(problem.owner) : [],
    );
  }

  /** A rejected object's paths answer 503, so that a route without its guards does not get their requests. */
  without(routing: Routing): Routing {
    for (const [part, known] of this.#known)
      if (known.fingerprint !== fingerprint(routing, part)) this.#known.delete(part);
    if (this.#known.size === 0) return routing;
    const routes = routing.routes.flatMap((route) => {
      const known = this.#known.get(routesOf(route.owner));
      if (known === undefined) return route;
      return known.closable && isPlain(route) ? { ...route, action: unavailable } : [];
    });
    return { ...only(routing, (part) => !this.#known.has(part)), routes };
  }

  /** Searches by halves. Throws if no object is to blame. */
  async find(routing: Routing, check: Check): Promise<void> {
    const owners = new Map<string, Owner>([
      ...routing.routes.map(({ owner }) => [routesOf(owner), owner] as const),
      ...routing.certificates.map(({ owner }) => [certificatesOf(owner), owner] as const),
    ]);
    const search = async (parts: readonly string[]): Promise<void> => {
      const set = new Set(parts);
      const subset = only(routing, (part) => set.has(part));
      const refusal = await check(subset);
      if (refusal === undefined) return;
      const [part] = parts;
      if (part === undefined) throw new Error(`HAProxy refuses the configuration: ${refusal}`);
      if (parts.length > 1) {
        await search(parts.slice(0, parts.length >> 1));
        await search(parts.slice(parts.length >> 1));
        return;
      }
      const routes = subset.routes.filter(isPlain).map((route) => ({ ...route, action: unavailable }));
      this.#known.set(part, {
        fingerprint: fingerprint(routing, part),
        closable: (await check({ ...subset, routes })) === undefined,
        problem: {
          owner: owners.get(part)!,
          reason: 'RejectedByHAProxy',
          message: `its ${part.split(' ')[0]} are not served: ${refusal}`,
        },
      });
    };
    await search([]);
    await search([...owners.keys()].filter((part) => !this.#known.has(part)));
  }
}
