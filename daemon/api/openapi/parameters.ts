/** A parameter of an operation, but for its body. */
export interface Parameter {
  readonly name: string;
  readonly in: 'query' | 'path';
  readonly type: 'string' | 'boolean' | 'integer';
  readonly description: string;
}

const queries = {
  allowWatchBookmarks: ['boolean', 'Send BOOKMARK events.'],
  command: ['string', 'The program to run, then each of its arguments.'],
  container: ['string', 'Which container, where the pod has several.'],
  continue: ['string', 'Token of the page to continue from.'],
  dryRun: ['string', 'All: process the request and store nothing.'],
  fieldManager: ['string', 'Who makes the change, for managed fields.'],
  fieldSelector: ['string', 'Which objects, by their fields.'],
  fieldValidation: ['string', 'What to do about unknown or duplicate fields: Ignore, Warn or Strict.'],
  follow: ['boolean', 'Go on with what is logged later.'],
  force: ['boolean', 'Take over fields that others manage (apply only).'],
  gracePeriodSeconds: ['integer', 'How long the object may take to end; 0 ends it at once.'],
  ignoreStoreReadErrorWithClusterBreakingPotential: ['boolean', 'Delete even what cannot be read.'],
  insecureSkipTLSVerifyBackend: ['boolean', "Do not check the kubelet's certificate."],
  labelSelector: ['string', 'Which objects, by their labels.'],
  limit: ['integer', 'The most objects of one page.'],
  limitBytes: ['integer', 'The most bytes to send.'],
  orphanDependents: ['boolean', 'Superseded by propagationPolicy.'],
  path: ['string', 'The path to pass on.'],
  ports: ['integer', 'The ports to forward.'],
  pretty: ['string', 'Indents the output when true.'],
  previous: ['boolean', 'Of the run before the present one.'],
  propagationPolicy: ['string', 'What becomes of dependents: Orphan, Background or Foreground.'],
  resourceVersion: ['string', 'The version to read at or to watch from.'],
  resourceVersionMatch: ['string', 'How resourceVersion binds: Exact or NotOlderThan.'],
  sendInitialEvents: ['boolean', 'Start a watch with the objects that are there.'],
  shardSelector: ['string', 'Only objects whose UID or namespace has a hash in these ranges.'],
  sinceSeconds: ['integer', 'Only what is at most so old.'],
  stderr: ['boolean', 'Send the standard error.'],
  stdin: ['boolean', 'Take the standard input.'],
  stdout: ['boolean', 'Send the standard output.'],
  stream: ['string', 'All, Stdout or Stderr.'],
  tailLines: ['integer', 'Only so many of the last lines.'],
  timeoutSeconds: ['integer', 'When to end the call.'],
  timestamps: ['boolean', 'Begin each line with its time.'],
  tty: ['boolean', 'Use a terminal.'],
  watch: ['boolean', 'Stream changes.'],
} as const satisfies Record<string, readonly [Parameter['type'], string]>;

export const inQuery = (...names: (keyof typeof queries)[]): Parameter[] =>
  names.map((name) => ({ name, in: 'query', type: queries[name][0], description: queries[name][1] }));

/** Returns the parameters that a path has in braces. */
export const inPath = (path: string): Parameter[] =>
  [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name: name!,
    in: 'path',
    type: 'string',
    description: `${name} of the object`,
  }));

export const writeParameters: readonly Parameter[] = inQuery('dryRun', 'fieldManager', 'fieldValidation');

export const deleteParameters: readonly Parameter[] = inQuery(
  'dryRun',
  'gracePeriodSeconds',
  'ignoreStoreReadErrorWithClusterBreakingPotential',
  'orphanDependents',
  'propagationPolicy',
);

/** Which objects a request is about. */
export const selectionParameters: readonly Parameter[] = inQuery(
  'continue',
  'fieldSelector',
  'labelSelector',
  'limit',
  'resourceVersion',
  'resourceVersionMatch',
  'sendInitialEvents',
  'shardSelector',
  'timeoutSeconds',
);

export const listParameters: readonly Parameter[] = [
  ...selectionParameters,
  ...inQuery('allowWatchBookmarks', 'watch'),
];

/** The query parameters of the connecting subresources, such as `exec`. */
export const connectionParameters: Readonly<Record<string, readonly Parameter[]>> = {
  attach: inQuery('container', 'stderr', 'stdin', 'stdout', 'tty'),
  exec: inQuery('command', 'container', 'stderr', 'stdin', 'stdout', 'tty'),
  log: inQuery(
    'container',
    'follow',
    'insecureSkipTLSVerifyBackend',
    'limitBytes',
    'previous',
    'sinceSeconds',
    'stream',
    'tailLines',
    'timestamps',
  ),
  portforward: inQuery('ports'),
  proxy: inQuery('path'),
};
