import type { Socket } from 'node:net'
import tls, { type ConnectionOptions, type Server, TLSSocket, type TLSSocketOptions } from 'node:tls'
import { ScreenedStream } from './screened-stream.ts'

/**
 * Starts TLS as the client, like `tls.connect`, but refuses a server whose certificates would be slow to load or verify. The refusal is
 * an `error` of the returned socket, such as CRYPTO_BAD_KEY or IDENTITY_TOO_EXPENSIVE. Whether the server is trusted still depends on `options`.
 *
 * @param raw a TCP socket, which may still be connecting. Closing either socket closes both.
 */
export function connectScreened(raw: Socket, options: ConnectionOptions): TLSSocket {
  // With finite-field Diffie-Hellman in TLS 1.2, the server could choose a group in which the key exchange is slow.
  const ciphers = `${options.ciphers ?? tls.DEFAULT_CIPHERS}:!kDHE`
  return screened(raw, 'SERVER', (socket) => tls.connect({ ...options, ciphers, socket }))
}

/** Starts TLS as the server of an accepted TCP socket, like `new TLSSocket`, with the protection of {@link connectScreened}. */
export function acceptScreened(raw: Socket, options: TLSSocketOptions): TLSSocket {
  const socket = screened(raw, 'CLIENT', (stream) => new TLSSocket(stream, { ...options, isServer: true }))
  // Without a server, Node reports an error after the handshake only through this event, and then buffers all further input.
  return socket.on('_tlsError', (error) => socket.destroy(error))
}

/**
 * Gives a TLS, HTTPS or HTTP/2 server that asks for client certificates the protection of {@link connectScreened}. A refusal is a
 * `tlsClientError`. Call it before anything else listens for the server's `connection` event.
 */
export function screenClients(server: Server): void {
  const [serve] = server.listeners('connection')
  server.removeAllListeners('connection')
  server.on('connection', (raw: Socket) => new ScreenedStream(raw, 'CLIENT', (stream) => serve!.call(server, stream)))
  // Every handshake logs a secret before it completes.
  server.on('keylog', (line, socket) => {
    ScreenedStream.current?.attach(socket)
    ScreenedStream.current?.learn(line)
  })
}

function screened(raw: Socket, remote: 'CLIENT' | 'SERVER', create: (stream: ScreenedStream) => TLSSocket): TLSSocket {
  let socket!: TLSSocket
  new ScreenedStream(raw, remote, (stream) => {
    socket = create(stream).on('keylog', (line) => stream.learn(line))
    stream.attach(socket)
  })
  return socket
}
