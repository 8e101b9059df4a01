import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { projectFiles, root } from './pages.ts';

const page = 'docs/internals/trusted-inputs.md';
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

/** A string that begins with `<domain>/<name>`, an index into labels or annotations, and a constant that is named as a key. */
const keyForms = [
  /(?<=['"`])(?:[a-z0-9-]+\.)+[a-z]+\/[\w.-]*(?=['"`$=])/g,
  /(?<=(?:[lL]abels|[aA]nnotations)(?:\?\.)?\[')[\w.-]+(?=')/g,
  /(?<=(?:Label|Annotation|Finalizer) = ')[\w.-]+(?=')/g,
];

/** Strings of those forms that are no key of an API object. */
const otherNames: Readonly<Record<string, RegExp>> = {
  'API versions': /\/v\d|\.k8s\.io\/$/,
  'kinds and resources':
    /\.k8s\.io\/[a-zA-Z]+$|^helm\.(sh|cattle\.io)\/[A-Z]|^deployment\.apps\/|^upgrade\.cattle\.io\/$/,
  'bare domains': /^(balsa\.io|balsa\.local|kubernetes\.io|docker\.io)\/$/,
  examples: /example\.com\/|^acme\.io\/|^web\.balsa\.io\//,
  'types of Secrets':
    /^(bootstrap\.)?kubernetes\.io\/(token|tls|basic-auth|ssh-auth|docker\w+|service-account-token)$|^balsa\.io\/acme-order$/,
  'volume plugins':
    /^kubernetes\.io\/(configmap|csi|downward-api|empty-dir|host-path|image|local-volume|nfs|projected|secret)$/,
  provisioners:
    /^(balsa|rancher)\.io\/local-path$|^kubernetes\.io\/no-provisioner$|^microk8s\.io\/hostpath$|^openebs\.io\/local$/,
  signers: /^kubernetes\.io\/(kube-apiserver-(client|serving)|kubelet-serving|legacy-unknown)/,
  'controllers and classes':
    /^balsa\.io\/(gateway|pool)$|^traefik\.io\/ingress-controller$|^kubernetes\.io\/job-controller$/,
  'application protocols': /^kubernetes\.io\/(h2c|wss?)$/,
  'audit annotations, token extras and bookmarks':
    /^(authentication\.kubernetes\.io|(apiserver\.)?k8s\.io|(call|failed-open\.plugins)\.balsa\.io)\/|admission\.k8s\.io\//,
  "the runtime's and drivers' own": /^(io\.)?containerd\.|^org\.opencontainers\.|^csi\.storage\.k8s\.io\//,
  'a kubeconfig extension and a match condition': /^balsa\.io\/(control|import)$/,
  'labels of metrics': /^(key|label)$/,
};

const sources = ['daemon', 'ctl']
  .flatMap((directory) => projectFiles(directory))
  .filter((path) => path.endsWith('.ts') && !/\.test\.ts$|\/testing\/|^daemon\/apimachinery\/types\//.test(path))
  .map((path) => ({ path, text: read(path) }));

/** The code in the first column of each table that lists keys. A final `*` stands for any rest. */
const listed = [...read(page).matchAll(/^\| (`[^|]*)\|/gm)].flatMap(([, cell = '']) =>
  [...cell.matchAll(/`([^`]+)`/g)].map(([, key = '']) => key),
);

t.test('the table has every label and annotation that the source names', async (t) => {
  const isListed = (key: string): boolean =>
    listed.some((one) => (one.endsWith('*') ? key.startsWith(one.slice(0, -1)) : key === one));
  const missing = sources.flatMap(({ path, text }) =>
    keyForms
      .flatMap((form) => text.match(form) ?? [])
      .filter((key) => !isListed(key) && !Object.values(otherNames).some((pattern) => pattern.test(key)))
      .map((key) => `${path}: ${key}`),
  );
  t.strictSame([...new Set(missing)], [], `add a row to ${page}: who can write the key, and what confines it`);
});

t.test('the source names every key of the table', async (t) => {
  // The type of the condition `balsa.io/SetUpFailed` is put together from its topic.
  const stemOf = (key: string): string => key.replace(/^(spec|status)\.|^balsa\.io\/(?=SetUpFailed$)|\*$/g, '');
  // A comment may outlive the code that used its key.
  const code = sources.map(({ text }) => text.replace(/^ *(\/\/|\/?\*).*$/gm, ''));
  t.strictSame(
    listed.filter((key) => !code.some((text) => text.includes(stemOf(key)))),
    [],
  );
});
