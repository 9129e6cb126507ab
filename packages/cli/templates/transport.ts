import { definePlugin } from '@heddle/api/transport'
import { TcpTransport } from '@heddle/transport-tcp'

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'transport',
  capabilities: {},
  create: () => ({
    // Called for each node of the process, and for each client identity that calls another process.
    open: (options) =>
      new TcpTransport({
        ...options,
        // Return other addresses here to route connections through a tunnel. The certificate still identifies the node.
        addressesOf(node) {
          const addresses = options.addressesOf(node)
          options.logger.debug({ to: node, addresses }, 'connecting to a node')
          return addresses
        },
      }),
  }),
})
