import t from 'tap';
import type { CopyState } from '../rules/record.ts';
import { PeerExpectation } from './peer-expectation.ts';

/** Returns the seconds of an hour at which a peer that never connects is invited. */
function invitationsOf(isListening: (second: number) => boolean): number[] {
  const invitations: number[] = [];
  let second = 0;
  let state: CopyState = 'Outdated';
  const expectation = new PeerExpectation(() => second * 1000);
  for (; second < 3600; second++) {
    expectation.observe({ id: 'a', state });
    expectation.onProbe(isListening(second));
    if (state === 'Outdated' && expectation.isExpected) invitations.push(second);
    state = expectation.isExpected ? 'Syncing' : 'Outdated';
  }
  return invitations;
}

t.test('a dead peer is not invited, and one that returns is at once', async (t) => {
  t.equal(invitationsOf((second) => second >= 3000)[0], 3000);
});

t.test('a peer that listens but never connects is invited ever more rarely, and never given up', async (t) => {
  const invitations = invitationsOf(() => true);
  t.ok(invitations.length < 20, `${invitations}`);
  t.ok(invitations.at(-1)! > 3200, `${invitations}`);
});
