import type { Identity } from '../apimachinery/identity.ts';

export const administrator: Identity = { name: 'system:apiserver', groups: ['system:masters', 'system:authenticated'] };

export const systemUser = (name: string): Identity => ({ name: `system:${name}`, groups: ['system:authenticated'] });

export const serviceAccount = (name: string): Identity => ({
  name: `system:serviceaccount:kube-system:${name}`,
  groups: ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'],
});
