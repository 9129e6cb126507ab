import type { Socket } from 'node:net'

const RECORD_HEADER_BYTES = 5
const MAX_RECORD_BYTES = 16 * 1024
const HANDSHAKE_RECORD = 22
/** How the ALPN names of Heddle's transports begin. The other fields of a ClientHello are host names, which have no slash, or random. */
const NODE_PROTOCOL = 'heddle/'

/** Reads the first TLS record of a connection, puts it back, and reports whether it comes from a node's transport. */
export function peekClientHello(socket: Socket, timeoutMs: number, done: (isNode: boolean) => void): void {
  let received = Buffer.alloc(0)
  const timer = setTimeout(() => socket.destroy(), timeoutMs)
  const onData = (chunk: Buffer): void => {
    received = Buffer.concat([received, chunk])
    if (received.length < RECORD_HEADER_BYTES) return
    if (
      received[0] === HANDSHAKE_RECORD &&
      received.length < RECORD_HEADER_BYTES + Math.min(received.readUInt16BE(3), MAX_RECORD_BYTES)
    )
      return
    clearTimeout(timer)
    socket.pause().off('data', onData).unshift(received)
    done(received.includes(NODE_PROTOCOL))
    // The new reader handles the record as a part of this read, which is timed and paced.
    if (socket.listenerCount('data') > 0) socket.read()
  }
  socket
    .on('data', onData)
    .on('error', () => {})
    .once('close', () => clearTimeout(timer))
}
