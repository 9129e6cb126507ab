import { mkdir, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { TxValidationCode } from '@heddle/api/ledger'
import { definePlugin } from '@heddle/api/service'

/** Writes the outcome of every transaction to FOLDER/PEER/CHANNEL/BLOCK-HASH.json. */
export default definePlugin<'service', { folder: string }>({
  name: 'audit-trail',
  provides: 'service',
  capabilities: {},
  options: { type: 'object', additionalProperties: false, required: ['folder'], properties: { folder: { type: 'string' } } },
  create({ node, base }, options) {
    const root = resolve(base === undefined ? '.' : fileURLToPath(new URL('.', base)), options.folder, node)
    return {
      start() {},
      stop() {},
      async onCommit({ channel, block, transactions }) {
        const outcomes = transactions.map(({ transactionId, code }) => ({
          transactionId,
          valid: code === TxValidationCode.VALID,
          code,
        }))
        // A block that is delivered again overwrites its own file. With the hash in the name, one that was reverted stays on record.
        const name = `${block.number}-${Buffer.from(block.hash()).toString('hex', 0, 8)}.json`
        await mkdir(join(root, channel), { recursive: true })
        await writeFile(join(root, channel, name), JSON.stringify(outcomes), { flush: true })
      },
      status: () => ({ folder: root }),
    }
  },
})
