import process from 'node:process'
import { connect, type TLSSocket } from 'node:tls'

// Frame types, flags and settings of HTTP/2 (RFC 9113, sections 6 and 11).
const DATA = 0
const HEADERS = 1
const RST_STREAM = 3
const SETTINGS = 4
const PING = 6
const GOAWAY = 7
const WINDOW_UPDATE = 8
const END_STREAM = 1
const ACK = 1
const END_HEADERS = 4
const INITIAL_WINDOW_SIZE = 4
const HEADER_BYTES = 9
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
/** HEADER_TABLE_SIZE 0, ENABLE_PUSH 0, INITIAL_WINDOW_SIZE 256 MiB. */
const SETTINGS_PAYLOAD = Buffer.from([0, 1, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 4, 0x10, 0, 0, 0])

const RECEIVE_WINDOW = 1 << 28
const DEFAULT_WINDOW = 65_535
const MAX_FRAME = 16_384
/** The size of a gRPC message prefix. */
const PREFIX_BYTES = 5
/** The number of bytes buffered before a write. */
const CHUNK_BYTES = 128 * 1024

/** The callbacks of a call. */
export interface CallEvents {
  message(message: Buffer): void
  /** Called when the call ends. `trailers` is the last header block, still encoded, or undefined if the connection was lost. */
  ended(trailers: Buffer | undefined): void
}

interface Stream extends CallEvents {
  /** The remaining send window. */
  window: number
  consumed: number
  /** The start of an incomplete message. */
  rest: Buffer | undefined
}

/**
 * A minimal gRPC client on one HTTP/2 connection, for a load generator that must not measure its own overhead. It
 * assumes a well-behaved server: it has no limits, and checks only what the result depends on.
 */
export class Http2Client {
  private readonly socket: TLSSocket
  private readonly authority: string
  private readonly streams = new Map<number, Stream>()
  private readonly headerBlocks = new Map<string, Buffer>()
  private readonly waiting: { readonly id: number; readonly data: Buffer; readonly end: boolean }[] = []
  private nextStream = 1
  private window = DEFAULT_WINDOW
  private initialWindow = DEFAULT_WINDOW
  private consumed = 0
  private input: Buffer | undefined
  private output = Buffer.allocUnsafe(CHUNK_BYTES)
  private written = 0
  private isFlushing = false

  private constructor(socket: TLSSocket, authority: string) {
    this.socket = socket
    this.authority = authority
    socket.on('data', (chunk: Buffer) => this.received(chunk))
    socket.on('error', () => {})
    socket.on('close', () => {
      for (const id of [...this.streams.keys()]) this.end(id, undefined)
    })
    this.gather(Buffer.from(PREFACE))
    this.frame(SETTINGS, 0, 0, SETTINGS_PAYLOAD)
    this.widen(0, RECEIVE_WINDOW - DEFAULT_WINDOW)
  }

  static connect(host: string, port: number, tls: { readonly ca: string; readonly servername: string }): Promise<Http2Client> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port, ...tls, ALPNProtocols: ['h2'] })
      socket.once('error', reject)
      socket.once('secureConnect', () => {
        socket.off('error', reject)
        socket.setNoDelay(true)
        resolve(new Http2Client(socket, `${tls.servername}:${port}`))
      })
    })
  }

  /** Makes a unary call. If it fails, the callback receives undefined and any trailers. */
  call(path: string, message: Uint8Array, done: (answer: Buffer | undefined, trailers: Buffer | undefined) => void): void {
    let answer: Buffer | undefined
    const id = this.request(path, {
      message: (came) => {
        answer = came
      },
      ended: (trailers) => done(answer, trailers),
    })
    this.send(id, message, true)
  }

  /** Opens a bidirectional call and returns a function that sends a message. */
  open(path: string, events: CallEvents): (message: Uint8Array) => void {
    const id = this.request(path, events)
    return (message) => this.send(id, message, false)
  }

  close(): void {
    this.socket.destroy()
  }

  private request(path: string, { message, ended }: CallEvents): number {
    const id = this.nextStream
    this.nextStream += 2
    this.streams.set(id, { message, ended, window: this.initialWindow, consumed: 0, rest: undefined })
    let block = this.headerBlocks.get(path)
    if (block === undefined) {
      block = headerBlock(path, this.authority)
      this.headerBlocks.set(path, block)
    }
    this.frame(HEADERS, END_HEADERS, id, block)
    return id
  }

  private send(id: number, message: Uint8Array, end: boolean): void {
    const data = Buffer.allocUnsafe(PREFIX_BYTES + message.length)
    data[0] = 0
    data.writeUInt32BE(message.length, 1)
    data.set(message, PREFIX_BYTES)
    if (this.waiting.length > 0 || !this.sendData(id, data, end)) this.waiting.push({ id, data, end })
  }

  /** Returns false, without sending anything, if a flow-control window is too small. */
  private sendData(id: number, data: Buffer, end: boolean): boolean {
    const stream = this.streams.get(id)
    if (stream === undefined) return true
    if (data.length > this.window || data.length > stream.window) return false
    this.window -= data.length
    stream.window -= data.length
    for (let at = 0; at < data.length; at += MAX_FRAME) {
      const isLast = at + MAX_FRAME >= data.length
      this.frame(DATA, isLast && end ? END_STREAM : 0, id, data.subarray(at, at + MAX_FRAME))
    }
    return true
  }

  private widen(id: number, by: number): void {
    const payload = Buffer.allocUnsafe(4)
    payload.writeUInt32BE(by)
    this.frame(WINDOW_UPDATE, 0, id, payload)
  }

  private frame(type: number, flags: number, id: number, payload: Buffer): void {
    const head = this.reserve(HEADER_BYTES)
    const { output } = this
    output.writeUIntBE(payload.length, head, 3)
    output[head + 3] = type
    output[head + 4] = flags
    output.writeUInt32BE(id, head + 5)
    this.gather(payload)
  }

  private gather(bytes: Buffer): void {
    // Reserving space may switch to a new buffer.
    const at = this.reserve(bytes.length)
    bytes.copy(this.output, at)
  }

  /** Reserves space in the write buffer. The writes of one event loop iteration are sent in as few TLS records as possible. */
  private reserve(length: number): number {
    if (this.written + length > this.output.length) this.flush()
    const at = this.written
    this.written += length
    if (!this.isFlushing) {
      this.isFlushing = true
      process.nextTick(() => {
        this.isFlushing = false
        this.flush()
      })
    }
    return at
  }

  private flush(): void {
    if (this.written === 0) return
    this.socket.write(this.output.subarray(0, this.written))
    this.output = Buffer.allocUnsafe(CHUNK_BYTES)
    this.written = 0
  }

  private received(chunk: Buffer): void {
    const data = this.input === undefined ? chunk : Buffer.concat([this.input, chunk])
    let at = 0
    while (data.length - at >= HEADER_BYTES) {
      const end = at + HEADER_BYTES + data.readUIntBE(at, 3)
      if (data.length < end) break
      const id = data.readUInt32BE(at + 5) & 0x7fffffff
      this.take(data[at + 3]!, data[at + 4]!, id, data.subarray(at + HEADER_BYTES, end))
      at = end
    }
    this.input = at < data.length ? data.subarray(at) : undefined
  }

  private take(type: number, flags: number, id: number, payload: Buffer): void {
    if (type === DATA) {
      this.data(id, payload)
      if ((flags & END_STREAM) !== 0) this.end(id, undefined)
    } else if (type === HEADERS) {
      if ((flags & END_STREAM) !== 0) this.end(id, payload)
    } else if (type === SETTINGS) {
      if ((flags & ACK) === 0) this.settings(payload)
    } else if (type === WINDOW_UPDATE) {
      const by = payload.readUInt32BE(0)
      const stream = this.streams.get(id)
      if (id === 0) this.window += by
      else if (stream !== undefined) stream.window += by
      this.resume()
    } else if (type === PING) {
      if ((flags & ACK) === 0) this.frame(PING, ACK, 0, payload)
    } else if (type === RST_STREAM) this.end(id, payload)
    else if (type === GOAWAY) this.socket.end()
  }

  private data(id: number, payload: Buffer): void {
    this.consumed += payload.length
    if (this.consumed > RECEIVE_WINDOW / 2) {
      this.widen(0, this.consumed)
      this.consumed = 0
    }
    const stream = this.streams.get(id)
    if (stream === undefined) return
    stream.consumed += payload.length
    if (stream.consumed > RECEIVE_WINDOW / 2) {
      this.widen(id, stream.consumed)
      stream.consumed = 0
    }
    const data = stream.rest === undefined ? payload : Buffer.concat([stream.rest, payload])
    let at = 0
    while (data.length - at >= PREFIX_BYTES) {
      const end = at + PREFIX_BYTES + data.readUInt32BE(at + 1)
      if (data.length < end) break
      stream.message(data.subarray(at + PREFIX_BYTES, end))
      at = end
    }
    stream.rest = at < data.length ? data.subarray(at) : undefined
  }

  private end(id: number, trailers: Buffer | undefined): void {
    const stream = this.streams.get(id)
    if (stream === undefined) return
    this.streams.delete(id)
    stream.ended(trailers)
  }

  private settings(payload: Buffer): void {
    for (let at = 0; at + 6 <= payload.length; at += 6) {
      if (payload.readUInt16BE(at) !== INITIAL_WINDOW_SIZE) continue
      const initial = payload.readUInt32BE(at + 2)
      for (const stream of this.streams.values()) stream.window += initial - this.initialWindow
      this.initialWindow = initial
    }
    this.frame(SETTINGS, ACK, 0, Buffer.alloc(0))
    this.resume()
  }

  private resume(): void {
    let sent = 0
    for (const { id, data, end } of this.waiting) {
      if (!this.sendData(id, data, end)) break
      sent++
    }
    this.waiting.splice(0, sent)
  }
}

/** Encodes POST, https and four fields as literals without indexing (RFC 7541, section 6.2.2). */
function headerBlock(path: string, authority: string): Buffer {
  const literal = (name: number[], value: string): Buffer =>
    Buffer.concat([Buffer.from([...name, value.length]), Buffer.from(value)])
  return Buffer.concat([
    Buffer.from([0x83, 0x87]),
    literal([0x04], path),
    literal([0x01], authority),
    literal([0x0f, 0x10], 'application/grpc'),
    literal([0x00, 2, 0x74, 0x65], 'trailers'),
  ])
}
