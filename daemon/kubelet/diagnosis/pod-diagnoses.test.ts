import t from 'tap';
import { diagnosisOf } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { PodDiagnoses } from './pod-diagnoses.ts';

t.test('the parts of a diagnosis outlive the kubelet, and go with the diagnosis', async (t) => {
  const diagnosis = { reason: 'Timeout', field: 'readinessProbe', finding: 'it is slow', remedy: 'wait' } as const;
  const first = new PodDiagnoses({});
  first.set(undefined, {}, 'ProbeFailed', diagnosis, 'web', 0);

  const second = new PodDiagnoses({ status: { conditions: first.conditions } });
  const reported = diagnosisOf({ status: { conditions: second.conditions } }, 'ProbeFailed', 'web');
  t.strictSame(reported, { ...diagnosis, time: '1970-01-01T00:00:00Z' });
  second.clear('ProbeFailed', 'web');
  t.strictSame(second.conditions, []);
});
