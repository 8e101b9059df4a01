/** The name in the certificate of every server's control API and join API. */
export const controlServerName = 'balsa-control';
