// Reaches a peer through the HTTP proxy that the environment names. grpc-js can do that itself, but it also sends loopback connections to the
// proxy, ignores the variables in upper case, and does not say why the proxy refused.

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { BlockList, isIP, type Socket } from 'node:net'
import { unescape as percentDecode } from 'node:querystring'
import { setTimeout } from 'node:timers/promises'
import type { Address } from '@heddle/api/internal/model/address'
import { isLoopbackAddress, isWildcardAddress, parseAddress } from '@heddle/api/internal/model/address'
import { ConnectError } from '../gateway/errors.ts'
import { LOCAL_PROBE_TIMEOUT_MS } from './limits.ts'

/** In order of precedence, as in gRPC's libraries. */
const PROXY_VARIABLES = ['grpc_proxy', 'https_proxy', 'HTTPS_PROXY', 'http_proxy', 'HTTP_PROXY']
const BYPASS_VARIABLES = ['no_grpc_proxy', 'no_proxy', 'NO_PROXY']

/** A proxy that opens tunnels with the method CONNECT. */
export interface HttpProxy {
  /** `HOST:PORT` */
  readonly address: string
  /** The environment variable that names the proxy. */
  readonly variable: string
  /** The value of the header Proxy-Authorization. It must not appear in errors. */
  readonly authorization: string | undefined
}

/**
 * Returns the proxy for a peer's `HOST:PORT`, or undefined for a direct connection.
 *
 * @throws ConnectError CONNECT_BAD_ARGUMENT
 */
export async function proxyFor(address: string, env = process.env): Promise<HttpProxy | undefined> {
  const variable = PROXY_VARIABLES.find((name) => env[name])
  if (variable === undefined) return undefined
  const { host, port } = parseAddress(address.toLowerCase())
  const bypassed = env[BYPASS_VARIABLES.find((name) => env[name]) ?? '']?.toLowerCase().split(/[\s,]+/) ?? []
  if (bypassed.some((entry) => matches(entry, { host, port })) || (await isThisMachine(host))) return undefined
  const value = env[variable]!
  const url = URL.parse(value.includes('://') ? value : `http://${value}`)
  if (url?.protocol !== 'http:') {
    const message = `${variable}: expected http://HOST:PORT as the proxy for ${address}; to connect directly, add ${host} to no_proxy`
    throw new ConnectError('CONNECT_BAD_ARGUMENT', message, { variable, address })
  }
  const user = url.username && Buffer.from(percentDecode(`${url.username}:${url.password}`)).toString('base64')
  return { address: `${url.hostname}:${url.port || 80}`, variable, authorization: user ? `Basic ${user}` : undefined }
}

/** Turns a connection to a proxy into one to `address`. Rejects with the proxy's reason. */
export async function openTunnel(socket: Socket, { authorization }: HttpProxy, address: string): Promise<void> {
  const headers = { host: address, ...(authorization && { 'proxy-authorization': authorization }) }
  // Importing this module also loads Node's `fetch`, which would slow the start of every command.
  const { request } = await import('node:http')
  const tunnel = request({ method: 'CONNECT', path: address, headers, createConnection: () => socket }).end()
  const [{ statusCode = 0, statusMessage }, , head] = (await once(tunnel, 'connect')) as [IncomingMessage, Socket, Buffer]
  if (statusCode < 200 || statusCode > 299) throw new Error(`the proxy answered ${statusCode} ${statusMessage}`)
  // Without TLS, the peer speaks first.
  if (head.length > 0) socket.unshift(head)
}

/** An entry of no_proxy is `*`, a subnet, or a host or domain with an optional port. */
function matches(entry: string, { host, port }: Address): boolean {
  const [network = '', prefix] = entry.split('/')
  const family = isIP(network)
  if (family !== 0) {
    const bits = family === 4 ? 32 : 128
    if (isIP(host) !== family || !/^\d*$/.test(prefix ?? '') || Number(prefix) > bits) return false
    const subnet = new BlockList()
    subnet.addSubnet(network, prefix ? Number(prefix) : bits, family === 4 ? 'ipv4' : 'ipv6')
    return subnet.check(host, family === 4 ? 'ipv4' : 'ipv6')
  }
  const domain = entry.replace(new RegExp(`:${port}$`), '').replace(/^\*?\.|[[\]]/g, '')
  return entry === '*' || (domain !== '' && `.${host}`.endsWith(`.${domain}`))
}

/** A proxy would connect to itself instead. Test networks often give their peers names in /etc/hosts, so a name is resolved too. */
async function isThisMachine(host: string): Promise<boolean> {
  const isLocal = (address: string): boolean => isLoopbackAddress(address) || isWildcardAddress(address)
  if (isLocal(host) || host.endsWith('.localhost')) return true
  // Behind a proxy, a lookup of an outside name may hang.
  const found = await Promise.race([lookup(host).catch(() => {}), setTimeout(LOCAL_PROBE_TIMEOUT_MS, undefined, { ref: false })])
  return found !== undefined && isLocal(found.address)
}
