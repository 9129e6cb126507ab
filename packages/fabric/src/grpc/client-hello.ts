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
  const onReadable = (): void => {
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) received = Buffer.concat([received, chunk])
    if (received.length < RECORD_HEADER_BYTES) return
    if (
      received[0] === HANDSHAKE_RECORD &&
      received.length < RECORD_HEADER_BYTES + Math.min(received.readUInt16BE(3), MAX_RECORD_BYTES)
    )
      return
    clearTimeout(timer)
    socket.off('readable', onReadable).unshift(received)
    done(received.includes(NODE_PROTOCOL))
  }
  socket
    .on('readable', onReadable)
    .on('error', () => {})
    .once('close', () => clearTimeout(timer))
}
