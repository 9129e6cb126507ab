import { dirname, join, relative } from 'node:path'
import process from 'node:process'
import { BlockchainInfo } from '@heddle/api/model'
import {
  ConfigError,
  type Gateway,
  HeddleError,
  loadConfigFile,
  type Network,
  type NetworkConfig,
  type Peer,
  startNetwork,
} from '@heddle/sdk'
import { type VerifyReport, verifyFolder } from '@heddle/sdk/admin'
import { LETTERS } from './client.ts'
import { clearDataFolder } from './data-folder.ts'
import { LeaderKiller, NoLeaderError } from './leader-killer.ts'
import { LettersFileError, readLetters } from './letters-file.ts'
import { Migrations, orderersFor } from './migrations.ts'
import { DEFAULT_CONFIG, HELP, type Options, readOptions } from './options.ts'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from './organizations.ts'
import { createReporter, type Reporter } from './reporter.ts'
import { withRetry } from './retry.ts'
import { type Parties, runScenario } from './scenario.ts'

const CHAINCODE = LETTERS.name

/** The output of `--json`. */
interface Summary {
  /**
   * Whether the ledger, read back from disk, verifies (hashes, signatures, policies and conflicts) and matches what the
   * peers report.
   */
  readonly verified: boolean
  readonly contentHash: string
  readonly commitHash: string
  readonly blocks: number
  /** The number of transactions, including config and chaincode lifecycle transactions. */
  readonly transactions: number
  /** The number of transactions that were not endorsed or were committed as invalid. */
  readonly refused: number
  /** Whether every step had the expected outcome. */
  readonly asExpected: boolean
  /** The plugin that orders the channel at the end. */
  readonly ordering: string
  readonly orderers: number
  readonly leaderKills: number
  /** The number of config blocks in the ledger that changed the consensus type. */
  readonly migrations: number
  /** For how many milliseconds each migration paused writes. */
  readonly writePausesMs: readonly number[]
  readonly dissemination: string
  readonly stateDb: string
  readonly chaincodeRuntime: string
  readonly identity: string
  readonly ledger: string
}

/** The output of `--client --json`. */
type ClientSummary = Pick<Summary, 'refused' | 'asExpected' | 'ordering' | 'dissemination'>

/** Runs the scenario against nodes in other processes. */
async function runAsClient(options: Options, reporter: Reporter): Promise<ClientSummary> {
  const letters = await readLetters(options.letters)
  reporter.heading('A letter of credit, from application to payment')
  const network = await startNetwork(await loadNetwork(options.config), { only: [] })
  try {
    const { ordering, dissemination } = network.status()
    reporter.facts([
      ['organizations', network.organizations.join(', ')],
      ['nodes', network.config.nodes.map(({ name, address }) => `${name} at ${address.host}:${address.port}`).join(', ')],
      ['ordering', ordering],
    ])
    await withRetry(() => network.deploy())
    const { refused, unexpected } = await runScenario(remoteParties(network), letters, reporter)
    return { refused, asExpected: unexpected.length === 0, ordering, dissemination }
  } finally {
    await network.stop()
  }
}

async function run(options: Options, reporter: Reporter): Promise<Summary> {
  const letters = await readLetters(options.letters)
  const config = await configOf(options)
  reporter.heading('A letter of credit, from application to payment')
  const network = await startNetwork(config)
  try {
    const status = network.status()
    const chaincodeRuntime = runtimeOf(config)
    reporter.facts([
      ['organizations', network.organizations.join(', ')],
      ['peers', status.peers.map(({ name }) => name).join(', ')],
      ['ordering', `${status.ordering}, ${status.orderers.length} orderer${status.orderers.length === 1 ? '' : 's'}`],
      ['dissemination', status.dissemination],
      ['state', status.stateDb],
      ['chaincode', chaincodeRuntime],
    ])
    const killer = options.killLeader ? await LeaderKiller.of(network, reporter) : undefined
    const migrations = new Migrations(network, channelOf(network), options.migrate, reporter)
    const parties = { ...partiesOf(network, killer), afterStep: () => migrations.afterStep() }
    const { refused, unexpected } = await runScenario(parties, letters, reporter)
    await migrations.finish()
    await killer?.restart()
    const seen = await readPeerViews(network)
    const [final, handovers] = [network.status(), await migrations.count()]
    await network.stop()

    reporter.heading('Verification from the genesis block')
    const reports = new Map<string, VerifyReport>()
    for (const [peer, { ledger }] of seen)
      reports.set(peer, await verifyFolder(ledger, { identity: config.identity, base: config.base }))
    const verified = [...seen].every(([peer, { commitHash, contentHash }]) => {
      const report = reports.get(peer)
      return report?.verified === true && report.commitHash === commitHash && report.contentHash === contentHash
    })
    const [[first, { ledger }]] = [...seen] as [[string, PeerView]]
    const report = reports.get(first)!
    for (const [peer, { verified: good, blocks, firstDifference }] of reports) {
      reporter.note(
        `${peer}: ${blocks} blocks read back, ${good ? 'flags, signatures and hashes equal' : `DIFFERENT: ${JSON.stringify(firstDifference)}`}`,
      )
    }
    const summary: Summary = {
      verified,
      contentHash: report.contentHash,
      commitHash: report.commitHash,
      blocks: report.blocks,
      transactions: report.transactions,
      refused,
      asExpected: unexpected.length === 0,
      ordering: final.ordering,
      orderers: final.orderers.length,
      leaderKills: killer?.kills ?? 0,
      migrations: handovers,
      writePausesMs: migrations.pauses,
      dissemination: status.dissemination,
      stateDb: status.stateDb,
      chaincodeRuntime,
      identity: typeof config.identity.use === 'string' ? config.identity.use : config.identity.use.name,
      ledger,
    }
    reporter.facts([
      ['verified', verified ? 'yes' : 'NO'],
      ['blocks', String(summary.blocks)],
      ['transactions', `${summary.transactions}`],
      ['refused', `${refused} (not endorsed, or invalid on the ledger)`],
      ['commit hash', summary.commitHash],
      ['content hash', summary.contentHash],
    ])
    reporter.note(`verify again: npm run verify -- ${forShell(relative(process.cwd(), ledger) || '.')}`)
    reporter.note('try it yourself in a browser: npm start -- --web')
    return summary
  } finally {
    await network.stop()
  }
}

/** Returns the name of the runtime that runs the chaincode. */
function runtimeOf(config: NetworkConfig): string {
  const { server, project, runtime } = config.chaincodes.find(({ name }) => name === CHAINCODE) ?? {}
  if (server !== undefined) return 'external'
  const { use } = runtime ?? (project === undefined ? config.chaincodeRuntime : config.processChaincode)
  return typeof use === 'string' ? use : use.name
}

/** Serves the web application until the process is told to stop. */
async function runWeb(options: Options, reporter: Reporter): Promise<void> {
  const { accounts } = await readLetters(options.letters)
  const { serveWeb } = await import('./web/server.ts')
  const { writeTrustFile } = await import('./web/signing.ts')
  const config = await configOf(options)
  reporter.heading('A letter of credit, in the browser')
  const network = await startNetwork(config)
  try {
    const { waitForBlock } = partiesOf(network, undefined)
    const trustFile = await writeTrustFile(network, channelOf(network))
    const web = await serveWeb(network, {
      channel: channelOf(network),
      accounts,
      port: options.port,
      waitForBlock,
      trustFile,
    })
    // The handlers stay installed: under npm, one Ctrl+C delivers the signal more than once.
    const stopped = new Promise((resolve) => process.on('SIGINT', resolve).on('SIGTERM', resolve))
    reporter.facts([
      ['application', web.url],
      ['explorer', web.explorerUrl],
      ['data', relative(process.cwd(), config.folder!)],
      ['trust file', relative(process.cwd(), trustFile)],
    ])
    reporter.note('Ctrl+C stops it. The data is kept; delete its folder to start over.')
    await stopped
    await web.stop()
  } finally {
    await network.stop()
  }
}

/** Quotes a path, if needed, so that it can be pasted into a shell. */
function forShell(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : `"${path}"`
}

/** Loads a network. If its chaincode has no collections, it gets those of the example's own network. */
async function loadNetwork(file: string): Promise<NetworkConfig> {
  const config = await loadConfigFile(file)
  const chaincode = config.chaincodes.find(({ name }) => name === CHAINCODE)
  if (chaincode === undefined || chaincode.collections.length > 0) return config
  const { collections } = (await loadConfigFile(DEFAULT_CONFIG)).chaincodes[0]!
  return { ...config, chaincodes: config.chaincodes.map((each) => (each === chaincode ? { ...each, collections } : each)) }
}

/** Returns the configuration for the options. The scenario starts without accounts, so its data folder is emptied. */
async function configOf(options: Options): Promise<NetworkConfig> {
  const config = await loadNetwork(options.config)
  // Verification needs blocks on disk. The subfolder `latest` belongs to the example, so it is safe to clear.
  const folder = join(config.folder ?? join(dirname(options.config), '.heddle'), options.web ? 'web' : 'latest')
  if (!options.web) await clearDataFolder(folder)
  return {
    ...config,
    folder,
    ...(options.ordering === undefined ? {} : await orderedBy(options.ordering, config)),
    ...(options.runtime === undefined ? {} : { chaincodeRuntime: { use: options.runtime, options: {} } }),
    ...(options.dissemination === undefined ? {} : { dissemination: { use: options.dissemination, options: {} } }),
  }
}

/** Returns the configuration for another ordering plugin, with enough orderers to tolerate one fault. */
async function orderedBy(use: string, config: NetworkConfig): Promise<Pick<NetworkConfig, 'ordering' | 'orderers'>> {
  const wanted = await orderersFor(use, config)
  const [first, ...others] = config.orderers
  const missing = wanted - config.orderers.reduce((sum, { nodes }) => sum + nodes.length, 0)
  // Nodes with addresses must be listed in the file, so none are added.
  if (first === undefined || missing <= 0 || config.nodes.length > 0)
    return { ordering: { use, options: {} }, orderers: config.orderers }
  const domain = first.nodes[0]?.split('.').slice(1).join('.') ?? ''
  const more = Array.from({ length: missing }, (_, i) => `orderer${first.nodes.length + i}.${domain}`)
  return { ordering: { use, options: {} }, orderers: [{ ...first, nodes: [...first.nodes, ...more] }, ...others] }
}

/** Returns the error for a `--config` file that lacks something the scenario needs. */
function missingFromConfig(lack: string): ConfigError {
  return new ConfigError('CONFIG_CONTRADICTION', `the scenario cannot run: the network of --config has ${lack}`)
}

function channelOf(network: Network): string {
  const channel = network.config.chaincodes.find(({ name }) => name === CHAINCODE)?.channels[0]
  if (channel === undefined) throw missingFromConfig(`no chaincode '${CHAINCODE}'`)
  return channel
}

function gatewaysOf(network: Network): Pick<Parties, 'importerBank' | 'exporterBank' | 'carrier'> {
  const channel = channelOf(network)
  const party = (mspId: string): Gateway => {
    const organization = network.config.organizations.find((each) => each.mspId === mspId)
    if (organization === undefined) throw missingFromConfig(`no organization ${mspId}`)
    if (organization.peers.length === 0) throw missingFromConfig(`no peer of ${mspId}`)
    if (!network.config.channels.some(({ name, organizations }) => name === channel && organizations.includes(organization.name)))
      throw missingFromConfig(`a channel '${channel}' without ${mspId}`)
    return network.gateway(organization.name, { channel })
  }
  return { importerBank: party(IMPORTER_BANK), exporterBank: party(EXPORTER_BANK), carrier: party(CARRIER) }
}

/** Returns the peers that have joined the channel. */
function peersOf(network: Network, channel: string): readonly Peer[] {
  return network.peers.filter((peer) => peer.status().channels.some((joined) => joined.channel === channel))
}

function partiesOf(network: Network, killer: LeaderKiller | undefined): Parties {
  const channel = channelOf(network)
  return {
    ...gatewaysOf(network),
    waitForBlock: async (block) => {
      await Promise.all(peersOf(network, channel).map((peer) => peer.reach(channel, block + 1)))
    },
    injectFault: async () => killer?.kill(),
  }
}

/** How long to wait for a lagging peer, and how often to poll its height. */
const CATCH_UP_TIMEOUT_MS = 90_000
const POLL_INTERVAL_MS = 10

/** Returns the parties of a network whose peers run in other processes. Their heights are queried through qscc. */
function remoteParties(network: Network): Parties {
  const channel = channelOf(network)
  const gateways = gatewaysOf(network)
  const heightAt = async (party: Gateway): Promise<number> => {
    const own = { endorsingOrganizations: [party.identity.mspId] }
    const info = await withRetry(() => party.channel(channel).contract('qscc').evaluate('GetChainInfo', channel, own))
    return Number(BlockchainInfo.decode(info).height)
  }
  return {
    ...gateways,
    waitForBlock: async (block) => {
      const waitForPeer = async (party: Gateway): Promise<void> => {
        for (const deadline = performance.now() + CATCH_UP_TIMEOUT_MS; (await heightAt(party)) <= block; ) {
          if (performance.now() > deadline) throw new Error(`the peer of ${party.identity.mspId} did not receive block ${block}`)
          await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
        }
      }
      await Promise.all(Object.values(gateways).map(waitForPeer))
    },
    injectFault: async () => {},
  }
}

interface PeerView {
  readonly commitHash: string
  readonly contentHash: string
  readonly ledger: string
}

/** Waits until all peers have the same height, and returns the hashes that each one reports. */
async function readPeerViews(network: Network): Promise<Map<string, PeerView>> {
  const channel = channelOf(network)
  const peers = peersOf(network, channel)
  const height = Math.max(...peers.map((peer) => peer.height(channel)))
  const views = new Map<string, PeerView>()
  for (const peer of peers) {
    await peer.reach(channel, height)
    views.set(peer.name, {
      commitHash: peer.commitHash(channel),
      contentHash: await peer.contentHash(channel),
      ledger: peer.ledgerPath(channel) ?? '',
    })
  }
  return views
}

async function main(): Promise<number> {
  let options: Options
  try {
    options = readOptions(process.argv.slice(2))
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${HELP}`)
    return 2
  }
  if (options.help) {
    process.stdout.write(HELP)
    return 0
  }
  const reporter = createReporter(
    options.json ? 'silent' : process.stdout.isTTY === true && process.env.NO_COLOR === undefined ? 'terminal' : 'plain',
  )
  try {
    if (options.web) {
      await runWeb(options, reporter)
      return 0
    }
    const summary = options.client ? await runAsClient(options, reporter) : await run(options, reporter)
    if (options.json) process.stdout.write(`${JSON.stringify(summary)}\n`)
    return summary.asExpected && (!('verified' in summary) || summary.verified) ? 0 : 1
  } catch (error) {
    // Report a mistake in a file or an option on one line, without a stack trace.
    const { code, message, syscall } = error as NodeJS.ErrnoException
    if (
      error instanceof HeddleError ||
      error instanceof LettersFileError ||
      error instanceof NoLeaderError ||
      syscall !== undefined
    ) {
      process.stderr.write(`${code}: ${message}\n`)
      return 1
    }
    throw error
  }
}

// The reader closed the pipe, as in `npm start | head`.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
  process.exit(141)
})
process.exitCode = await main()
