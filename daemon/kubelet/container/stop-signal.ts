// A container's `lifecycle.stopSignal`, on its way to the runtime and back.
import { stopSignals } from '../../apimachinery/stop-signals.ts';
import type { Container } from '../../apimachinery/types/core-v1.ts';
import type { ContainerStatus } from '../runtime/runtime.ts';
import { annotations } from './labels.ts';

export const criStopSignal = ({ lifecycle }: Container): number => stopSignals.indexOf(lifecycle?.stopSignal ?? '') + 1;

/** The container's own signal, if the runtime does not report it, and so may have ignored CRI's field. */
export const unconfirmedStopSignal = (status: ContainerStatus): string | undefined =>
  status.stopSignal ? undefined : status.annotations[annotations.stopSignal];

/** The signal that the container is going to get. Undefined: the image's, which the runtime does not name. */
export const effectiveStopSignal = (status: ContainerStatus): string | undefined =>
  unconfirmedStopSignal(status) ?? stopSignals[status.stopSignal - 1];
