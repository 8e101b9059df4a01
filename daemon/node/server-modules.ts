// The modules that only a server runs. `load-server.ts` loads this file.
export * as imports from './import-hold.ts';
export * as leader from './leader.ts';
export * as api from './server-api.ts';
export * as control from './server-control.ts';
export * as nodeLoss from './server-node-loss.ts';
export * as plugins from './server-plugins.ts';
export * as store from './server-store.ts';
export * as suspicions from './server-suspicions.ts';
export * as volumes from './server-volumes.ts';
