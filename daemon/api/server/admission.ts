import { AdmissionChain } from '../admission/admission.ts';
import { defaultPlugins } from '../admission/default-plugins.ts';
import { MutatingPolicies } from '../admission/policy/mutating-policies.ts';
import { ValidatingPolicies } from '../admission/policy/validating-policies.ts';
import type { AdmissionVariables } from '../admission/policy/variables.ts';
import { unreadablePolicies } from '../admission/unreadable-policies.ts';
import { Webhooks } from '../admission/webhook/webhooks.ts';
import type { ApiContext } from './components.ts';

export interface Admission {
  readonly chain: AdmissionChain;
  readonly webhooks: Webhooks;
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
    dynamic: [
      unreadablePolicies(registry),
      new MutatingPolicies(registry, variables).plugin,
      webhooks.mutating,
      new ValidatingPolicies(registry, variables).plugin,
      webhooks.validating,
    ],
  });
  return { chain: new AdmissionChain(plugins), webhooks };
}
