import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { MalformedError } from '@heddle/api/utilities'
import { admitChain, checkChain } from './chain-check.ts'
import { ContentType, type HandshakeKeys, HandshakeReader, RECORD_HEADER_BYTES } from './handshake-reader.ts'
import { adaptToStream, closeOnError } from './socket-over-stream.ts'

const CONTENT_TYPES: ReadonlySet<number> = new Set(Object.values(ContentType))
const NOTHING = Buffer.alloc(0)

/**
 * Stands between a TCP socket and its TLS socket, and checks the remote side's certificates before OpenSSL sees them.
 *
 * OpenSSL loads the key of every certificate in a handshake on the event loop, before Node calls any hook, and one handshake with crafted
 * keys can keep it busy for many seconds. This stream therefore passes the handshake on one record at a time. Node processes a record
 * as soon as it is emitted, so the keys for the next one are known by then. If they were not, the connection would be refused.
 */
export class ScreenedStream extends Duplex {
  /** The stream whose record Node is processing. A server does not otherwise tell which stream a TLS socket belongs to. */
  static current: ScreenedStream | undefined

  private readonly raw: Socket
  private readonly remote: 'CLIENT' | 'SERVER'
  private readonly reader = new HandshakeReader()
  private socket: TLSSocket | undefined
  private secret: Uint8Array | undefined
  /** The protocol version, once the handshake is complete. */
  private protocol: string | null = null
  /** The beginning of a record whose end has not arrived. */
  private partial: Buffer = NOTHING

  /**
   * @param remote the role of the other side
   * @param wrap creates the TLS socket on this stream
   */
  constructor(raw: Socket, remote: 'CLIENT' | 'SERVER', wrap: (stream: ScreenedStream) => void) {
    super({ allowHalfOpen: raw.allowHalfOpen, autoDestroy: false })
    this.raw = raw
    this.remote = remote
    raw.pause().on('data', (chunk: Buffer) => this.received(chunk))
    raw.on('end', () => this.push(null))
    raw.on('error', (error) => this.destroy(error))
    // After an orderly end, the TLS socket may still have data to read.
    raw.on('close', () => (raw.readableEnded && raw.writableFinished) || this.destroy())
    wrap(this)
    // The TLS socket has copied this setting, and from now on it alone decides when to end the connection.
    this.allowHalfOpen = true
    raw.allowHalfOpen = true
  }

  /** Names the TLS socket on this stream. It must be called before the handshake completes, and may be repeated. */
  attach(socket: TLSSocket): void {
    if (this.socket !== undefined) return
    this.socket = socket
    adaptToStream(socket, this.raw)
    closeOnError(socket)
    socket.prependOnceListener('secure', () => {
      this.protocol = socket.getProtocol()
      this.secret = undefined
      // Node repeats this event, and its check of the certificates, for each of the thousands of renegotiations that one record can request.
      socket.removeAllListeners('secure')
    })
  }

  /** Takes a line of the TLS socket's `keylog` event, which has a label, the client's random value, and a secret. */
  learn(line: Buffer): void {
    const [label, , secret = ''] = line.toString('latin1').trimEnd().split(' ')
    if (label === `${this.remote}_HANDSHAKE_TRAFFIC_SECRET`) this.secret = Buffer.from(secret, 'hex')
  }

  override _read(): void {
    this.raw.resume()
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.raw.write(chunk, done)
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    this.raw.cork()
    for (const [index, { chunk }] of chunks.entries()) this.raw.write(chunk, index === chunks.length - 1 ? done : undefined)
    this.raw.uncork()
  }

  override _final(done: () => void): void {
    // All writes have completed. While Node waits for the end, it cannot handle a write that new input provokes.
    this.raw.end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.raw.destroy()
    // A TLS socket that is created directly does not emit the errors of its stream.
    if (error !== null) this.socket?.destroy(error)
    done(this.socket === undefined ? error : null)
  }

  private received(chunk: Buffer): void {
    let rest = this.partial.length === 0 ? chunk : Buffer.concat([this.partial, chunk])
    // An established connection of TLS 1.3 carries no more certificates, so its records need no attention.
    while (this.protocol !== 'TLSv1.3' && rest.length >= RECORD_HEADER_BYTES && !this.destroyed) {
      // This also refuses the hello of SSL 2, which OpenSSL frames differently.
      if (!CONTENT_TYPES.has(rest[0]!)) return void this.destroy(new MalformedError('the remote side does not speak TLS'))
      const end = RECORD_HEADER_BYTES + rest.readUInt16BE(3)
      if (rest.length < end) break
      this.screen(rest.subarray(0, end))
      rest = rest.subarray(end)
    }
    const length = this.protocol === 'TLSv1.3' ? rest.length : 0
    // Even an empty view would keep the whole chunk in memory.
    this.partial = length === rest.length ? NOTHING : rest.subarray(length)
    if (length > 0) this.pass(rest)
  }

  private screen(record: Buffer): void {
    try {
      const costMs = this.protocol === null ? checkChain(this.reader.read(record, this.keys())) : 0
      if (this.remote === 'CLIENT') admitChain(costMs)
      // OpenSSL refuses a second handshake too, but would answer any number of attempts.
      if (this.protocol !== null && record[0] === ContentType.HANDSHAKE)
        throw new MalformedError('TLS renegotiation is not supported')
    } catch (error) {
      this.destroy(error as Error)
      return
    }
    if (this.protocol !== null) return void this.pass(record)
    ScreenedStream.current = this
    try {
      // `push` might buffer the record. The limit on records makes up for the lack of backpressure.
      this.emit('data', record)
    } finally {
      ScreenedStream.current = undefined
    }
  }

  private keys(): HandshakeKeys | undefined {
    return this.secret && { secret: this.secret, suite: this.socket!.getCipher().standardName }
  }

  private pass(bytes: Buffer): void {
    if (!this.destroyed && !this.push(bytes)) this.raw.pause()
  }
}
