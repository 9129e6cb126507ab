// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/transport`: for transport plugins.

export { requestScheduler } from '../adapters/environment/fair-scheduler.ts'
export {
  Handlers,
  type MessageHandler,
  type RequestHandler,
  type StreamHandler,
  serviceKey,
} from '../adapters/environment/handlers.ts'
export { type HubOptions, type InProcessHub, inProcessHub } from '../adapters/environment/in-process-transport.ts'
export { countRefusal, withLabels } from '../adapters/environment/metrics-decorators.ts'
export { TransportError } from '../adapters/environment/transport-errors.ts'
export { decodeError, encodeError } from '../adapters/environment/wire-error.ts'
export { nodeTenant } from '../concurrency/fair-queue.ts'
export type { Admission, Admitted, Claim, Credentials } from '../ports/admission.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { RemoteNode, Route, Transport } from '../ports/transport.ts'
export type { RemoteTransport, TransportOptions, TransportProvider } from '../ports/transport-provider.ts'
