import { TxValidationCode } from '@heddle/api/ledger'
import { definePlugin, type Service } from '@heddle/api/service'

/** Counts the valid and invalid transactions of each channel. */
function transactionCounter(): Service {
  const channels = new Map<string, { height: number; valid: number; invalid: number }>()
  return {
    start() {},
    stop() {},
    // The counts are in memory, so they are rebuilt from block 0. A service with durable storage can omit this method.
    onResume({ channel }) {
      channels.delete(channel)
      return 0
    },
    onCommit({ channel, block, transactions }) {
      const counts = channels.get(channel) ?? { height: 0, valid: 0, invalid: 0 }
      // A block may be delivered more than once.
      if (block.number < counts.height) return
      const valid = transactions.filter(({ code }) => code === TxValidationCode.VALID).length
      const invalid = transactions.length - valid
      channels.set(channel, { height: block.number + 1, valid: counts.valid + valid, invalid: counts.invalid + invalid })
    },
    status: () => Object.fromEntries(channels),
  }
}

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'service',
  capabilities: {},
  create: transactionCounter,
})
