import t from 'tap';
import { componentsAnnotation } from '../../apimachinery/balsa/component-report.ts';
import { node, pod } from '../../apimachinery/testing/objects.ts';
import { nodeProblems } from './node-conditions.ts';

/** The types of the problems; faults with an exclamation mark. */
function problemsOf({ conditions = {}, pods, ...fields }) {
  const subject = node('a', fields);
  subject.status.conditions = Object.entries({ Ready: 'True', ...conditions }).map(([type, status]) => ({
    type,
    status,
  }));
  return nodeProblems(subject, pods)
    .map(({ type, isFault }) => type + (isFault ? '!' : ''))
    .join(' ');
}

const taints = (...keys) => keys.map((key) => ({ key, effect: 'NoSchedule' }));
const podsWith = (addressed, waiting = 0) =>
  Array.from({ length: addressed + waiting }, (_, index) =>
    pod(`p${index}`, {}, {}, index < addressed ? { podIP: `10.0.0.${index + 2}` } : {}),
  );
const components = [{ name: 'dns', state: 'unhealthy', restarts: 0, message: '' }];
const degraded = {
  conditions: { ComponentsDegraded: 'True' },
  annotations: { [componentsAnnotation]: JSON.stringify({ total: 9, components }) },
};

t.test('what is a fault, and what is only told', async (t) => {
  for (const [expected, fields] of [
    ['', { conditions: { DiskPressure: 'False', EtcdIsVoter: 'True', KernelReady: 'True' }, taints: taints('gpu') }],
    ['DiskPressure!', { conditions: { DiskPressure: 'True' }, taints: taints('node.kubernetes.io/disk-pressure') }],
    ['NotReady! PIDPressure!', { conditions: { Ready: 'False', PIDPressure: 'True' } }],
    ['NotReady!', { conditions: { Ready: 'Unknown', PodNetworkDegraded: 'True' } }],
    ['KernelDeadlock! SysctlChanged', { conditions: { SysctlChanged: 'True', KernelDeadlock: 'True' } }],
    ['StorageReady', { conditions: { StorageReady: 'False' } }],
    ['balsa.io/ReleaseTooOld!', { taints: taints('balsa.io/ReleaseTooOld') }],
    ['Cordoned', { unschedulable: true, taints: taints('node.kubernetes.io/unschedulable') }],
    ['node.kubernetes.io/out-of-service', { taints: taints('node.kubernetes.io/out-of-service') }],
    [
      'node.cloudprovider.kubernetes.io/uninitialized!',
      { taints: taints('node.cloudprovider.kubernetes.io/uninitialized') },
    ],
    ['TooManyPods', { capacity: { pods: '2' }, pods: podsWith(2) }],
    ['', { capacity: { pods: '2' }, pods: [...podsWith(1), pod('ended', {}, {}, { phase: 'Failed' })] }],
    ['PodRangeFull', { podCIDRs: ['10.0.0.0/29'], pods: podsWith(5) }],
    ['PodRangeFull!', { podCIDRs: ['10.0.0.0/29'], pods: podsWith(5, 1) }],
    ['', { podCIDRs: ['10.0.0.0/29'], pods: podsWith(7) }],
    ['ComponentsDegraded!', degraded],
    ['', { ...degraded, annotations: { [componentsAnnotation]: '{"total":1,"components":[null]}' } }],
  ])
    t.equal(problemsOf(fields), expected, expected);
});
