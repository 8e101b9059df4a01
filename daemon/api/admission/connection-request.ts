import { unescape as unescaped } from 'node:querystring';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { own } from '../../lib/own-keys.ts';
import { notesOn } from '../audit/notes.ts';
import { isTrue, type RequestInfo, type ResourceRequest } from '../filters/request-info.ts';
import type { HandlerContext } from '../http/resource-handler.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import type { AdmissionRequest } from './admission.ts';

const optionsOf: Readonly<Record<string, string>> = { exec: 'Exec', attach: 'Attach', portforward: 'PortForward' };

/** The query of a connection as an object: `PodExecOptions`, `ServiceProxyOptions`... */
function connectionOptions(
  kind: string,
  { subresource, rest }: ResourceRequest,
  { query }: RequestInfo,
): KubernetesObject {
  const options: Record<string, unknown> = {
    apiVersion: 'v1',
    kind: `${kind}${own(optionsOf, subresource) ?? 'Proxy'}Options`,
  };
  if (subresource === 'proxy') options['path'] = unescaped(rest);
  else if (subresource === 'portforward')
    options['ports'] = query.getAll('ports').flatMap((list) => list.split(',').map(Number));
  else {
    for (const name of ['stdin', 'stdout', 'stderr', 'tty']) if (isTrue(query.get(name))) options[name] = true;
    const container = query.get('container');
    if (container !== null) options['container'] = container;
    if (subresource === 'exec') options['command'] = query.getAll('command');
  }
  return options as KubernetesObject;
}

/** A connection (`pods/exec`, `services/proxy`) as admission sees it: guards of a cluster are asked about it too. */
export function connectionRequest(
  { exchange, info, request, identity, warnings }: HandlerContext,
  row: ResourceDescriptor,
): AdmissionRequest {
  const { subresource, namespace, name } = request;
  const object = connectionOptions(row.handle.kind, request, info);
  return {
    operation: 'CONNECT',
    row,
    namespace,
    name,
    subresource,
    object,
    objectKind: { group: '', version: 'v1', kind: object.kind! },
    identity,
    dryRun: false,
    warn: (text) => warnings.push(text),
    notes: notesOn(exchange),
  };
}
