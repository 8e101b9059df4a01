// The commands that both balsactl and kubectl have, and for each the flags and argument forms that only kubectl supports.
import { existsSync } from 'node:fs';

export interface Invocation {
  /** The arguments before `--`. */
  readonly operands: readonly string[];
  /** Returns the values of a flag, given its long name. */
  valuesOf(flag: string): readonly string[];
}

export interface SharedCommand {
  /** The flags that only kubectl has, separated by spaces. */
  readonly flags: string;
  /** The values of `-o` that only kubectl takes. Undefined: kubectl has no `-o`. */
  readonly formats?: RegExp;
  /** If true, the command accepts `-n` and ignores it. */
  readonly ignoresNamespace?: boolean;
  /** Maps kubectl's spelling of a flag to balsactl's. An empty string drops the flag, because it is balsactl's default behaviour. */
  readonly synonyms?: Readonly<Record<string, string>>;
  /** Maps balsactl's spelling to kubectl's. */
  readonly inKubectl?: Readonly<Record<string, string>>;
  /** If the arguments have a form that only kubectl supports, returns its description for the error, such as `several objects`. */
  readonly form?: (invocation: Invocation) => string | false;
}

export const globalFlags = `--as --as-group --as-uid --as-user-extra --cache-dir --certificate-authority --client-certificate
  --client-key --cluster --disable-compression --insecure-skip-tls-verify --kuberc --log-flush-frequency --match-server-version
  --password --profile --profile-output --request-timeout -s --tls-server-name --token --user --username -v --v --vmodule
  --warnings-as-errors`;

const objectFormats = /^(k?yaml$|name$|jsonpath|(go-)?template)/;
const files = '-f --filename -k --kustomize -R --recursive';
const printing = '--allow-missing-template-keys --template --show-managed-fields';
const selection = `${files} -l --selector`;
const deletion = '--cascade --force --grace-period --timeout --wait';
const session = '--pod-running-timeout -q --quiet';
const metrics = '--no-headers -l --selector --sort-by --show-swap --use-protocol-buffers';

function severalObjects({ operands }: Pick<Invocation, 'operands'>): string | false {
  const [first] = operands;
  if (first === undefined) return false;
  return (first.includes(',') || operands.length > (first.includes('/') ? 1 : 2)) && 'several objects';
}

const severalOrAll = ({ operands }: Invocation): string | false =>
  operands.length === 1 && !operands[0]!.includes('/') ? 'a resource without a name' : severalObjects({ operands });

const named = ({ operands }: Invocation): string | false => operands.length > 0 && 'a name';

const metadataChange: SharedCommand = {
  flags: `${selection} ${printing} --all -A --all-namespaces --dry-run --field-manager --field-selector --list --local --resource-version`,
  formats: objectFormats,
  form({ operands }) {
    const firstChange = operands.findIndex((word) => /=|-$/.test(word));
    return firstChange > 0 && severalObjects({ operands: operands.slice(0, firstChange) });
  },
};

const rolloutChange: SharedCommand = {
  flags: `${selection} ${printing} --field-manager`,
  formats: objectFormats,
  form: severalOrAll,
};

const kubeconfigChange: SharedCommand = {
  flags: '--set-raw-bytes',
  form: ({ operands: [name = ''] }) =>
    /^(current-context$|(clusters|contexts|users|preferences)(\.|$))/.test(name) && 'a field of the kubeconfig',
};

export const sharedCommands: ReadonlyMap<string, SharedCommand> = new Map(
  Object.entries<SharedCommand>({
    get: {
      flags: `${files} ${printing} --chunk-size --ignore-not-found --output-watch-events --raw --server-print --show-kind --sort-by
        --subresource --watch-only`,
      formats: /^(kyaml$|custom-columns|(go-)?template|jsonpath-)/,
    },
    describe: { flags: `${files} --chunk-size --show-events` },
    explain: {
      flags: '--api-version -R',
      formats: /^plaintext/,
      ignoresNamespace: true,
      synonyms: { '-R': '--recursive' },
    },
    events: { flags: `${printing} --chunk-size --no-headers`, formats: objectFormats },
    apply: {
      flags: `${selection} ${printing} ${deletion} --all --field-manager --force-conflicts --openapi-patch --overwrite --prune
        --prune-allowlist --server-side --subresource --validate`,
      formats: objectFormats,
      synonyms: { '--server-side': '', '--force-conflicts': '--force', '--dry-run=server': '--dry-run' },
      // kubectl's --force deletes the object and creates it again.
      inKubectl: { '--force': '--server-side --force-conflicts', '--dry-run': '--dry-run=server' },
      form: ({ operands: [first = ''], valuesOf }) =>
        first.endsWith('-last-applied')
          ? first
          : valuesOf('--filename').some((path) => /^https?:\/\/|\.(ya?ml|json),|\*/.test(path) && !existsSync(path)) &&
            'a URL, list or pattern in -f',
    },
    edit: {
      flags: `${files} ${printing} --field-manager --output-patch --save-config --subresource --validate --windows-line-endings`,
      formats: objectFormats,
      form: severalOrAll,
    },
    label: metadataChange,
    annotate: metadataChange,
    delete: {
      flags: `${files} ${deletion} --all -A --all-namespaces --dry-run --field-selector --ignore-not-found -i --interactive --now --raw`,
      formats: /^name$/,
      synonyms: { '--wait=false': '', '--now': '--grace-period=1', '--grace-period=-1': '' },
    },
    scale: {
      flags: `${selection} ${printing} --all --current-replicas --dry-run --resource-version --timeout`,
      formats: objectFormats,
      form: severalObjects,
    },
    'rollout status': {
      flags: `${selection} --revision -w --watch`,
      synonyms: { '-w': '', '--watch': '', '-w=false': '--no-watch', '--watch=false': '--no-watch' },
      inKubectl: { '--no-watch': '--watch=false' },
      form: severalOrAll,
    },
    'rollout history': { flags: `${selection} ${printing} --revision`, formats: objectFormats, form: severalOrAll },
    'rollout undo': { flags: `${selection} ${printing} --dry-run`, formats: objectFormats, form: severalOrAll },
    'rollout restart': rolloutChange,
    'rollout pause': rolloutChange,
    'rollout resume': rolloutChange,
    logs: {
      flags: `--all-containers --all-pods --ignore-errors --insecure-skip-tls-verify-backend --limit-bytes --max-log-requests
        --pod-running-timeout --prefix --since-time`,
      synonyms: { '--tail=-1': '', '--since=0s': '' },
    },
    exec: { flags: `${session} -f --filename` },
    attach: {
      flags: `${session} --detach-keys`,
      form: ({ operands }) => operands.length === 2 && 'a resource and a name',
    },
    run: {
      flags: `${files} ${printing} ${deletion} ${session} --annotations --attach --command --detach-keys --dry-run --expose
        --field-manager --image-pull-policy -l --labels --leave-stdin-open --override-type --overrides --port --privileged --save-config`,
      formats: objectFormats,
    },
    'port-forward': {
      flags: '--pod-running-timeout',
      form: ({ operands, valuesOf }) =>
        operands.slice(1).some((ports) => /^(\d*:)?[a-z]/.test(ports))
          ? "a port's name"
          : valuesOf('--address').some((list) => list.includes(',')) && 'several addresses',
    },
    'top nodes': { flags: `${metrics} --show-capacity`, ignoresNamespace: true, form: named },
    'top pods': { flags: `${metrics} --containers --field-selector --sum`, form: named },
    'config set': kubeconfigChange,
    'config unset': kubeconfigChange,
    'plugin list': { flags: '--name-only' },
  }),
);
