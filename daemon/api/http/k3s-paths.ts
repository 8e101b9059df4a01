/** The paths that k3s answers without a login, whatever the method. Installers wait for them, and load balancers check them. */
export const k3sPublicTexts = (tls: { readonly clientCa: string }): ReadonlyMap<string, () => string> =>
  new Map([
    ['/ping', () => 'pong'],
    // Balsa has one CA for clients and servers, so the client CA is also the servers' CA. It is read for
    // each request, because it can be rotated.
    ['/cacerts', () => tls.clientCa],
  ]);
