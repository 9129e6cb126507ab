import { rebuildState } from '@heddle/sdk/admin'
import { loadNetwork } from '../network/load-network.ts'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'

export interface RebuildCommandOptions {
  readonly config: string
  readonly node: string
  readonly channel?: string
  readonly allowMissingPrivateData?: boolean
  readonly privateData?: string
  readonly json?: boolean
}

/** `heddle node rebuild`. */
export async function rebuild({ config, node, json, ...options }: RebuildCommandOptions, output: Output): Promise<void> {
  const progress = progressLine()
  const report = await rebuildState(await loadNetwork(config), node, {
    ...options,
    onProgress: (done) =>
      progress.show(
        `${done.channel}: ${done.stage === 'replaying' ? `block ${done.blocks} of ${done.height}` : `verifying key ${done.keys}`}`,
        done.stage === 'replaying' ? done.blocks / done.height : undefined,
      ),
    onRebuilt({ channel, height, keys, restored }) {
      progress.clear()
      const taken = restored === undefined ? '' : `; took ${restored} private write sets from ${options.privateData}`
      if (json !== true) output.print(`${channel}: rebuilt ${keys} keys at height ${height}, and verified them${taken}\n`)
    },
  }).finally(progress.clear)
  if (json === true) output.json({ node, ...report })
  else output.print(`the state of ${node} is in ${report.stateDb}\n`)
}
