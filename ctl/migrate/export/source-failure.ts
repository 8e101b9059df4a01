// Says why the API of the cluster that is moved cannot be read.
import { errorMessage } from '../../../daemon/lib/errors.ts';
import {
  clientCertificateProblem,
  type FaultKind,
  faultRemedies,
  findConnectionFault,
} from '../../../daemon/transport/connection-fault.ts';
import { originOf, proxyFor } from '../../../daemon/transport/http/proxy-environment.ts';
import { describeKubeconfig, type FoundKubeconfig } from '../../client/find-kubeconfig.ts';
import { pemProblem } from '../../client/kubeconfig-problems.ts';
import { proxyOfKubeconfig } from '../../client/proxy-route.ts';

const currentKubeconfig = "name the old cluster's current admin kubeconfig with --from <file>";

const remedies: Readonly<Record<FaultKind, string>> = {
  ...faultRemedies,
  refused: 'the old cluster must be running; --from names its kubeconfig',
  'other-ca': `the kubeconfig is of another cluster, or from before a CA rotation: ${currentKubeconfig}`,
};

async function causeAndHint(kubeconfig: FoundKubeconfig, error: unknown): Promise<[cause: string, hint: string]> {
  const { context } = kubeconfig;
  const { server, ca, tlsServerName: name } = context;
  const damage =
    server.startsWith('https://') && URL.canParse(server) ? pemProblem(context) : 'its server is not an https:// URL';
  if (damage !== undefined) return [`the kubeconfig is damaged: ${damage}`, currentKubeconfig];
  const origin = originOf(new URL(server));
  const fault = await findConnectionFault({
    ...origin,
    ca,
    name,
    proxy: proxyOfKubeconfig(kubeconfig) ?? proxyFor(origin),
  });
  return fault ? [fault.cause, remedies[fault.kind]] : [errorMessage(error), 'the server answers now: try again'];
}

export async function explainUnreachable(kubeconfig: FoundKubeconfig, error: unknown): Promise<string> {
  const [cause, hint] = await causeAndHint(kubeconfig, error);
  const note = `the address, the CA and the credential are from ${describeKubeconfig(kubeconfig)}`;
  return `cannot read from ${kubeconfig.context.server}: ${cause}\nnote: ${note}\nhint: ${hint}`;
}

/** Status 401 has no reason. The CA of clients may be another than the server's, as in k3s. */
export function explainUnauthorized(kubeconfig: FoundKubeconfig): string {
  const { cert } = kubeconfig.context;
  const reason =
    cert === undefined
      ? 'the token is unknown, revoked or expired'
      : (clientCertificateProblem(cert) ?? 'the client certificate is of a CA that the server does not accept');
  return `the server refuses the credential of ${describeKubeconfig(kubeconfig)}: ${reason}`;
}
