// What the attacks on all protocols have in common.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls'
import { type Member, memberOf } from '../../../bench/gateway/transaction-bytes.ts'

export const KIB = 1024
export const MIB = 1024 * KIB

export const CHANNEL = 'main'
export const CHAINCODE = 'notes'
export const PEER = 'peer0.victim'
export const ORDERER = 'orderer0.orderer'
export const CA = 'ca.mallory'
/** The bearer token of REST and the explorer that a hostile client has. */
export const TOKEN = 'a-token-that-the-attacker-has-stolen'

/** Each listener's node and, if it uses TLS, the protocol that a client must ask for. */
export const LISTENERS = {
  'peer-grpc': { node: PEER, alpn: 'h2' },
  'orderer-grpc': { node: ORDERER, alpn: 'h2' },
  'peer-transport': { node: PEER, alpn: 'heddle/1' },
  'orderer-transport': { node: ORDERER, alpn: 'heddle/1' },
  gossip: { node: PEER, alpn: undefined },
  rest: { node: PEER, alpn: undefined },
  explorer: { node: PEER, alpn: undefined },
  ca: { node: CA, alpn: 'http/1.1' },
  operations: { node: PEER, alpn: undefined },
  admin: { node: ORDERER, alpn: 'http/1.1' },
  chaincode: { node: PEER, alpn: undefined },
} as const
export type Listener = keyof typeof LISTENERS

/** An outsider's certificates claim to be Mallory's, but come from another CA. The client and the node, a peer, are Mallory's. */
export const ROLES = ['outsider', 'client', 'node'] as const
export type Role = (typeof ROLES)[number]
export const MEMBERS: readonly Role[] = ['client', 'node']

/**
 * What a caller does after sending a request. It waits for the answer, sends the next one at once, does so without reading
 * answers, cancels the request, or drops the connection. An `incomplete` request lacks its last byte.
 */
export const MANNERS = ['wait', 'pipeline', 'unread', 'cancel', 'disconnect', 'incomplete'] as const

/** The random parameters of a flood. */
export interface Shape {
  readonly connections: number
  /** The number of concurrent callers on each connection. */
  readonly callers: number
  /** The number of certificates over which the connections are spread. */
  readonly identities: number
  /** The size of a request's padding, or of the response that it asks for. */
  readonly bytes: number
  /** The size of the pieces in which a request is sent. */
  readonly frameBytes: number
  /** A request is signed for each call, is signed once, or consists of zeros. */
  readonly content: 'fresh' | 'replayed' | 'garbage'
  readonly manner: (typeof MANNERS)[number]
  /** The pause after a request has been sent. */
  readonly pauseMs: number
}

/** The shape of an ordinary call. */
export const POLITE: Shape = {
  connections: 1,
  callers: 1,
  identities: 1,
  bytes: 16,
  frameBytes: MIB,
  content: 'fresh',
  manner: 'wait',
  pauseMs: 0,
}

export interface Credentials {
  readonly mspId: string
  readonly certificate: string
  readonly privateKey: string
}

/** A certificate with its key. Only clients may write, so a node also has a `client` that signs its proposals and transactions. */
export type Key = Credentials & Member & { readonly client: Member; readonly tls: SecureContext }
export type KeyPems = readonly [own: Credentials, client: Credentials]

export const keyOf = ([own, client]: KeyPems): Key => ({
  ...own,
  ...memberOf(own),
  client: memberOf(client),
  tls: createSecureContext({ cert: own.certificate, key: own.privateKey }),
})

/** Where one connection goes, who makes it, and how it behaves. */
export interface Approach {
  readonly listener: Listener
  readonly port: number
  readonly role: Role
  readonly key: Key
  readonly shape: Shape
}

/** The outcome of a call that the node has accepted, and of one whose connection has ended. Any other outcome is the node's refusal. */
export const SERVED = 'served'
export const CLOSED = 'closed'

interface Call {
  /** Resolves at the start of the answer, and never rejects. */
  readonly outcome: Promise<string>
  cancel(): void
}

export interface Connection {
  /** Resolves when the request has been written. */
  send(request: Uint8Array): Promise<Call>
  readonly closed: Promise<unknown>
  close(): void
}

export interface Attack {
  readonly name: string
  readonly listeners: readonly Listener[]
  /** The roles whose ordinary call is served. */
  readonly serves: readonly Role[]
  /** Matches the outcome of an ordinary call in any other role. */
  readonly refusal?: RegExp
  /** Whether the call waits for something that never happens, so that silence means that it is being served. */
  readonly isNeverAnswered?: boolean
  /** The largest `bytes` that the listener accepts. */
  readonly maxBytes: number
  readonly maxConnections?: number
  /** Whether the requests of a connection can be interleaved. If not, it has one caller. */
  readonly isMultiplexed?: boolean
  request(key: Key, bytes: number): Uint8Array
  connect(approach: Approach): Promise<Connection>
}

/** What this process has sent. */
export const traffic = { connections: 0, requests: 0, bytes: 0, outcomes: {} as Record<string, number> }

export const padding = (bytes: number): Buffer => Buffer.alloc(bytes, 'a')

/** Unlike `once`, this does not reject at an error. */
export function closeOf(stream: NodeJS.EventEmitter): Promise<string> {
  return new Promise((resolve) => stream.on('error', () => {}).once('close', () => resolve(CLOSED)))
}

/** Opens a socket, with TLS if the listener uses it. */
export async function dial({ listener, port, key }: Approach): Promise<Socket> {
  const { alpn } = LISTENERS[listener]
  const address = { host: '127.0.0.1', port }
  const tls = { secureContext: key.tls, rejectUnauthorized: false }
  const socket = alpn === undefined ? connect(address) : connectTls({ ...address, ...tls, ALPNProtocols: [alpn] })
  socket.setNoDelay().on('error', () => {})
  await once(socket, alpn === undefined ? 'connect' : 'secureConnect')
  return socket
}

/** Resolves when the bytes have left this process, or the stream has failed. */
export function write(stream: Writable, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve) =>
    stream.write(bytes, (error) => {
      if (!error) traffic.bytes += bytes.length
      // A socket with room calls back at once, so one caller would otherwise keep the event loop.
      setImmediate(resolve)
    }),
  )
}

/** Splits a request into the pieces that a shape sends. */
export function* piecesOf(request: Uint8Array, { frameBytes, manner }: Shape, maxBytes = MIB): Generator<Uint8Array> {
  const sent = manner === 'incomplete' ? request.subarray(0, -1) : request
  const step = Math.min(frameBytes, maxBytes)
  for (let at = 0; at < sent.length; at += step) yield sent.subarray(at, at + step)
}

export async function writePieces(stream: Writable, request: Uint8Array, shape: Shape): Promise<void> {
  for (const piece of piecesOf(request, shape)) {
    if (stream.destroyed) return
    await write(stream, piece)
  }
}

/** The calls of a connection that wait for their outcomes. */
export class OpenCalls {
  private readonly waiting = new Map<number, (outcome: string) => void>()
  private lastId = 0
  private ending: string | undefined

  /** When `closed` resolves, its value becomes the outcome of all calls. */
  constructor(closed: Promise<string>) {
    void closed.then((ending) => {
      this.ending = ending
      for (const id of this.waiting.keys()) this.settle(ending, id)
    })
  }

  add(): { readonly id: number; readonly outcome: Promise<string> } {
    const id = ++this.lastId
    return { id, outcome: new Promise((resolve) => (this.ending ? resolve(this.ending) : this.waiting.set(id, resolve))) }
  }

  /** Ends a call, by default the oldest. */
  settle(outcome: string, id = this.waiting.keys().next().value ?? 0): void {
    this.waiting.get(id)?.(outcome)
    this.waiting.delete(id)
  }
}
