import type { RemoteNode } from '../ports/transport.ts'
import { TransportError } from './transport-errors.ts'

/** Receives a message that has no response. */
export type MessageHandler = (from: RemoteNode, message: Uint8Array) => void
/** Answers a request. The signal aborts when the caller no longer waits. */
export type RequestHandler = (from: RemoteNode, message: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>
/** Answers a request with a stream. The signal aborts when the caller no longer reads. */
export type StreamHandler = (from: RemoteNode, message: Uint8Array, signal: AbortSignal) => AsyncIterable<Uint8Array>

/** The handlers that a node offers to other nodes, by service and channel. */
export class Handlers {
  readonly messages = new Map<string, MessageHandler>()
  readonly requests = new Map<string, RequestHandler>()
  readonly streams = new Map<string, StreamHandler>()
  private readonly self: string

  constructor(self: string) {
    this.self = self
  }

  /** @throws TransportError TRANSPORT_BAD_HANDLER if a handler is already registered */
  register<H>(handlers: Map<string, H>, service: string, channel: string, handler: H): void {
    const key = serviceKey(service, channel)
    if (handlers.has(key)) {
      const message = `${this.self} already has a handler for ${service} of ${channel}`
      throw new TransportError('TRANSPORT_BAD_HANDLER', message, { service, channel })
    }
    handlers.set(key, handler)
  }

  withdraw(service: string, channel: string): void {
    const key = serviceKey(service, channel)
    this.messages.delete(key)
    this.requests.delete(key)
    this.streams.delete(key)
  }
}

/** Returns the key of a handler in the maps of `Handlers`. */
export function serviceKey(service: string, channel: string): string {
  return `${service}\0${channel}`
}
