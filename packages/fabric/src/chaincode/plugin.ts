// What `@heddle/fabric/chaincode` publishes: the runtime of chaincodes in processes of their own, as a plugin.

import { definePlugin, type Plugin } from '@heddle/core/plugin'
import { ExternalRuntime, type ExternalRuntimeOptions } from './external-runtime.ts'
import { DEFAULT_CHAINCODE_LIMITS as DEFAULTS } from './limits.ts'

/** No more than a timer of Node can wait, in milliseconds. */
const count = (value: number, description: string) => ({
  type: 'integer',
  minimum: 1,
  maximum: 2 ** 31 - 1,
  default: value,
  description,
})

const plugin: Plugin<'chaincodeRuntime', ExternalRuntimeOptions> = definePlugin<'chaincodeRuntime', ExternalRuntimeOptions>({
  name: '@heddle/fabric/chaincode',
  provides: 'chaincodeRuntime',
  capabilities: { isolated: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      concurrent: count(DEFAULTS.concurrent, 'Transactions of one chaincode at a time.'),
      messageBytes: count(DEFAULTS.messageBytes, 'Bytes of the largest message of a chaincode.'),
      pendingRequests: count(DEFAULTS.pendingRequests, 'Unanswered requests of one transaction.'),
      abandoned: count(DEFAULTS.abandoned, 'Transactions left without an answer before a connection is given up.'),
      keepalive: count(DEFAULTS.keepalive, 'Milliseconds of silence before a sign of life is asked for.'),
    },
  },
  create: ({ environment: { clock, random, logger } }, options) =>
    new ExternalRuntime({ clock, random: random.fork('external chaincode'), logger, options }),
})

export default plugin
