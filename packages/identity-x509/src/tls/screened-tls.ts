import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import tls, { type ConnectionOptions, type SecureContextOptions, type Server, TLSSocket, type TLSSocketOptions } from 'node:tls'
import { ScreenedStream } from './screened-stream.ts'

// These functions take no ready-made secure context, because they must be able to restrict it.

/**
 * Starts TLS as the client, like `tls.connect`, but refuses a server whose certificates would be slow to load or verify. The refusal is
 * an `error` of the returned socket, such as CRYPTO_BAD_KEY or IDENTITY_TOO_EXPENSIVE. Whether the server is trusted still depends on `options`.
 *
 * Do not give the socket to grpc-js, which needs microtasks to run between the events of one read. They do not run on this socket.
 *
 * @param raw a TCP socket, which may still be connecting. Closing either socket closes both, and so does any error.
 */
export function connectScreened(raw: Socket, options: Omit<ConnectionOptions, 'secureContext'>): TLSSocket {
  // With finite-field Diffie-Hellman in TLS 1.2, the server could choose a group in which the key exchange is slow.
  const ciphers = `${options.ciphers ?? tls.DEFAULT_CIPHERS}:!kDHE`
  return screened(raw, 'SERVER', (socket) => tls.connect({ ...restricted(options), ciphers, socket }))
}

/**
 * Returns a function that starts TLS as the server of an accepted TCP socket, like `new TLSSocket`, with the protection of
 * {@link connectScreened}. As with `new TLSSocket`, the caller must authenticate the client's certificate.
 */
export function screenedAcceptor(options: Omit<TLSSocketOptions, 'secureContext'>): (raw: Socket) => TLSSocket {
  const settings = { ...options, isServer: true, secureContext: tls.createSecureContext(restricted(options)) }
  return (raw) => {
    const socket = screened(raw, 'CLIENT', (stream) => new TLSSocket(stream, settings))
    // Without a server, Node reports an error after the handshake only through this event.
    return socket.on('_tlsError', (error) => socket.destroy(error))
  }
}

/**
 * Creates a TLS, HTTPS or HTTP/2 server with the protection of {@link connectScreened}. A refusal is a `tlsClientError`.
 * Use it even if the server asks for no certificate, because a `ConnectionLimit` cannot pace the reads of Node's own TLS servers.
 *
 * @param create creates the server from the options that it is given, for example with `https.createServer`
 */
export function createScreenedServer<Options extends tls.TlsOptions, S extends Server>(
  create: (options: Options) => S,
  options: Options,
): S {
  const server = create(restricted(options))
  const setSecureContext = server.setSecureContext.bind(server)
  server.setSecureContext = (renewed) => setSecureContext(restricted(renewed))
  const [serve] = server.listeners('connection')
  server.off('connection', serve as () => void)
  server.prependListener(
    'connection',
    (raw: Socket) => new ScreenedStream(raw, 'CLIENT', (stream) => serve!.call(server, stream)),
  )
  // Every handshake logs a secret before it completes.
  return server.on('keylog', (line, socket) => {
    ScreenedStream.current?.attach(socket)
    ScreenedStream.current?.learn(line)
  })
}

/** In TLS 1.2, the encrypted record that ends one handshake could hide the certificates of a second one. */
function restricted<Options extends SecureContextOptions>(options: Options): Options {
  return { ...options, secureOptions: (options.secureOptions ?? 0) | constants.SSL_OP_NO_RENEGOTIATION }
}

function screened(raw: Socket, remote: 'CLIENT' | 'SERVER', create: (stream: ScreenedStream) => TLSSocket): TLSSocket {
  let socket!: TLSSocket
  new ScreenedStream(raw, remote, (stream) => {
    socket = create(stream).on('keylog', (line) => stream.learn(line))
    stream.attach(socket)
  })
  return socket
}
