import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'

const ADDRESSES = ['remoteAddress', 'remotePort', 'remoteFamily', 'localAddress', 'localPort', 'localFamily'] as const
const SETTINGS = ['ref', 'unref', 'setNoDelay', 'setKeepAlive'] as const

/** Makes a TLS socket that reaches its TCP socket through a JavaScript stream behave like one that is directly on the TCP socket. */
export function adaptToStream(socket: TLSSocket, raw: Socket): void {
  for (const name of ADDRESSES) Object.defineProperty(socket, name, { get: () => raw[name], configurable: true })
  for (const name of SETTINGS)
    socket[name] = (...settings: unknown[]) => {
      Reflect.apply(raw[name], raw, settings)
      return socket
    }
  // If the remote side provokes an alert during an empty write, an assertion in Node ends the process. Node's HTTP server makes such writes.
  const [write, writev] = [socket._write.bind(socket), socket._writev!.bind(socket)]
  socket._write = (chunk, encoding, done) => (chunk.length === 0 ? done() : write(chunk, encoding, done))
  socket._writev = (chunks, done) => (chunks.every(({ chunk }) => chunk.length === 0) ? done() : writev(chunks, done))
}

/** Closes a socket at its first error. After a TLS error, Node would keep it open and buffer all further input. */
export function closeOnError(socket: TLSSocket): void {
  socket.on('error', () => socket.destroy())
}
