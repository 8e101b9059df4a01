// Asks the makers' lists of releases which bundled programs have fallen behind.

import { errorMessage } from '../../daemon/lib/errors.ts';
import { isOlder } from '../../daemon/lib/is-older.ts';
import type { BundledProgram } from '../archive/bundled.ts';

export interface ReleaseFeeds {
  readonly endOfLifeUrl: string;
  readonly githubUrl: string;
  readonly githubToken?: string | undefined;
}

interface Latest {
  readonly version?: string | undefined;
  readonly endOfLife?: string | null;
  /** A series can have ended without a known date. */
  readonly hasEnded?: boolean;
}

/** A release series in version 1 of endoflife.date's API. */
interface Series {
  readonly name: string;
  readonly isEol: boolean;
  readonly eolFrom: string | null;
  readonly latest: { readonly name: string } | null;
}

const warningDays = 90;
const dayMs = 86_400_000;
const requestTimeoutMs = 30_000;

/** The maker's part of a version such as Debian's `1:2.1.9+ds1-5`, k3s's `39.0.701+up39.0.7` or the tag `v4.2.0`. */
function upstreamVersion(version: string): string {
  const [found] = /\d+(\.\d+)+/.exec(version.replace(/^.*\+up/, '')) ?? [];
  if (found === undefined) throw new Error(`${JSON.stringify(version)} is no version`);
  return found;
}

async function getJson<T>(url: string, token?: string): Promise<T> {
  const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
  const response = await fetch(url, { headers, signal: AbortSignal.timeout(requestTimeoutMs) });
  if (!response.ok) throw new Error(`${url} answered ${response.status}`);
  return (await response.json()) as T;
}

/** The latest release of the program's own series where the maker supports several, and otherwise the latest of all. */
async function latestOf({ releases, version }: BundledProgram, feeds: ReleaseFeeds): Promise<Latest> {
  if (releases?.repository !== undefined) {
    const url = `${feeds.githubUrl}/repos/${releases.repository}/releases/latest`;
    const release = await getJson<{ tag_name: string }>(url, feeds.githubToken);
    return { version: upstreamVersion(release.tag_name) };
  }
  if (releases?.product === undefined) return {};

  const url = `${feeds.endOfLifeUrl}/api/v1/products/${releases.product}`;
  const { result } = await getJson<{ result: { releases: Series[] } }>(url);
  const series = result.releases.find(({ name }) => `${upstreamVersion(version)}.`.startsWith(`${name}.`));
  if (series === undefined) throw new Error(`${url} does not list its series`);
  return { version: series.latest?.name, endOfLife: series.eolFrom, hasEnded: series.isEol };
}

async function findingsOf(program: BundledProgram, feeds: ReleaseFeeds, now: Date): Promise<string[]> {
  const findings: string[] = [];
  const latest = await latestOf(program, feeds).catch((error: unknown): Latest => {
    findings.push(`could not be checked: ${errorMessage(error)}`);
    return {};
  });

  if (latest.version !== undefined && isOlder(upstreamVersion(program.version), latest.version))
    findings.push(`is behind ${latest.version}`);

  const endOfLife = latest.endOfLife ?? program.endOfLife;
  const daysLeft = endOfLife === null ? Number.POSITIVE_INFINITY : (Date.parse(endOfLife) - now.getTime()) / dayMs;
  if (daysLeft <= 0) findings.push(`reached its end of life on ${endOfLife}`);
  else if (latest.hasEnded) findings.push('has reached its end of life');
  else if (daysLeft <= warningDays) findings.push(`reaches its end of life on ${endOfLife}`);
  if (endOfLife !== program.endOfLife) findings.push(`needs its endOfLife set to ${endOfLife}`);
  return findings;
}

/** Returns a sentence for each newer release, each end of life that is past or near, and each check that failed. */
export async function findOutdated(
  programs: Readonly<Record<string, BundledProgram>>,
  feeds: ReleaseFeeds,
  now: Date,
): Promise<string[]> {
  const sentences: string[] = [];
  for (const [name, program] of Object.entries(programs))
    for (const finding of await findingsOf(program, feeds, now))
      sentences.push(`${name} ${program.version} ${finding}`);
  return sentences;
}
