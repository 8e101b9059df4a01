import t from 'tap';
import { startTestingServer } from '../../../daemon/api/testing/server.ts';
import { valueDifferences } from '../../rigs/differential/differences.ts';
import { reasonFor } from '../../rigs/differential/known-differences.ts';
import { readRecording } from '../../rigs/differential/recordings.ts';
import { observe } from '../../rigs/differential/surveys/survey.ts';
import { surveys } from '../../rigs/differential/surveys.ts';

// The surveys of test/rigs/differential, against what Kubernetes' own API server showed when they were last taken of it.

t.setTimeout(300_000);
for (const [name, survey] of Object.entries(surveys)) {
  t.test(name, async (t) => {
    const prepared = await survey(t.testdir());
    t.teardown(() => prepared.stop?.());
    const server = await startTestingServer(prepared);
    const seen = new Map(await observe(prepared, server).finally(() => server.stop()));
    for (const [title, recorded] of readRecording(name)) {
      const unknown = valueDifferences(seen.get(title), recorded).filter(
        (line) => !reasonFor(`${name}: ${title}`, line),
      );
      t.same(unknown, [], title.slice(0, 120));
    }
  });
}
