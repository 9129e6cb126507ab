// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/identity-x509/tls`: TLS connections on which a stranger's certificates cannot stall the process.

export { acceptScreened, connectScreened, screenClients } from './tls/screened-tls.ts'
