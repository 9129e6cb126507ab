// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/transport`: for transport plugins.

export { nodeTenant } from '../concurrency/fair-queue.ts'
export { countRefusal, withLabels } from '../environment/metrics-decorators.ts'
export type { Admission, Admitted, Claim, Credentials } from '../ports/admission.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { RemoteNode, Route, Transport } from '../ports/transport.ts'
export type { RemoteTransport, TransportOptions, TransportProvider } from '../ports/transport-provider.ts'
export { type EventLoop, type FairScheduler, requestScheduler } from '../transport/fair-scheduler.ts'
export { Handlers, type MessageHandler, type RequestHandler, type StreamHandler, serviceKey } from '../transport/handlers.ts'
export { type HubOptions, type InProcessHub, inProcessHub } from '../transport/in-process-transport.ts'
export { TransportError } from '../transport/transport-errors.ts'
export { decodeError, encodeError } from '../transport/wire-error.ts'
