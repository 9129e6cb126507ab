import type { TLSSocket } from 'node:tls'
import { type Admission, type Admitted, type Claim, TransportError } from '@heddle/api/transport'
import { type Clock, messageOf } from '@heddle/api/utilities'
import {
  ALPN,
  decodeHello,
  encodeFrame,
  encodeHello,
  FrameError,
  FrameReader,
  FrameType,
  type Hello,
  type Lane,
  WIRE_VERSION,
} from './frame.ts'
import { LINGER_MS, type TcpLimits } from './limits.ts'
import type { Link } from './link.ts'

export interface HandshakeDeps {
  readonly socket: TLSSocket
  readonly self: string
  /** The MSP of this side. */
  readonly mspId: string
  readonly admission: Admission
  readonly clock: Clock
  readonly limits: TcpLimits
  /** The node and lane that this side dialed, or undefined on the accepting side. */
  readonly dialed: { readonly node: string; readonly lane: Lane; readonly channel: string | undefined } | undefined
  /** Returns the largest transfer that this side accepts from the remote side. */
  readonly maxBytes: (peer: Admitted) => number
  /** Called when both sides are authenticated. Returns the link, or a reason if there is no capacity for it. */
  readonly admitted: (peer: Admitted, hello: Hello, frames: FrameReader) => Link | string
  /** Called if the handshake fails. `isMisdirected` means that a member expected another node at this address. */
  readonly failed: (error: TransportError, isMisdirected: boolean) => void
}

/**
 * Runs Heddle's handshake on a connection whose TLS handshake is complete. The remote side is authenticated before any
 * of its data is parsed, using only the certificate whose key it has proved to hold in TLS 1.3.
 */
export function handshake(deps: HandshakeDeps): void {
  const { socket, self, mspId, admission, clock, limits, dialed } = deps
  const frames = new FrameReader()
  let link = undefined as Link | undefined
  let ended = false

  const end = (error: TransportError, byeReason?: string, isMisdirected = false): void => {
    if (ended) return
    ended = true
    timer.cancel()
    // Close gracefully so that the reason arrives, and destroy the socket after a short delay.
    if (byeReason !== undefined && socket.writable) {
      socket.write(encodeFrame(FrameType.BYE, 0, 0, Buffer.from(byeReason)))
      socket.end()
      socket.resume()
      clock.setTimer(LINGER_MS, () => socket.destroy())
    } else socket.destroy()
    deps.failed(error, isMisdirected)
  }

  const timer = clock.setTimer(limits.handshakeTimeout, () => {
    end(
      new TransportError('TRANSPORT_UNREACHABLE', 'the remote side did not complete the handshake in time', { reason: 'SILENT' }),
    )
  })

  let peer: Admitted
  try {
    peer = authenticatePeer(socket, admission, { node: dialed?.node, channel: dialed?.channel })
  } catch (error) {
    const refusal = error instanceof TransportError ? error : rejection('BAD_CERTIFICATE', messageOf(error), dialed?.node)
    socket.on('error', () => socket.destroy())
    end(refusal, byeReasonOf(refusal.data.reason))
    return
  }

  const hello = (to: string, lane: Lane): Buffer =>
    encodeHello({
      version: WIRE_VERSION,
      to,
      mspId,
      lane,
      maxMessageBytes: deps.maxBytes(peer),
      streamWindow: limits.streamWindow,
    })

  const onHello = (theirs: Hello): void => {
    try {
      // Only now is the caller's MSP known. The certificate may also have been revoked since the TLS handshake.
      peer = admission.authenticate(peer.certificate, dialed === undefined ? { mspId: theirs.mspId } : peer.claim)
    } catch (error) {
      if (!(error instanceof TransportError)) throw error
      end(error as TransportError, byeReasonOf(error.data.reason))
      return
    }
    // The accepting side may not know this node yet. It then treats it as a client, and closes the connection once it knows better.
    if (dialed === undefined && !isAddressee(theirs.to, self, mspId)) {
      const message = `${peer.name} tried to reach ${theirs.to.slice(0, 100)}, but this is ${self}`
      end(new TransportError('TRANSPORT_PEER_REFUSED', message, { reason: 'WRONG_NAME', node: peer.name }), 'WRONG_NAME', true)
      return
    }
    const result = deps.admitted(peer, theirs, frames)
    if (typeof result === 'string') {
      const message = `${self} accepts no more connections from ${peer.name}`
      end(new TransportError('TRANSPORT_PEER_REFUSED', message, { reason: result, node: peer.name }), result)
      return
    }
    timer.cancel()
    if (dialed === undefined) socket.write(hello(peer.name, theirs.lane))
    link = result
  }

  socket.on('data', (data: Buffer) => {
    if (link !== undefined) {
      link.received(data)
      return
    }
    if (ended) return
    try {
      frames.push(data, ({ type, body }) => {
        if (type === FrameType.BYE) end(rejectedBy(deps, peer, body), undefined, true)
        else if (type === FrameType.HELLO) onHello(decodeHello(body))
        else throw new FrameError(`a frame of type ${type} before the handshake`)
        return false
      })
    } catch (error) {
      // Whatever the remote side's bytes cause ends only its connection.
      const message = `${peer.name}: ${messageOf(error)}`
      end(new TransportError('TRANSPORT_PROTOCOL', message, { node: peer.name }, { cause: error }), 'PROTOCOL')
      return
    }
    ;(link as Link | undefined)?.start()
  })
  socket.on('error', (error) => closed(error))
  socket.on('close', () => closed(undefined))

  const closed = (cause: Error | undefined): void => {
    const { name } = peer
    const message = `the connection between ${self} and ${name} was closed${cause === undefined ? '' : `: ${cause.message}`}`
    if (link !== undefined) {
      link.close(new TransportError('TRANSPORT_CLOSED', message, { from: self, to: name }, { cause }))
      socket.destroy()
    } else end(new TransportError('TRANSPORT_UNREACHABLE', message, { from: self, to: name }, { cause }))
  }

  if (dialed !== undefined) socket.write(hello(`${dialed.node.split('@')[0]}@${encodeURIComponent(peer.mspId)}`, dialed.lane))
}

/**
 * Another organization can list a node with this node's name, address and certificate, so the MSP must match. A caller that states it
 * may know this node under another name, as on a channel without lists of nodes.
 */
function isAddressee(to: string, self: string, mspId: string): boolean {
  const [name, ...mspIds] = to.split('@')
  return mspIds.length === 0 ? name === self : mspIds.every((each) => each === encodeURIComponent(mspId))
}

/**
 * Authenticates the remote side of a TLS connection.
 *
 * @throws TransportError TRANSPORT_PEER_REFUSED
 */
function authenticatePeer(socket: TLSSocket, admission: Admission, claim: Claim): Admitted {
  const refuse = (reason: string, message: string): TransportError => rejection(reason, message, claim.node)
  const version = socket.getProtocol()
  if (version !== 'TLSv1.3') throw refuse('WRONG_TLS', `TLS 1.3 is required, but the connection uses ${version}`)
  // A resumed session would not prove possession of the key again.
  if (socket.isSessionReused()) throw refuse('SESSION_REUSED', 'TLS session resumption is not allowed')
  if (socket.alpnProtocol !== ALPN) throw refuse('WRONG_PROTOCOL', `the remote side does not speak ${ALPN}`)
  // Read it only once, because Node.js returns the certificate to a client only on the first call.
  const certificate = socket.getPeerX509Certificate()
  if (certificate === undefined) throw refuse('NO_CERTIFICATE', 'the remote side presented no certificate')
  return admission.authenticate(new Uint8Array(certificate.raw), claim)
}

function rejection(reason: string, message: string, node: string | undefined): TransportError {
  return new TransportError('TRANSPORT_PEER_REFUSED', message, { reason, ...(node === undefined ? {} : { node }) })
}

/** Returns the reason code for an unauthenticated client, which is not told any names. */
function byeReasonOf(reason: unknown): string {
  return typeof reason === 'string' ? reason : 'REFUSED'
}

function rejectedBy({ dialed }: HandshakeDeps, { name }: Admitted, body: Buffer): TransportError {
  const reason = body.toString('latin1', 0, 64).replace(/[^A-Z0-9_]/g, '?')
  const remote = dialed?.node ?? name
  if (reason === 'BUSY')
    return new TransportError('TRANSPORT_BUSY', `${remote} accepts no more connections`, { node: remote, reason })
  if (reason === 'STOPPING') return new TransportError('TRANSPORT_UNREACHABLE', `${remote} is stopping`, { node: remote, reason })
  return new TransportError('TRANSPORT_REFUSED', `${remote} rejected this process: ${reason}`, { node: remote, reason })
}
