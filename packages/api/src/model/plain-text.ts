// Which connections may do without TLS. Browsers load this file too.

/** Whether a host is reachable only from this machine. */
export function isLoopbackAddress(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^(::ffff:)?127(\.\d+){3}$/.test(host)
}

/**
 * The rule for every connection that is opened or accepted: beyond loopback it uses TLS, unless its setting is `false`. Returns why a
 * connection is refused, or undefined if it is allowed.
 *
 * @param tls the setting: undefined if it is absent, `false` for plain text, and anything else for TLS
 * @param remedy how to turn TLS on, such as `set tls`
 * @param allow the line that allows plain text
 */
export function plainTextProblem(host: string, tls: unknown, remedy: string, allow = 'tls: false'): string | undefined {
  if (tls !== undefined || isLoopbackAddress(host.toLowerCase().replace(/^\[|\]$/g, ''))) return undefined
  return `${host} is not a loopback address, so it needs TLS; ${remedy}, or allow plain text with \`${allow}\``
}
