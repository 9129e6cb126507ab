// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

/**
 * The names of all kinds of plugins together.
 *
 * @deprecated Import from the entry of your kind of plugin, such as `@heddle/core/plugin/ordering`, and from `@heddle/core/plugin/utilities`.
 * @module
 */

export { TransportError } from './adapters/environment/transport-errors.ts'
export * from './plugin/block-store.ts'
export * from './plugin/certificate-authority.ts'
export * from './plugin/chaincode-runtime.ts'
export * from './plugin/dissemination.ts'
export * from './plugin/identity.ts'
export * from './plugin/ordering.ts'
export * from './plugin/ordering-service.ts'
export * from './plugin/ordering-tools.ts'
export * from './plugin/pipeline.ts'
export * from './plugin/service.ts'
export * from './plugin/state-db.ts'
export * from './plugin/state-tools.ts'
export * from './plugin/utilities.ts'
export type { RemoteNode, Route, Transport } from './ports/transport.ts'
