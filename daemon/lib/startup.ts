/** Given to the steps of a node's start that wait for other nodes, for as long as that takes. */
export interface Startup {
  /** The start is given up: the step throws. */
  readonly signal?: AbortSignal;
  /** Told what the step waits for, in one line for the user. */
  readonly onWaiting?: (status: string) => void;
}
