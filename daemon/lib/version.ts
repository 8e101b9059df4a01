import manifest from '../../package.json' with { type: 'json' };

/** Balsa's own version. */
export const version: string = manifest.version;

/** The Kubernetes version whose API is served, as `/version` and nodes report it. */
export const kubernetesVersion = 'v1.36.0';
