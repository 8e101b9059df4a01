// Reports the edits that users have made to the old distribution's own objects, such as k3s's CoreDNS, and that
// `balsactl migrate import` does not carry over.
import { isObject } from '../../../daemon/apimachinery/json-value.ts';
import type { ConfigMap } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, serviceaccounts } from '../../../daemon/apimachinery/types/resources.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { corednsEdits, isTuning } from '../edits/corefile.ts';
import { editedFields, withoutInstaller } from '../edits/edited-fields.ts';
import { unhonouredLocalPathConfig } from '../edits/local-storage.ts';
import { objectsOf } from '../export-file.ts';
import { settingsLeftOn } from '../node-settings.ts';
import { accessChanges, expectedPolicyOf, oldPolicyOf } from '../rbac/access.ts';
import { defaultPolicy, isOfComponent, isRbac, withRightsOfComponents } from '../rbac/policy.ts';
import { k3sUpgrades, type ReplacedPart } from '../replaced-parts.ts';
import { describeObject, type Rule, type Survey } from './finding.ts';

/**
 * Edits of these kinds are not listed, because kubelets and drivers recreate the objects. Edits of Nodes
 * are listed by the rule `node-setting`.
 */
const reported =
  /^(Node|Pod|CSINode|VolumeAttachment|CSIStorageCapacity|ResourceSlice|ResourceClaim|PodCertificateRequest)$/;
/** For each k3s Addon, the objects without which its feature counts as turned off. */
const vitalObjects: Readonly<Record<string, readonly string[]>> = {
  coredns: ['Deployment kube-system/coredns', 'Service kube-system/kube-dns', 'ConfigMap kube-system/coredns'],
  'local-storage': [
    'Deployment kube-system/local-path-provisioner',
    'StorageClass local-path',
    'ConfigMap kube-system/local-path-config',
  ],
  'metrics-apiservice': ['APIService v1beta1.metrics.k8s.io'],
  'metrics-server-deployment': ['Deployment kube-system/metrics-server'],
  'metrics-server-service': ['Service kube-system/metrics-server'],
  traefik: ['HelmChart kube-system/traefik', 'Service kube-system/traefik'],
};

const replacedObjects = ({ fates }: Survey, only?: ReplacedPart) =>
  fates.objects
    .filter(({ fate }) => fate.is === 'replaced' && fate.part === (only ?? fate.part))
    .map(({ object }) => object);

const corefileLines = (survey: Survey): string[] =>
  replacedObjects(survey)
    .filter((object) => describeObject(object) === 'ConfigMap kube-system/coredns')
    .flatMap((map) => corednsEdits(map as ConfigMap, objectsOf(survey.exported, nodes)));

function editsLeftBehind({ fates, exported }: Survey): string[] {
  return fates.objects.flatMap(({ object, fate }) => {
    if (fate.is === 'moves' || reported.test(object.kind ?? '')) return [];
    if (fate.is === 'replaced' && fate.part === k3sUpgrades) return [];
    const fields = editedFields(withoutInstaller(object, exported.source.distribution));
    return fields.length === 0 ? [] : `${describeObject(object)}: ${fields.join(', ')}`;
  });
}

/** Whether the old cluster uses RBAC. kube-apiserver creates the default roles only if it does. */
const usesRbac = (fates: Survey['fates']): boolean =>
  [...oldPolicyOf(fates).keys()].some((name) => name.startsWith('ClusterRole system:controller:'));

function deletedDefaults({ fates }: Survey): string[] {
  const present = new Set(fates.objects.map(({ object }) => describeObject(object)));
  const ofAddons = fates.objects
    .filter(({ object }) => object.kind === 'Addon')
    .flatMap(({ object }) => own(vitalObjects, object.metadata?.name ?? '') ?? []);
  // A component's role counts as deleted only if its binding exists, and vice versa. If both are missing, the old
  // cluster may be of a release that never had them.
  const hasPartner = (name: string): boolean =>
    present.has(name.includes('Binding ') ? name.replace('Binding ', ' ') : name.replace(' ', 'Binding '));
  const ofRbac = [...(usesRbac(fates) ? defaultPolicy() : [])]
    .filter(([name, object]) => (isOfComponent(object) ? hasPartner(name) : !name.endsWith('metrics-reader')))
    .map(([name]) => name);
  return [...ofAddons, ...ofRbac].filter((name) => !present.has(name));
}

/** The ServiceAccount, ConfigMaps and Secrets that a pod's spec names, each as a kind and a name. */
function referencesIn(value: unknown, field = ''): (readonly [string, unknown])[] {
  if (field === 'serviceAccountName') return [['ServiceAccount', value]];
  if (isObject(value) && field.startsWith('configMap')) return [['ConfigMap', value['name']]];
  if (isObject(value) && field.startsWith('secret')) return [['Secret', value['name'] ?? value['secretName']]];
  return typeof value === 'object' ? Object.entries(value ?? {}).flatMap(([key, item]) => referencesIn(item, key)) : [];
}

function usersOfReplaced(survey: Survey): string[] {
  const gone = new Set(replacedObjects(survey).map(describeObject));
  return survey.workloads.flatMap(({ object, spec }) =>
    referencesIn(spec)
      .filter(([, name]) => name !== 'kube-root-ca.crt' && name !== 'extension-apiserver-authentication')
      .map(([kind, name]) => `${kind} ${object.metadata?.namespace}/${name}`)
      .filter((name) => gone.has(name))
      .map((name) => `${describeObject(object)}: ${name}`),
  );
}

export const editRules: readonly Rule[] = [
  {
    id: 'changed-access',
    severity: 'attention',
    what: "These rights change, because Balsa's default roles and bindings differ from the old cluster's",
    wayOut:
      'to keep a default role or binding as it is, give it the annotation rbac.authorization.kubernetes.io/autoupdate=false before the export, or edit it afterwards',
    find: ({ fates }) => (usesRbac(fates) ? accessChanges(fates, expectedPolicyOf(fates)) : []),
  },
  {
    id: 'no-rbac',
    severity: 'attention',
    what: 'The old cluster does not enforce RBAC. In Balsa, all users and these accounts have only the rights of their bindings',
    wayOut: 'bind roles to those that use the API',
    find: ({ fates, moving }) => (usesRbac(fates) ? [] : objectsOf(moving, serviceaccounts).map(describeObject)),
  },
  {
    id: 'component-config',
    severity: 'attention',
    what: "These configure the old cluster's components, and are not read",
    wayOut: 'give Balsa the options that you have set there: see docs/reference/configuration.md',
    find: (survey) =>
      replacedObjects(survey)
        .map(describeObject)
        .filter((name) =>
          /^(ConfigMap kube-system\/(kubeadm-config|kubelet-config|kube-proxy|worker-config)|ClusterConfig )/.test(
            name,
          ),
        ),
  },
  {
    id: 'component-role',
    severity: 'attention',
    what: "These move, and also get the rules and subjects that Balsa's own components need",
    wayOut: 'to turn a component off, use --disable',
    find: ({ moving }) =>
      moving.resources
        .flatMap(({ objects }) => objects.filter((one) => isRbac(one) && withRightsOfComponents(one) !== one))
        .map(describeObject),
  },
  {
    id: 'edited-corefile',
    severity: 'fails',
    what: "These edits of CoreDNS's Corefile do not move",
    wayOut: 'put them into the ConfigMap kube-system/coredns-custom: see docs/guide/networking.md',
    find: (survey) => corefileLines(survey).filter((line) => !isTuning(line)),
  },
  {
    id: 'edited-default',
    severity: 'attention',
    what: 'These edits do not move, because Balsa replaces their objects',
    wayOut:
      'where Balsa has such an object, repeat the edit after the import. To keep the program itself, see docs/guide/replacing-parts.md',
    find: (survey) => [
      ...editsLeftBehind(survey),
      ...corefileLines(survey)
        .filter(isTuning)
        .map((line) => `ConfigMap kube-system/coredns: ${line}`),
    ],
  },
  {
    id: 'deleted-default',
    severity: 'attention',
    what: 'The old cluster lacks these, and Balsa has them, or a part in their place',
    wayOut:
      'turn a part off with --disable. Empty a role or binding, and give it the annotation rbac.authorization.kubernetes.io/autoupdate=false',
    find: deletedDefaults,
  },
  {
    id: 'local-path-config',
    severity: 'attention',
    what: 'New volumes do not follow these parts of the ConfigMap kube-system/local-path-config',
    wayOut: "set the path in a StorageClass, or install Rancher's provisioner",
    find: ({ exported }) => unhonouredLocalPathConfig(exported),
  },
  {
    id: 'needs-replaced-object',
    severity: 'fails',
    what: 'These use an object of the distribution that does not move',
    wayOut: 'give them a copy of their own before the export',
    find: usersOfReplaced,
  },
  {
    id: 'node-setting',
    severity: 'attention',
    what: 'These settings of nodes do not move',
    wayOut: 'set those that you still need with kubectl after the import',
    find: ({ exported }) =>
      objectsOf(exported, nodes).flatMap((node) =>
        settingsLeftOn(node).map((path) => `${describeObject(node)}: ${path}`),
      ),
  },
  {
    id: 'upgrade-plan',
    severity: 'attention',
    what: 'These would run k3s-upgrade, and stay behind',
    wayOut: 'remove them from your manifests, and use balsactl upgrade',
    find: (survey) => replacedObjects(survey, k3sUpgrades).map(describeObject),
  },
];
