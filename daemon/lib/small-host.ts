/** Up to this much memory, the garbage of one burst or one helper program can take a host to the kubelet's eviction threshold. */
export const smallHostBytes = 1 << 30;
