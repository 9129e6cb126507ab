import { decodePem } from '@heddle/api/internal/files/text'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { plainTextProblem } from '@heddle/api/internal/model/plain-text'
import { creatorCertificate } from '@heddle/api/internal/model/unambiguous-proposal'
import { ConnectError } from '../gateway/errors.ts'
import { createGateway, type Gateway } from '../gateway/gateway.ts'
import { type ClientIdentity, checkNames } from '../gateway/options.ts'
import { RelayConnection } from '../relay/relay-connection.ts'
import { type ConnectOptions, gatewayOptionsOf } from './options.ts'

/** A relay of `@heddle/rest`, which passes signed requests to a peer over HTTP. The client does not trust it with more than delivery. */
export interface RelayTarget {
  /** The relay's URL. In a page it may be relative, such as `/ledger`. */
  readonly relay: string | URL
  /** Sends the requests, for example with the application's own headers. Default: the global `fetch`. */
  readonly fetch?: (url: URL, request: RequestInit) => Promise<Response>
  /** Allows an `http://` URL beyond loopback. */
  readonly tls?: false
}

const OPTIONS = ['identity', 'identityProvider', 'channel', 'timeouts', 'signatureFormat', 'clock', 'random']

/** @throws ConnectError; GatewayError GATEWAY_BAD_ARGUMENT */
export function connectToRelay(target: RelayTarget, options: ConnectOptions): Gateway {
  checkNames('target', target, ['relay', 'fetch', 'tls'])
  checkNames('relay', options, OPTIONS)
  const connection = new RelayConnection(urlOf(target), target.fetch ?? ((url, request) => fetch(url, request)))
  return createGateway(connection, identityOf(options.identity), gatewayOptionsOf(options))
}

function urlOf({ relay, fetch, tls }: RelayTarget): URL {
  const base = (globalThis as { location?: { href: string } }).location?.href
  const url = relay && URL.canParse(String(relay), base) ? new URL(relay, base) : undefined
  if (url === undefined || !/^https?:$/.test(url.protocol))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'relay: expected a URL that starts with https:// or http://')
  // The application has already chosen how to reach the page's own site, and how its own `fetch` connects.
  const isChosen = fetch !== undefined || (base !== undefined && new URL(base).origin === url.origin)
  const problem = plainTextProblem(
    url.hostname,
    url.protocol === 'https:' || isChosen || tls === false || undefined,
    'use an https:// URL',
  )
  if (problem !== undefined) throw new ConnectError('CONNECT_BAD_ARGUMENT', `relay: ${problem}`)
  if (!url.pathname.endsWith('/')) url.pathname += '/'
  return url
}

/** A browser has neither files nor a parser for keys, so fewer forms are accepted than for a peer. */
function identityOf(given: ConnectOptions['identity']): ClientIdentity {
  const bad = (why: string) => new ConnectError('CONNECT_NO_IDENTITY', `identity: ${why}`)
  if (typeof given === 'object' && given !== null && 'identity' in given) return given
  if (typeof given !== 'object' || given === null || 'mspFolder' in given || 'privateKey' in given)
    throw bad('a relay needs { mspId, certificate, signer }; webCryptoSigner(key) returns a signer')
  checkNames('identity', given, ['mspId', 'certificate', 'signer'])
  const { mspId, signer } = given
  const text = given.certificate instanceof Uint8Array ? decodePem(given.certificate) : String(given.certificate)
  if (typeof mspId !== 'string') throw bad('expected an mspId')
  if (text.includes('PRIVATE KEY')) throw bad('the certificate contains a private key, which every transaction would publish')
  const certificate = creatorCertificate(text)
  if (certificate === undefined) throw bad('expected the certificate as PEM text')
  if (signer !== undefined && typeof signer?.sign !== 'function') throw bad('expected a signer with a function `sign`')
  return { mspId, identity: serializeIdentity(mspId, certificate), ...(signer && { signer }) }
}
