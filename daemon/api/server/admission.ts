import { mayHaveOtherPolicyEngine } from '../../apimachinery/balsa/dns-egress.ts';
import { readTextFile } from '../../apimachinery/text-file.ts';
import { AdmissionChain } from '../admission/admission.ts';
import { type AdmissionConfig, parseAdmissionConfig } from '../admission/admission-config.ts';
import { defaultPlugins } from '../admission/default-plugins.ts';
import { MutatingPolicies } from '../admission/policy/mutating-policies.ts';
import { ValidatingPolicies } from '../admission/policy/validating-policies.ts';
import type { AdmissionVariables } from '../admission/policy/variables.ts';
import { typescriptPlugins } from '../admission/typescript-plugins.ts';
import { unreadablePolicies } from '../admission/unreadable-policies.ts';
import { Webhooks } from '../admission/webhook/webhooks.ts';
import type { ApiServerOptions } from '../api-server.ts';
import { cisAdmissionConfig } from '../cis-profile.ts';
import type { ApiContext } from './components.ts';

export interface Admission {
  readonly chain: AdmissionChain;
  readonly webhooks: Webhooks;
}

/** Throws if the file and the choice of plug-ins disagree. */
function readAdmissionConfig(options: ApiServerOptions): AdmissionConfig {
  const { admissionConfigFile: file, enableAdmissionPlugins = [], disableAdmissionPlugins = [], logger } = options;
  const ofFile = file === undefined ? {} : parseAdmissionConfig(readTextFile(file), file);
  const config = { ...(options.isCis && cisAdmissionConfig), ...ofFile };
  const limitsEvents = enableAdmissionPlugins.includes('EventRateLimit');
  if (limitsEvents && config.EventRateLimit === undefined)
    throw new Error('--enable-admission-plugins: EventRateLimit needs its limits in --admission-control-config-file');
  if (config.EventRateLimit !== undefined && !limitsEvents)
    logger.warn({ file }, 'EventRateLimit is configured, but off: add it to --enable-admission-plugins');
  if (config.PodSecurity !== undefined && disableAdmissionPlugins.includes('PodSecurity'))
    logger.warn({ file }, 'PodSecurity is configured, but off: remove it from --disable-admission-plugins');
  return config;
}

/** The registry runs the admission chain, and the chain's plug-ins read the registry: they get it, and the rest, lazily. */
export function createAdmission(_: unknown, { options, later }: ApiContext): Admission {
  const [registry, auth, extensions] = [later('registry'), later('auth'), later('extensions')];
  const variables = (): AdmissionVariables => auth().admissionVariables;
  const webhooks = new Webhooks(registry, later('webhook-client'), variables, options.logger);
  const plugins = defaultPlugins({
    registry,
    customResources: () => extensions().customResources,
    rbac: () => auth().rbac,
    authorizer: () => auth().authorizer,
    enabled: options.enableAdmissionPlugins ?? [],
    disabled: options.disableAdmissionPlugins ?? [],
    isCis: options.isCis ?? false,
    hasK3sNames: options.k3sNames ?? false,
    hasOtherPolicyEngine: mayHaveOtherPolicyEngine(options.disabledParts),
    config: readAdmissionConfig(options),
    hasHelmController: !options.disabledParts?.includes('helm'),
    maxRoutesPerNamespace: options.maxRoutesPerNamespace ?? 0,
    tolerationSeconds: options.tolerationSeconds ?? { 'not-ready': 300, unreachable: 300 },
    traefik: options.traefik,
    addresses: () => ({
      apiAddress: options.network?.apiAddress,
      loadBalancerPool: options.network?.loadBalancerPool ?? [],
      serviceCidr: options.serviceCidr,
      podCidr: options.disabledParts?.includes('network') ? undefined : options.network?.podCidr,
    }),
    olderServers: options.olderServers ?? (async () => []),
    dynamic: [
      unreadablePolicies(registry),
      new MutatingPolicies(registry, variables).plugin,
      webhooks.mutating,
      new ValidatingPolicies(registry, variables).plugin,
      webhooks.validating,
      ...(options.plugins === undefined ? [] : [typescriptPlugins(registry, options.plugins)]),
    ],
  });
  return { chain: new AdmissionChain(plugins), webhooks };
}
