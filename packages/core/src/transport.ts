// `@heddle/core/transport`: the port of transport plugins, and the parts that every transport needs. Other plugins do not load them.

export { requestScheduler } from './adapters/environment/fair-scheduler.ts'
export {
  Handlers,
  type MessageHandler,
  type RequestHandler,
  type StreamHandler,
  serviceKey,
} from './adapters/environment/handlers.ts'
export { inProcessHub } from './adapters/environment/in-process-transport.ts'
export { countRefusal, withLabels } from './adapters/environment/metrics.ts'
export { decodeError, encodeError } from './adapters/environment/wire-error.ts'
export { nodeTenant } from './concurrency/fair-queue.ts'
export { microtask } from './concurrency/microtask.ts'
export { messageOf } from './model/errors.ts'
export type { Admission, Admitted, Claim, Credentials } from './ports/admission.ts'
export type { RemoteTransport, TransportOptions, TransportProvider } from './ports/transport-provider.ts'
