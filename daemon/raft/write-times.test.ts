import t from 'tap';
import { WriteTimes } from './write-times.ts';

/** The verdict after writes of these milliseconds, with one more in flight for `inFlightMs`. */
function verdict(writes, inFlightMs = 0) {
  const times = new WriteTimes();
  let now = 0;
  for (const ms of writes) {
    times.began(now);
    now += ms;
    times.ended(now);
    now += 10_000;
  }
  times.began(now);
  now += inFlightMs;
  return times.isFailing(now) ? 'failing' : times.isSuspect(now) ? 'suspect' : 'fine';
}

t.equal(verdict(Array(100).fill(400)), 'fine', 'an SD card');
t.equal(verdict([60_000]), 'fine', 'one pause of the machine');
t.equal(verdict(Array(4).fill(1000)), 'suspect');
t.equal(verdict(Array(6).fill(1000)), 'failing', 'a slow disk');
t.equal(verdict([...Array(6).fill(1000), 5]), 'fine', 'a disk that has recovered');
t.equal(verdict([5], 6000), 'failing', 'a hung disk');
