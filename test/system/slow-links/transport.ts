// The default transport, on which nodes reach each other through the addresses in ROUTES. Clients connect directly.
import process from 'node:process'
import { definePlugin } from '@heddle/api/transport'
import { TcpTransport } from '@heddle/transport-tcp'
import type { Routes } from './links.ts'

const routes: Routes = JSON.parse(process.env.ROUTES ?? '{}')

export default definePlugin<'transport'>({
  name: 'slow-links',
  provides: 'transport',
  capabilities: {},
  options: { type: 'object', additionalProperties: false, properties: {} },
  create: () => ({
    open: (options) =>
      new TcpTransport({
        ...options,
        addressesOf: (node) => options.addressesOf(node).map((address) => routes[options.self]?.[node] ?? address),
      }),
  }),
})
