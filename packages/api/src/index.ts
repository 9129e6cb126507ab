// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api`: what every plugin needs. Each kind of plugin has an entry of its own below this one, with its whole port.

export { errorFamily, HeddleError } from './model/errors.ts'
export type { ChaincodeInstance, ChaincodeRuntime } from './ports/chaincode.ts'
export type { Identity, IdentityProvider } from './ports/identity.ts'
export type { OrderingService } from './ports/ordering-service.ts'
export { definePlugin, PLUGIN_API, type Plugin, type PluginContext, type PluginFactory, type PluginKind } from './ports/plugin.ts'
export type { StateDB } from './ports/state-db.ts'
