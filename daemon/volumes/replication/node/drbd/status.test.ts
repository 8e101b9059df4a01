import t from 'tap';
import { parseStatus } from './status.ts';

const counters = 'ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f';
const text = `version: 8.4.11 (api:1/proto:86-101)
built-in
 1: cs:Unconfigured
 2: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s-----
    ${counters} oos:0

11: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r----s
    ${counters} oos:8
\t[>...................] sync'ed:  4.5% (8/9)K
500000: cs:VerifyT ro:Secondary/Primary ds:UpToDate/Failed C r-----
    ${counters} oos:0
\t[===================>] verified:100.0% (0/9)K
`;

t.test('each device in /proc/drbd is read by itself', async (t) => {
  t.equal(parseStatus(text, 0), undefined);
  t.has(parseStatus(text, 1)?.state, { role: 'Secondary', disk: 'Diskless', connection: 'StandAlone' });
  t.has(parseStatus(text, 2)?.state, { role: 'Primary', peerDisk: 'Unknown', isSuspended: true });
  t.has(parseStatus(text, 11), {
    state: { connection: 'Syncing', isSuspended: false },
    syncedPercent: 4.5,
    outOfSyncBytes: 8192,
  });
  t.has(parseStatus(text, 500000), { state: { connection: 'Connected', peerDisk: 'Diskless' }, verifiedPercent: 100 });
});
