// Makes the names below `.test` resolve to this machine, in a process that imports it.

import dns from 'node:dns'

for (const api of [dns, dns.promises] as { lookup(host: string, ...rest: never[]): unknown }[]) {
  const { lookup } = api
  api.lookup = (host, ...rest) => lookup(host.endsWith('.test') ? '127.0.0.1' : host, ...rest)
}
