// The entry point of `@heddle/fabric/chaincode`: the runtime plugin for chaincode in separate processes.

import { definePlugin } from '@heddle/api/chaincode-runtime'
import { ExternalRuntime, type ExternalRuntimeOptions } from './external-runtime.ts'
import { DEFAULT_CHAINCODE_LIMITS as DEFAULTS } from './limits.ts'

/** The schema of a positive integer option. The maximum is the longest delay of a Node.js timer, in milliseconds. */
const count = (value: number, description: string) => ({
  type: 'integer',
  minimum: 1,
  maximum: 2 ** 31 - 1,
  default: value,
  description,
})

/** The runtime for chaincode that runs outside the peer and speaks Fabric's chaincode protocol. */
const plugin = definePlugin<'chaincodeRuntime', ExternalRuntimeOptions>({
  name: '@heddle/fabric/chaincode',
  provides: 'chaincodeRuntime',
  capabilities: { isolated: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      concurrent: count(DEFAULTS.concurrent, 'Maximum number of concurrent transactions per chaincode.'),
      messageBytes: count(DEFAULTS.messageBytes, 'Maximum size of a chaincode message, in bytes.'),
      pendingRequests: count(DEFAULTS.pendingRequests, 'Maximum number of unanswered requests per transaction.'),
      abandoned: count(
        DEFAULTS.abandoned,
        'Maximum number of timed-out, unanswered transactions before the connection is closed.',
      ),
      keepalive: count(DEFAULTS.keepalive, 'Idle time before a keepalive ping is sent, in milliseconds.'),
    },
  },
  create: ({ environment: { clock, random, logger } }, options) =>
    new ExternalRuntime({ clock, random: random.fork('external chaincode'), logger, options }),
})

export default plugin
