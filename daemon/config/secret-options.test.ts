import t from 'tap';
import { findOption, rowsWithTraits, shownValue } from './cluster-settings.ts';

/** Options that take any text, and neither hold a credential nor name a file of them. A URL's password is hidden in all. */
const withoutCredentials = `
  dataDir runDir nodeName nodeExternalIp nodeLabel nodeTaint providerId join manifestsDir tlsSan storeEndpoints etcdCafile etcdCertfile
  ingressTrustedProxies ingressAccessLog ingressDefaultCertificate acmeEmail acmeServer acmeCaFile clusterDomain clusterName resolvConf
  loadBalancerPool cniBinDir externalCniConfDir externalCniBinDir podManifestPath imagesDir podLogsDir allowedUnsafeSysctls
  containerRuntimeEndpoint snapshotter defaultRuntime systemReserved kubeReserved evictionHard evictionSoft evictionSoftGracePeriod
  evictionMinimumReclaim imageCredentialProviderBinDir containerLogMaxSize etcdS3Endpoint etcdS3Bucket etcdS3Folder etcdS3Region
  etcdS3EndpointCa maxStoredBytes historyMaxBytes admissionControlConfigFile auditPolicyFile auditLogPath serviceAccountIssuer
  authenticationConfig oidcIssuerUrl oidcClientId oidcCaFile oidcUsernameClaim oidcUsernamePrefix oidcGroupsClaim oidcGroupsPrefix
  oidcRequiredClaim oidcSigningAlgs authorizationConfig pluginDir nodeportAddresses ingressBindAddress
  loadBalancerExtraIp trustedCidrs defaultPodSysctls`;

t.test('each option that takes any text is marked `secret` in cluster-settings.ts, or listed here', async (t) => {
  const unmarked = rowsWithTraits.filter(
    ({ kind, choices, secret }) => ['string', 'path', 'list', 'map'].includes(kind) && !choices && !secret,
  );
  t.same(unmarked.map(({ name }) => name).sort(), withoutCredentials.trim().split(/\s+/).sort());
});

t.test('a value is shown without its credentials', async (t) => {
  const shown = (name: string, value: unknown): string => shownValue(findOption(name)!, value);
  t.equal(shown('token', 'abc'), '<hidden>');
  t.equal(shown('token', ''), '');
  t.equal(shown('token-file', '/etc/token'), '/etc/token');
  t.equal(
    shown('store-endpoints', ['https://a:1', 'https://me:p/a,s@s@b:1', 'https://c:1']),
    'https://a:1,https://<hidden>@b:1,https://c:1',
  );
});
