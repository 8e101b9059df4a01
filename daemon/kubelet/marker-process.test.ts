import t from 'tap';
import { commandLineOf, signalProcess, waitForExit } from '../lib/processes.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { startMarkerProcess } from './marker-process.ts';

function start(t) {
  const warnings = [];
  const marker = startMarkerProcess({ warn: (_, message) => warnings.push(message) });
  t.teardown(() => marker.stop());
  return { marker, warnings };
}

t.test("the marker has a kubelet's name and directory, on one line, until it is stopped", async (t) => {
  const { marker, warnings } = start(t);
  const read = () => commandLineOf(marker.pid).join(' ') || false;
  t.match(await eventually('a command line', read), /^kubelet [^\n]* --root-dir=\/var\/lib\/kubelet$/);
  marker.stop();
  t.ok(await waitForExit([marker.pid], 20_000));
  t.strictSame(warnings, []);
});

t.test('a marker that ends is reported', async (t) => {
  const { marker, warnings } = start(t);
  signalProcess(marker.pid, 'SIGTERM');
  await eventually('a warning', () => warnings.length > 0);
  t.match(warnings, [/csi\.kubeletRootDir/]);
});
