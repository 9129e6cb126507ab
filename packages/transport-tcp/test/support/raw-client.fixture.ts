import { once } from 'node:events'
import tls from 'node:tls'
import {
  ALPN,
  encodeFrame,
  encodeHello,
  encodeRoute,
  Flag,
  type Frame,
  FrameReader,
  FrameType,
  type Hello,
  MAX_FRAME_BYTES,
  WIRE_VERSION,
} from '../../src/frame.ts'
import type { Endpoint } from '../../src/listener.ts'

/** A client that sends whatever frames a test specifies, valid or not. */
export class RawClient {
  readonly socket: tls.TLSSocket
  readonly frames: Frame[] = []
  private readonly reader = new FrameReader()
  private wake: () => void = () => {}
  closed = false

  private constructor(socket: tls.TLSSocket) {
    this.socket = socket
    this.reader.limit = MAX_FRAME_BYTES
    socket.on('data', (data: Buffer) => {
      this.reader.push(data, (frame) => {
        this.frames.push({ ...frame, body: Buffer.from(frame.body) })
        return true
      })
      this.wake()
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.closed = true
      this.wake()
    })
  }

  static async connect(
    { host, port }: Endpoint,
    who: { certificates?: string; privateKey?: string; alpn?: boolean },
    options: { session?: Buffer; onSession?: (session: Buffer) => void } = {},
  ): Promise<RawClient> {
    const { certificates, privateKey, alpn = true } = who
    const socket = tls.connect({
      host,
      port,
      servername: '',
      rejectUnauthorized: false,
      minVersion: 'TLSv1.3',
      ...(certificates === undefined ? {} : { cert: certificates }),
      ...(privateKey === undefined ? {} : { key: privateKey }),
      ...(alpn ? { ALPNProtocols: [ALPN] } : {}),
      ...(options.session === undefined ? {} : { session: options.session }),
    })
    if (options.onSession !== undefined) socket.on('session', options.onSession)
    await once(socket, 'secureConnect')
    return new RawClient(socket)
  }

  hello(to: string, more: Partial<Hello> = {}): void {
    this.socket.write(
      encodeHello({
        version: WIRE_VERSION,
        to,
        mspId: 'Org1MSP',
        lane: 'messages',
        maxMessageBytes: 1 << 20,
        streamWindow: 1 << 20,
        ...more,
      }),
    )
  }

  send(type: number, flags: number, id: number, body?: Uint8Array): void {
    this.socket.write(encodeFrame(type, flags, id, body))
  }

  /** Names route 0. */
  route(service: string, channel: string): void {
    this.send(FrameType.ROUTE, 0, 0, encodeRoute(service, channel))
  }

  /** Sends an empty request on route 0, and resolves with the text of the response or the error. */
  async request(id: number): Promise<string> {
    this.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, id, Buffer.alloc(2))
    return (await this.frame(FrameType.RESPONSE, (frame) => frame.id === id))?.body.toString() ?? 'closed'
  }

  /** Resolves with the first matching frame of a type, or undefined if the connection closes first. */
  async frame(type: number, matches: (frame: Frame) => boolean = () => true): Promise<Frame | undefined> {
    for (;;) {
      const found = this.frames.find((frame) => frame.type === type && matches(frame))
      if (found !== undefined) return found
      if (this.closed) return undefined
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
    }
  }

  /** Resolves with true when the remote side's HELLO arrives, or false if it closes the connection instead. */
  async handshakeSucceeded(): Promise<boolean> {
    return (await this.frame(FrameType.HELLO)) !== undefined
  }

  /** Resolves with the reason in the remote side's BYE frame. */
  async byeReason(): Promise<string | undefined> {
    return (await this.frame(FrameType.BYE))?.body.toString()
  }

  /** Resolves when the remote side has closed the connection. */
  async end(): Promise<void> {
    while (!this.closed)
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
  }
}
