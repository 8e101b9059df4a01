/** ICU has 25 names of three letters, such as `PST`, that the database lacks. A stored schedule or CEL rule may have one. */
const abbreviations = new Map<string, string>();

function withoutAbbreviation(timeZone: string): string {
  if (!/^[a-z]{2}t$/i.test(timeZone) || /^([CEMW]ET|[EHM]ST|GMT|UCT)$/i.test(timeZone)) return timeZone;
  return abbreviations.getOrInsertComputed(
    timeZone.toUpperCase(),
    () => new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone,
  );
}

const clockIn = (timeZone: string, time: number): Temporal.ZonedDateTime =>
  new Temporal.ZonedDateTime(BigInt(Math.floor(time)) * 1_000_000n, withoutAbbreviation(timeZone));

/** The database's spelling of a zone or an alias that is given in any case; undefined if there is no such zone. */
export function canonicalTimeZone(name: string): string | undefined {
  try {
    return clockIn(name, 0).timeZoneId;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** How many minutes a zone, by default the host's, is ahead of UTC at `time`. Early local times have a fraction. */
export const offsetMinutes = (timeZone: string | undefined, time: number): number =>
  timeZone === undefined ? -new Date(time).getTimezoneOffset() : clockIn(timeZone, time).offsetNanoseconds / 60e9;

/** RFC 3339 with the zone's offset. */
export const formatTimeIn = (timeZone: string, time: number): string =>
  clockIn(timeZone, time).toString({ smallestUnit: 'second', timeZoneName: 'never' }).replace('+00:00', 'Z');
