import { unescape as unescapeQuery } from 'node:querystring'

export { isLoopbackAddress } from './plain-text.ts'

/** A network address. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** Formats an address as `host:port`, with an IPv6 host in brackets. */
export function formatAddress({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** The inverse of {@link formatAddress}. */
export function parseAddress(text: string): Address {
  const colon = text.lastIndexOf(':')
  return { host: text.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(text.slice(colon + 1)) }
}

/** Whether a host is a wildcard, which a node can listen on but other machines cannot connect to. */
export function isWildcardAddress(host: string): boolean {
  return /^[0.:]+$/.test(host)
}

/** Returns the name for whichever peer of an organization answers at an address. No other node's name has a colon. */
export function peerAt(mspId: string, address: Address): string {
  return `${formatAddress(address)}@${encodeURIComponent(mspId)}`
}

/** The inverse of {@link peerAt}. Returns undefined for any other name. */
export function parsePeerAt(name: string): { readonly mspId: string; readonly address: Address } | undefined {
  const [, address, mspId] = /^([^@/]+:\d+)@([^@/]+)$/.exec(name) ?? []
  // Unlike decodeURIComponent, this does not throw for a malformed escape.
  return address === undefined ? undefined : { mspId: unescapeQuery(mspId!), address: parseAddress(address) }
}
