import { correctLedger, retryFatalBlock } from '@heddle/sdk/admin'
import { loadNetwork } from '../network/load-network.ts'
import type { Output } from '../output.ts'

export interface RetryCommandOptions {
  readonly config: string
  readonly node: string
  readonly channel: string
  readonly json?: boolean
}

/** `heddle node retry`. */
export async function retry({ config, node, channel, json }: RetryCommandOptions, output: Output): Promise<void> {
  const block = await retryFatalBlock(await loadNetwork(config), node, channel)
  if (json === true) output.json({ node, channel, block })
  else output.print(`restart ${node}, and it will try block ${block} of channel ${channel} again\n`)
}

/** `heddle node correct`. */
export async function correct({ config, node, channel, json }: RetryCommandOptions, output: Output): Promise<void> {
  const block = await correctLedger(await loadNetwork(config), node, channel)
  if (json === true) output.json({ node, channel, block })
  else output.print(`start ${node}, and it will validate channel ${channel} again from block ${block} on\n`)
}
