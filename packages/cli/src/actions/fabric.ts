import { existsSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { parseEnv } from 'node:util'
import { type FollowOptions, type ImportOptions, importNode, prepareFollower } from '@heddle/fabric/adopt'
import { Network } from '@heddle/sdk'
import { isAddress, parseAddress } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, table } from '../output.ts'
import { loadIfInstalled } from '../packages/load.ts'
import { progressLine } from '../progress.ts'
import { readTextInput } from '../read-input.ts'
import { up } from './up.ts'

export interface FollowCommandOptions extends Pick<FollowOptions, 'channel' | 'msp' | 'mspId' | 'tlsRoot' | 'hash'> {
  readonly config: string
  readonly override?: readonly string[]
  readonly port: string
  readonly explorer: boolean
  readonly start: boolean
  readonly json?: true
}

export interface ImportCommandOptions extends Pick<ImportOptions, 'admin' | 'name' | 'address' | 'dryRun' | 'backup'> {
  readonly config: string
  readonly variables?: string
  readonly mount?: readonly string[]
  readonly json?: true
}

/** How often a follower compares its ledger, and an import reports its progress to a log. */
const REPORT_INTERVAL_MS = 5_000

/** Sets up a follower if necessary, and runs it until interrupted. */
export async function follow(address: string, options: FollowCommandOptions, output: Output): Promise<void> {
  const { config: file, channel, mspId = process.env.CORE_PEER_LOCALMSPID } = options
  if (!isAddress(parseAddress(address))) throw new CommandError('COMMAND_BAD_ARGUMENT', `${address}: expected host:port`)
  const wantsExplorer = options.explorer && !existsSync(file)
  const hasExplorer = wantsExplorer && (await loadIfInstalled('@heddle/explorer', pathToFileURL(file).href)) !== undefined
  if (wantsExplorer && !hasExplorer)
    output.log(
      `to browse the ledger, run \`npx heddle add explorer\` and add \`peerServices: { explorer: explorer }\` to ${file}`,
    )
  const settings = hasExplorer ? { peerServices: { explorer: 'explorer' } } : {}
  const addressOverrides = pairsOf('override', options.override)
  const hash = await prepareFollower({
    ...options,
    file,
    load: loadNetwork,
    address,
    mspId,
    port: Number(options.port),
    addressOverrides,
    settings,
  })
  if (options.json === true) output.json({ event: 'following', channel, hash })
  else output.print(`${file} follows ${channel}, whose genesis block has the hash ${hash}\n`)
  if (options.start) await up(options, 'local', output, (network) => reportComparisons(network, options, output))
}

/** A commit hash covers all earlier blocks, so comparing the latest is enough. */
function reportComparisons(network: Network, { channel, json }: FollowCommandOptions, output: Output): Disposable {
  const peer = network.peers[0]!
  let last = ''
  const report = async (): Promise<void> => {
    const { nodes } = await peer.host.status(channel)
    const { height, problem } = nodes.find(({ name }) => name === peer.name)!
    const others = nodes.filter(({ name, role, chain }) => name !== peer.name && role === 'peer' && chain !== undefined)
    const equal = others.filter(({ chain }) => ['same', 'longer'].includes(chain!.result)).map(({ name }) => name)
    const different = others.filter(({ name }) => !equal.includes(name)).map(({ name, problem: what }) => `${name} has ${what}`)
    const agreement =
      equal.length > 0 ? [`same commit hash as ${equal.join(', ')}`] : others.length === 0 ? ['no peer to compare with'] : []
    const line = [`${channel} at height ${height}`, ...(problem ? [problem] : []), ...different, ...agreement].join('; ')
    if (line === last) return
    last = line
    if (json === true) output.json({ event: 'compared', channel, height, problem, equal, different })
    else output.print(`${line}\n`)
  }
  return setInterval(() => void report().catch((error: Error) => output.log(error.message)), REPORT_INTERVAL_MS)
}

/** Imports a node, and prints what it has now. */
export async function importFabricNode(source: string, options: ImportCommandOptions, output: Output): Promise<void> {
  const env = options.variables === undefined ? process.env : parseEnv(readTextInput(options.variables))
  const progress = progressLine()
  let [loggedAt, loggedStep] = [0, '']
  const onProgress: ImportOptions['onProgress'] = ({ stage, channel, blocks, height }) => {
    const step = `${stage} ${channel}`
    progress.show(`${step}: ${blocks} of ${height} blocks`, blocks / height)
    if (process.stderr.isTTY || (step === loggedStep && performance.now() - loggedAt < REPORT_INTERVAL_MS)) return
    ;[loggedAt, loggedStep] = [performance.now(), step]
    output.log(`${step}: ${blocks} of ${height} blocks`)
  }
  const mounts = pairsOf('mount', options.mount)
  const report = await importNode({
    ...options,
    file: options.config,
    load: loadNetwork,
    source,
    env,
    mounts,
    onProgress,
  }).finally(() => progress.clear())
  if (options.json === true) return output.json({ event: options.dryRun ? 'checked' : 'imported', ...report })
  const { node, role, address, channels, packages, warnings } = report
  const rows = channels.map(({ name, height, commitHash }) => [
    `  ${name}`,
    `${height} blocks`,
    commitHash ? `commit hash ${commitHash}` : '',
  ])
  output.print(
    `${options.dryRun ? 'can import' : 'imported'} ${node} at ${address}\n${table(rows)}${packages.map((id) => `  package ${id}\n`).join('')}`,
  )
  for (const warning of warnings) output.log(`warning: ${warning}`)
  const when = role === 'orderer' ? ", once all of the channel's orderers are stopped and imported" : ''
  const next = options.backup
    ? 'stop the node, and import its own folder without --backup'
    : `heddle node start --node ${node}${when}`
  if (!options.dryRun) output.print(`next   ${next}\n`)
}

function pairsOf(option: string, given: readonly string[] = []): Record<string, string> {
  const bad = given.find((each) => !/^[^=]+=[^=]+$/.test(each))
  if (bad !== undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--${option} ${bad}: expected two values with = between them`)
  return Object.fromEntries(given.map((each) => each.split('=')))
}
