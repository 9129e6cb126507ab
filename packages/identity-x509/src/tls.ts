// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/identity-x509/tls`: TLS connections that bound the work which a stranger's certificates can cause.

export { connectScreened, createScreenedServer, screenedAcceptor } from './tls/screened-tls.ts'
