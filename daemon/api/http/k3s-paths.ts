/** The paths that k3s answers without a login, whatever the method. Installers wait for them, and load balancers check them. */
export const k3sPublicTexts = (tls: { readonly clientCa: string }): ReadonlyMap<string, () => string> =>
  new Map([
    ['/ping', () => 'pong'],
    // One CA signs the certificates of clients and servers. It is read each time, since it can be rotated.
    ['/cacerts', () => tls.clientCa],
  ]);
