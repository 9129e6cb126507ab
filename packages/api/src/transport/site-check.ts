// Any web page can make a browser send requests to the machines that the browser reaches. Such a request names the page in `Origin`. The page
// can also read the responses if it makes its own host name resolve to such a machine (DNS rebinding), and then `Host` has that name.

import type { IncomingMessage } from 'node:http'
import { isIP, type Socket } from 'node:net'
import { hostname } from 'node:os'
import type { TLSSocket } from 'node:tls'
import { isLoopbackAddress } from '../model/address.ts'

/** The sites whose requests an HTTP listener or a route accepts. */
export interface AllowedSites {
  /**
   * The server's host names. IP addresses, the names in its TLS certificate, and the names of the machine itself, such as `localhost`, are
   * always accepted, because no other site can have them. See also {@link hostsOfListener}.
   */
  readonly hosts: readonly string[] | 'any'
  /** The origins of the pages that may call the server, besides its own. `none` is for a server that no page has a reason to call. */
  readonly origins: readonly string[] | 'none'
  /** The setting that adds a host name, for the message. */
  readonly hostSetting: string
}

const MAX_SHOWN_CHARS = 250

/**
 * Returns the host names to accept on a listener. One that its operator has opened to a network is reached under names that it cannot know,
 * such as those of a container or a Kubernetes service, so it must not rely on being out of reach.
 *
 * @param listenHost the address that the listener is bound to
 * @param known the names that are configured for it
 */
export function hostsOfListener(listenHost: string, known: readonly string[]): AllowedSites['hosts'] {
  return isLoopbackAddress(listenHost) ? known : 'any'
}

/** Returns why a request must be refused as one from another site's page, or undefined if it is not. */
export function foreignSite(request: Pick<IncomingMessage, 'headers' | 'socket'>, sites: AllowedSites): string | undefined {
  const { hosts, origins, hostSetting } = sites
  const { origin, 'sec-fetch-site': relation } = request.headers
  // Only HTTP/1.0 may omit the host, and no browser uses that.
  const host = request.headers.host ?? String(request.headers[':authority'] ?? 'localhost')
  const name = plainName(host.replace(/:\d*$/, ''))
  if (hosts !== 'any' && !isOwnName(name, hosts, request.socket))
    return `the server does not answer for the host ${name.slice(0, MAX_SHOWN_CHARS)}; add it to ${hostSetting}`
  if (origin === undefined) return undefined
  const refusal = `pages of ${origin.slice(0, MAX_SHOWN_CHARS)} may not call this server`
  if (origins === 'none') return refusal
  // A proxy may have replaced the host. No page can set the header in which the browser says that the request is its own.
  if (origins.includes(origin) || relation === 'same-origin' || URL.parse(origin)?.host === host.toLowerCase()) return undefined
  return `${refusal}; add the site to origins`
}

function isOwnName(name: string, hosts: readonly string[], socket: Socket): boolean {
  if (isIP(name) !== 0 || /^(?:.*\.)?localhost$/.test(name) || name === 'host.docker.internal') return true
  if (hosts.some((each) => plainName(each) === name) || plainName(hostname()) === name) return true
  return /^[\w.-]+$/.test(name) && (socket as Partial<TLSSocket>).getX509Certificate?.()?.checkHost(name) !== undefined
}

function plainName(host: string): string {
  return host.replace(/^\[|\]$|\.$/g, '').toLowerCase()
}
