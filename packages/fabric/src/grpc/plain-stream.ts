import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'

/** Returns a stream for a connection without TLS. Given the socket itself, Node's HTTP/2 would read it natively, where it cannot be paced. */
export function plainStream(socket: Socket): Duplex {
  const stream: Duplex = new Duplex({
    read: () => socket.resume(),
    writev(chunks, done) {
      socket.cork()
      for (const [index, { chunk }] of chunks.entries()) socket.write(chunk, index === chunks.length - 1 ? done : undefined)
      socket.uncork()
    },
    final: (done) => socket.end(done),
    destroy(_, done) {
      socket.destroy()
      done(null)
    },
  })
  socket.on('data', (chunk) => stream.push(chunk) || socket.pause())
  for (const event of ['error', 'close']) socket.on(event, () => stream.destroy())
  return stream
}
