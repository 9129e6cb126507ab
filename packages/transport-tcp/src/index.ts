import { definePlugin } from '@heddle/api/transport'
import { TcpTransport } from './tcp-transport.ts'

export { TcpTransport, type TcpTransportOptions } from './tcp-transport.ts'

/** Connects the nodes of a network over TCP, with mutual TLS 1.3 and their own certificates. It is the default wherever nodes have addresses. */
export const tcp = definePlugin<'transport'>({
  name: '@heddle/transport-tcp',
  provides: 'transport',
  capabilities: {},
  options: { type: 'object', additionalProperties: false, properties: {} },
  create: () => ({ open: (options) => new TcpTransport(options) }),
})

export default tcp
