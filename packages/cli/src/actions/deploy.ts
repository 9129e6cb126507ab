import { startNetwork } from '@heddle/sdk'
import type { DeployedChaincode } from '@heddle/sdk/types'
import { printChanges } from '../chaincode/definition.ts'
import { CommandError } from '../errors.ts'
import { loadNetwork } from '../network/load-network.ts'
import { terminalLogger } from '../network/terminal-logger.ts'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'

export interface DeployOptions {
  readonly config: string
  readonly acceptDataLoss?: true
  readonly json?: true
}

/**
 * Deploys the configured chaincodes to their channels. Each organization whose administrator key is on this machine
 * approves, and one commits. Definitions that are already committed are left unchanged.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT; any error of the network's `deploy`
 */
export async function deploy({ config: file, acceptDataLoss, json }: DeployOptions, output: Output): Promise<void> {
  const loaded = await loadNetwork(file)
  const config = acceptDataLoss
    ? { ...loaded, chaincodes: loaded.chaincodes.map((each) => ({ ...each, acceptDataLoss })) }
    : loaded
  if (config.chaincodes.length === 0) throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} has no chaincodes`, { file })
  if (config.nodes.length === 0)
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `the network of ${file} runs in one process: \`heddle up\` deploys its chaincodes`,
      {
        file,
      },
    )
  const progress = progressLine()
  progress.show('waiting for organizations to approve')
  let deployed: readonly DeployedChaincode[]
  try {
    await using network = await startNetwork(config, { only: [], logger: terminalLogger(output, progress) })
    deployed = await network.deploy()
  } finally {
    progress.clear()
  }
  const chaincodes = config.chaincodes.map(({ name, version, channels }) => {
    const results = deployed.filter((each) => each.name === name)
    const unchanged = results.filter(({ isNew }) => !isNew).map(({ channel }) => channel)
    const pending = results.flatMap(({ channel, awaiting }) => (awaiting === undefined ? [] : { channel, awaiting }))
    const changes = results.flatMap(({ channel, changes = [] }) => changes.map((each) => ({ channel, ...each })))
    return { name, version, channels, unchanged, pending, ...(changes.length > 0 && { changes }) }
  })
  if (json === true) return output.json({ event: 'deployed', chaincodes })
  for (const { name, version, channels, unchanged, pending, changes = [] } of chaincodes) {
    const changed = channels.filter((each) => !unchanged.includes(each) && !pending.some(({ channel }) => channel === each))
    if (changed.length > 0) output.print(`deployed ${name} ${version} to ${changed.join(', ')}\n`)
    const approved = config.consortium ? ', and is approved by this organization' : ''
    if (unchanged.length > 0) output.print(`${name} ${version} was already deployed to ${unchanged.join(', ')}${approved}\n`)
    for (const { channel, awaiting } of pending)
      output.print(
        `approved ${name} ${version} on ${channel}; it is committed once enough of ${awaiting.join(', ')} deploy it too\n`,
      )
    printChanges(
      output,
      channels.length === 1 ? changes : changes.map((each) => ({ ...each, setting: `${each.setting} on ${each.channel}` })),
    )
  }
  if (!config.consortium && deployed.every(({ isNew }) => !isNew))
    output.log('if the code changed, set a new `version` and the next `sequence` in the file, and restart the peers')
}
