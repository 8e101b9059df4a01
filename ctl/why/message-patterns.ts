// The messages from which `why` takes a fact, because no field has it: those that Kubernetes defines, and those of other programs.
// Never add words of Balsa's own. Carry that fact in a field, or call the function that knows it. Applications' logs are read in output/.
export const messagePatterns = {
  /** The API's refusals of a pod. A controller reports all of them with the reason FailedCreate. */
  refusal: {
    quotaExceeded: /exceeded quota: ([^,]+), (.*)/s,
    quotaNeedsResources: /failed quota: ([^:]+): (.*)/s,
    quotaAndRequest: /(?:exceeded|failed) quota: ([^,:]+)(?:, requested: (\S+),)?/,
    limitRange: /((?:(?:minimum|maximum) \S+ usage|\S+ max limit to request ratio) per .*?)\]?$/s,
    podSecurity: /violates PodSecurity "([^"]+)": (.*)/s,
    betweenViolations: /(?<=\)), /,
    webhookDown: /failed calling webhook "([^"]+)": (?:failed to call webhook: )?(.*)/s,
    webhook: /webhook "([^"]+)"/,
    policyAndBinding: /ValidatingAdmissionPolicy '([^']+)' with binding '([^']+)'/,
    denied: /(admission webhook "[^"]+"|\w*[pP]olicy '[^']+').*? denied (?:the )?request:? ?(.*)/s,
    noServiceAccount: /serviceaccount "([^"]+)" not found/,
    noPriorityClass: /no PriorityClass/,
    noRuntimeClass: /RuntimeClass/,
    longName: /must be no more than 63/,
    requestAboveLimit: /less than or equal to \S+ limit/,
    nameTaken: /already exists/,
    any: /^(?:Error creating(?: job)?: )?(?:pods? "[^"]*" is forbidden: )?(.*)/s,
  },
  /** The scheduler's summary in the condition PodScheduled. */
  unschedulable: {
    noNodes: /no nodes available/,
    noStorage: /did not have enough free storage/,
    insufficient: /Insufficient/,
    volumeAffinity: /PersistentVolume's node affinity/,
    affinity: /affinity|selector/,
    taint: /taint/,
    aboutPreemption: /( no new claims to deallocate,)? preemption: .*/s,
  },
  /** The kubelet's events, whose reasons do not name the probe. */
  probe: {
    startupProbe: { failed: /^Startup probe/, killed: /failed startup probe/ },
    livenessProbe: { failed: /^Liveness probe/, killed: /failed liveness probe/ },
    readinessProbe: { failed: /^Readiness probe/ },
    beforeOutput: /^\w+ probe (failed|errored[^:]*): ?/,
  },
  /** The kubelet's texts about an image. They choose what is quoted. */
  pull: {
    withError: /ErrImagePull: /,
    event: /^Failed to pull/,
    beforeError: /^.*(ErrImagePull: |rpc error: code = \w+ desc = )/,
  },
  /** Every failed attachment has the same reason. */
  multiAttach: /^Multi-Attach/,
  /** Only the message of a namespace's condition names the resources that remain. */
  remainingResources: /(\S+?)\.? has \d+ resource/g,
  conflict: /the object has been modified/,
  /** An external provisioner's event. */
  accessModes: /ReadWriteOnce|ReadWriteMany/,
  /** What an ACME server has answered. */
  acme: { rateLimited: /rate.?limit|too many/i, caa: /\bCAA\b/ },
  /** The runtime's errors, which the CRI passes on without a code. */
  runtime: {
    noProgram: /executable file.* not found/,
    refused: /inside namespace.*connection refused/s,
    hungUp: /reset by peer|broken pipe/,
  },
  /** The program that connects from within a pod. */
  connectionRefused: /refused/i,
} as const;
