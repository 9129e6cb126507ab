import { decoded, HeaderType } from '@heddle/api/model'
import type { Network } from '@heddle/sdk'

/** Tells which chaincodes may have data on a development network. It reads each block once. */
export class StoredData {
  private readonly used = new Set<string>()
  private readonly heights = new Map<string, number>()

  constructor(private readonly channels: readonly string[]) {}

  /** Returns whether any transaction has run the chaincode, also through a call from another. */
  async has(network: Network, chaincode: string): Promise<boolean> {
    for (const name of this.channels) {
      const channel = network.channel(name)
      for (let number = this.heights.get(name) ?? 0; number < channel.height && !this.used.has(chaincode); number++) {
        const block = await channel.block(number)
        // Nobody knows what a pruned block held.
        if (block === undefined) return true
        for (const i of block.data.keys())
          decoded(() => {
            const { type, transaction } = block.envelope(i)
            const [action] = type === HeaderType.ENDORSER_TRANSACTION ? transaction.actions : []
            this.used.add(action?.chaincodeAction.chaincodeId?.name ?? '')
            for (const { namespace } of action?.rwset().namespaces ?? []) this.used.add(namespace)
          })
        this.heights.set(name, number + 1)
      }
    }
    return this.used.has(chaincode)
  }
}
