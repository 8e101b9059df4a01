// A signer takes the pod, the service account and the node of a PodCertificateRequest as proven, and a kubelet takes its status
// for the signer's answer. Neither check can be turned off.
import { equalJson } from '../../apimachinery/json-value.ts';
import { isMirrorPod } from '../../apimachinery/mirror-pod.ts';
import type { PodCertificateRequest } from '../../apimachinery/types/certificates-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import { nodeNameOf } from '../authorization/node.ts';
import type { Registry } from '../registry/registry.ts';
import { invalid } from '../status-errors.ts';
import { type Errors, forbidden } from '../validation/field-error.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';
import { maySign } from './certificates.ts';

const resources = ['podcertificaterequests.certificates.k8s.io'];

/** Only users who may `sign` for a signer can answer its requests. */
export const podCertificateSigning = (authorizer: () => AuthorizerChain): AdmissionPlugin => ({
  name: 'PodCertificateSigning',
  operations: ['UPDATE'],
  resources,
  async validate(request) {
    const [object, old] = [request.object, request.old] as [PodCertificateRequest, PodCertificateRequest];
    if (equalJson(object.status ?? {}, old.status ?? {})) return;
    const { signerName } = old.spec;
    if (await maySign(authorizer(), request, 'sign', signerName)) return;

    const errors: Errors = [];
    const user = JSON.stringify(request.identity.name);
    forbidden(errors, 'spec.signerName', `User ${user} is not permitted to "sign" for signer "${signerName}"`);
    throw invalid(request.row.handle, request.name, errors);
  },
});

/** Returns the pod of a request, after checking that the request describes a pod of this node truly. */
function requireOwnPod(request: AdmissionRequest, node: string, registry: Registry): Pod {
  const { spec } = request.object as PodCertificateRequest;
  const podKey = `${request.namespace}/${spec.podName}`;
  const refuse = (why: string) => refusal(request, why);
  const differs = (what: string) => refuse(`PodCertificateRequest for pod "${podKey}" ${what}`);
  const find = (resource: string, kind: string, key: string) => {
    const found = registry.objects.cached(registry.require('', 'v1', resource), key)?.object;
    if (found !== undefined) return found;
    throw refuse(`while retrieving ${kind} "${key}" named in the PodCertificateRequest: not found`);
  };

  if (spec.nodeName !== node) {
    throw refuse(`PodCertificateRequest.Spec.NodeName="${spec.nodeName}", which is not the requesting node "${node}"`);
  }
  const nodeUid = find('nodes', 'node', node).metadata?.uid;
  if (spec.nodeUID !== nodeUid) {
    throw differs(`names node UID "${spec.nodeUID}", inconsistent with the running node ("${nodeUid}")`);
  }

  // The pod's node comes first, so that no message shows a field of another node's pod.
  const pod = find('pods', 'pod', podKey) as Pod;
  if (pod.spec.nodeName !== node) {
    throw refuse(`pod "${podKey}" is not running on node "${node}" named in the PodCertificateRequest`);
  }
  if (spec.podUID !== pod.metadata.uid) {
    throw differs(`contains pod UID ("${spec.podUID}") which differs from running pod "${pod.metadata.uid}"`);
  }
  if (isMirrorPod(pod)) throw refuse(`pod "${podKey}" is a mirror pod`);

  const { serviceAccountName: account = '' } = pod.spec;
  if (spec.serviceAccountName !== account) {
    throw differs(
      `contains serviceAccountName ("${spec.serviceAccountName}") that differs from running pod ("${account}")`,
    );
  }
  const accountUid = find('serviceaccounts', 'service account', `${request.namespace}/${account}`).metadata?.uid;
  if (spec.serviceAccountUID !== accountUid) {
    throw differs(
      `names service account UID "${spec.serviceAccountUID}", which differs from the running service account ("${accountUid}")`,
    );
  }
  return pod;
}

const usesSigner = ({ spec }: Pod, signerName: string): boolean =>
  (spec.volumes ?? []).some(({ projected }) =>
    projected?.sources?.some(({ podCertificate }) => podCertificate?.signerName === signerName),
  );

/** A node asks only for its own pods, and only the signers that they name, or that the administrator allows it. */
export const podCertificateRestriction = (
  registry: () => Registry,
  authorizer: () => AuthorizerChain,
): AdmissionPlugin => ({
  name: 'PodCertificateRestriction',
  operations: ['CREATE'],
  resources,
  async validate(request) {
    const { identity, namespace, row } = request;
    const node = nodeNameOf(identity);
    if (node === undefined) return;
    const { signerName, serviceAccountName: name, podName } = (request.object as PodCertificateRequest).spec;
    if (usesSigner(requireOwnPod(request, node, registry()), signerName)) return;

    // RBAC takes a slash in a resource for the start of a subresource.
    const resource = signerName.replaceAll('/', ':');
    const { group, version } = row.handle;
    const isAllowed = await authorizer().allows({
      identity,
      verb: 'request-serviceaccounts-podcertificate-signer',
      resource: { group, version, resource, subresource: '', namespace, name },
    });
    if (isAllowed) return;
    throw refusal(
      request,
      `pod "${namespace}/${podName}" does not mount a podCertificate projected volume for signer "${signerName}"`,
    );
  },
});
