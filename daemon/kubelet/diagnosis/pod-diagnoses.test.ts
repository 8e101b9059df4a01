import t from 'tap';
import { diagnosisOf, partsCondition } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { PodDiagnoses } from './pod-diagnoses.ts';

const diagnosis = { reason: 'Timeout', field: 'readinessProbe', finding: 'it is slow', remedy: 'wait' } as const;

t.test('the parts of a diagnosis outlive the kubelet, and go with the diagnosis', async (t) => {
  const first = new PodDiagnoses({});
  first.set(undefined, {}, 'ProbeFailed', diagnosis, 'web', 0);

  const second = new PodDiagnoses({ status: { conditions: first.conditions } });
  const reported = diagnosisOf({ status: { conditions: second.conditions } }, 'ProbeFailed', 'web');
  t.strictSame(reported, { ...diagnosis, time: '1970-01-01T00:00:00Z' });
  second.clear('ProbeFailed', 'web');
  t.strictSame(second.conditions, []);
});

t.test('the parts hold nothing but the texts of the messages, and are bounded', async (t) => {
  const diagnoses = new PodDiagnoses({});
  t.strictSame(diagnoses.conditions, []);
  for (let index = 0; index < 250; index++)
    diagnoses.set(undefined, {}, 'ProbeFailed', { ...diagnosis, finding: 'x'.repeat(5000), more: 'y' }, `c${index}`);
  const parts = JSON.parse(diagnoses.conditions.at(-1).message);
  t.strictSame([parts.length, parts[0]], [200, { field: 'readinessProbe', finding: 'x'.repeat(600), remedy: 'wait' }]);
});

t.test('parts that have outlived their diagnosis say nothing, and are dropped', async (t) => {
  const pod = { status: { conditions: [partsCondition([diagnosis])] } };
  t.equal(diagnosisOf(pod, 'ProbeFailed', 'web'), undefined);
  t.strictSame(new PodDiagnoses(pod).conditions, []);
});
