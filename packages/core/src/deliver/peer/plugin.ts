import { definePlugin } from '@heddle/api'
import { DeliverDissemination, type DeliverOptions } from './deliver-dissemination.ts'

/** The default dissemination plugin, with which each peer pulls blocks from the orderers. */
export default definePlugin<'dissemination', DeliverOptions>({
  name: '@heddle/core/deliver',
  provides: 'dissemination',
  capabilities: {},
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      minBackOff: {
        type: 'integer',
        minimum: 1,
        default: 50,
        description: 'The initial delay before reconnecting after a failure, in milliseconds. It doubles each time.',
      },
      maxBackOff: { type: 'integer', minimum: 1, default: 5000, description: 'The maximum delay, in milliseconds.' },
    },
  },
  create: (_context, options) => new DeliverDissemination(options),
})
