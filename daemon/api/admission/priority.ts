import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { priorityclasses } from '../../apimachinery/types/resources.ts';
import type { PriorityClass } from '../../apimachinery/types/scheduling-v1.ts';
import type { Registry } from '../registry/registry.ts';
import { setOrDelete } from '../resources/status-separation.ts';
import type { AdmissionPlugin } from './admission.ts';
import { refusal } from './admission.ts';

/** Turns a pod's priority class, or the global default, into the number that the scheduler compares. */
export function priority(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'Priority',
    operations: ['CREATE', 'UPDATE'],
    resources: ['pods'],
    async admit(request) {
      const { spec } = request.object as Pod;
      if (request.old !== undefined) {
        // A client that replaces a pod may omit the fields that this plugin filled in.
        const before = (request.old as Pod).spec;
        if (spec === before) return;
        setOrDelete(spec, 'priority', spec.priority ?? before.priority);
        setOrDelete(spec, 'preemptionPolicy', spec.preemptionPolicy ?? before.preemptionPolicy);
        return;
      }
      const classes = registry().require('scheduling.k8s.io', 'v1', 'priorityclasses');
      let chosen: PriorityClass | undefined;
      if (spec.priorityClassName) {
        const stored =
          registry().objects.cached(classes, spec.priorityClassName) ??
          (await registry().objects.current(classes, spec.priorityClassName));
        if (stored === undefined) {
          throw refusal(request, `no PriorityClass with name ${spec.priorityClassName} was found`);
        }
        chosen = stored.object as PriorityClass;
      } else {
        chosen = defaultClass(registry());
        if (chosen !== undefined) spec.priorityClassName = chosen.metadata!.name!;
      }
      const value = chosen?.value ?? 0;
      if (spec.priority !== undefined && spec.priority !== value) {
        throw refusal(
          request,
          `the integer value of priority (${spec.priority}) must not be provided in pod spec; priority admission controller computed ${value} from the given PriorityClass name`,
        );
      }
      spec.priority = value;
      const policy = chosen?.preemptionPolicy ?? 'PreemptLowerPriority';
      if (spec.preemptionPolicy !== undefined && spec.preemptionPolicy !== policy) {
        throw refusal(
          request,
          `the string value of PreemptionPolicy (${spec.preemptionPolicy}) must not be provided in pod spec; priority admission controller computed ${policy} from the given PriorityClass name`,
        );
      }
      spec.preemptionPolicy = policy;
    },
  };
}

/** The lowest, should there be several. */
function defaultClass(registry: Registry): PriorityClass | undefined {
  return registry
    .allCached(priorityclasses)
    .filter((candidate) => candidate.globalDefault)
    .sort((a, b) => (a.value ?? 0) - (b.value ?? 0))[0];
}

/** There is one default at most, and the system's own classes stay. */
export function priorityClasses(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'PriorityClasses',
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    resources: ['priorityclasses.scheduling.k8s.io'],
    validate(request) {
      const { operation, name, object } = request;
      if (operation === 'DELETE' && name.startsWith('system-'))
        throw refusal(request, 'this is a system priority class and cannot be deleted');
      const other = (object as PriorityClass | undefined)?.globalDefault && defaultClass(registry())?.metadata.name;
      if (other && other !== name)
        throw refusal(request, `PriorityClass ${other} is already marked as default. Only one default can exist`);
    },
  };
}
