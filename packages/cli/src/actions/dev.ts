import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { KeyedMutex } from '@heddle/api/utilities'
import type * as Explorer from '@heddle/explorer'
import type { ChaincodeDefinition } from '@heddle/sdk'
import { DataFolder, standardError, standardOutput } from '@heddle/sdk/host'
import { printChanges } from '../chaincode/definition.ts'
import { devHosts, serverChaincodes } from '../dev/arguments.ts'
import { findDevConfig } from '../dev/client-config.ts'
import { collectionsFile, Deployment } from '../dev/deployment.ts'
import { type DevNetwork, startDevNetwork } from '../dev/dev-network.ts'
import { inspectEnvironment, inspectPorts } from '../dev/inspect-ports.ts'
import { devMspIds } from '../dev/msp-ids.ts'
import { readProjects } from '../dev/project.ts'
import { StoredData } from '../dev/stored-data.ts'
import { devUser } from '../dev/users.ts'
import { watchProject } from '../dev/watch.ts'
import { CommandError } from '../errors.ts'
import { Exit } from '../exit.ts'
import { DEBUG_TIMEOUT_MS } from '../limits.ts'
import { type Output, outputAsLog, signaled } from '../output.ts'
import { loadIfInstalled, workingDirectory } from '../packages/load.ts'
import { progressLine } from '../progress.ts'

const NO_EXPLORER = 'not installed; to browse the ledger, run `npx heddle add explorer` and start again'
const START_OVER = 'To start with an empty ledger instead, restart `heddle dev` with --reset instead of --keep'

export interface DevOptions {
  /** The chaincode names, in the order of the folders. */
  readonly name?: readonly string[]
  /** The declared contracts to serve. Default: all. */
  readonly contract?: readonly string[]
  readonly channel?: readonly string[]
  readonly organizations?: string
  readonly mspId?: readonly string[]
  readonly user?: readonly string[]
  readonly listen?: string
  readonly advertise?: string
  readonly chaincode: boolean
  readonly endorsement?: string
  readonly acceptDataLoss?: true
  readonly collectionsConfig?: string
  readonly sharedImplicitCollections?: readonly string[]
  readonly chaincodeServer?: readonly string[]
  readonly inspect?: string | true
  readonly runtime?: 'sandbox'
  readonly folder: string
  readonly fork?: string
  readonly keep?: true
  readonly reset?: true
  readonly anyPorts?: true
  readonly watch: boolean
  readonly explorer: boolean
  readonly json?: true
}

/** Runs a development network for the chaincodes in the given folders until interrupted. */
export async function dev(given: readonly string[], options: DevOptions, output: Output): Promise<void> {
  const startedAt = performance.now()
  outputAsLog(standardOutput, standardError)
  const stopped = signaled()
  let isReady = false
  // Startup may hang, for example on chaincode that never finishes loading. Exiting is safe, because the data on disk
  // is crash-consistent.
  void stopped.then(() => {
    if (isReady) return
    output.log('interrupted during startup')
    process.exit(Exit.INTERRUPTED)
  })
  output.log('starting the network')
  const servers = options.chaincodeServer ?? []
  if (!options.chaincode && (given.length + servers.length > 0 || options.inspect !== undefined))
    throw new CommandError('COMMAND_BAD_ARGUMENT', '--no-chaincode cannot be used with a folder, --chaincode-server or --inspect')
  // No folder is needed if chaincode servers are given.
  const folders = options.chaincode && given.length === 0 && servers.length === 0 ? ['.'] : given
  const projects = await readProjects(folders, options)
  const names = projects.map(({ name }) => name)
  const chaincodes = serverChaincodes(options, servers, names)
  const { endorsement, collectionsConfig } = options
  const files = collectionsConfig === undefined ? projects.flatMap((each) => collectionsFile(each) ?? []) : [collectionsConfig]
  const channels = [...new Set(options.channel ?? ['mychannel'])]
  const mspIds = devMspIds(options, files, options.keep && { folder: new DataFolder(options.folder), channel: channels[0]! })
  const hosts = devHosts(options)
  const users = (options.user ?? []).map((each) => devUser(each, mspIds))
  if (options.inspect !== undefined && projects[0] !== undefined && projects[0].type !== 'node')
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      '--inspect is for Node.js; run other chaincode in a debugger with --chaincode-server',
    )
  const inspect = options.inspect === undefined ? undefined : await inspectPorts(options.inspect, mspIds)
  const folder = resolve(options.folder)
  // Each organization has one debugger port, which goes to the first chaincode.
  const debugged = inspect && { name: names[0] ?? '', ports: inspect, releaseFile: join(folder, 'inspect') }
  // A ledger that is kept may have begun as a fork.
  const stored = options.fork === undefined && options.keep === undefined ? new StoredData(channels) : undefined
  const shared = { folders: new KeyedMutex(), stored }
  const developed = projects.map((project, i) => {
    const { name } = project
    const deployment = new Deployment(project, {
      ...shared,
      channels,
      name,
      endorsement,
      acceptDataLoss: options.acceptDataLoss,
      collectionsConfig,
      inspect: i === 0 ? debugged : undefined,
    })
    output.log(`building ${name}`)
    return { name, project, deployment }
  })
  const fromStart: Record<string, ChaincodeDefinition> = { ...chaincodes }
  const versions = new Map<string, string>()
  if (debugged !== undefined && developed[0] !== undefined) {
    // The invocation timeout is fixed when a node starts.
    const definition = developed[0].deployment.nextDefinition()
    versions.set(debugged.name, definition.version)
    fromStart[debugged.name] = { ...definition, timeout: DEBUG_TIMEOUT_MS }
  }
  await using fork =
    options.fork === undefined
      ? undefined
      : await (await import('../dev/fork.ts')).prepareFork(options.fork, folder, names, output)
  const progress = progressLine()
  progress.show('starting peers and orderer')
  await using network = await startDevNetwork({
    folder,
    keep: options.keep === true,
    reset: options.reset === true,
    fork: fork?.snapshot,
    channels,
    mspIds,
    sharedImplicitCollections: options.sharedImplicitCollections ?? [],
    users,
    hosts,
    log: output.log,
    anyPorts: options.anyPorts === true,
    env: {
      CORE_CHAINCODE_LOGGING_LEVEL: process.env.CORE_CHAINCODE_LOGGING_LEVEL ?? 'info',
      ...(debugged && (await inspectEnvironment(debugged))),
    },
    runtime: options.runtime,
    chaincodes: fromStart,
    async onStarted(started) {
      const rest = developed.filter(({ name }) => !versions.has(name))
      if (rest.length === 0) return
      progress.show(`deploying ${rest.map(({ name }) => name).join(', ')}`)
      const deployed = rest.map(async ({ name, deployment }) => versions.set(name, (await deployment.next(started)).version))
      await Promise.all(deployed)
    },
  })
  await using explorer = options.explorer ? await startExplorer(network, options.anyPorts === true) : undefined
  isReady = true
  await fork?.[Symbol.asyncDispose]()
  progress.clear()
  const milliseconds = Math.round(performance.now() - startedAt)
  const { identities, endpoints, config } = network
  const all = [...names, ...Object.keys(chaincodes)]
  const version = versions.get(names[0] ?? '') ?? null
  const redeploy = ({ name, deployment }: (typeof developed)[number]): Promise<boolean> =>
    deployment.next(network.network).then(
      (done) => {
        if (options.json === true) output.json({ event: 'deployed', chaincode: name, ...done })
        else {
          output.print(`redeployed ${name} as ${done.version} (${Math.round(done.milliseconds)} ms)\n`)
          printChanges(output, done.changes ?? [])
        }
        return true
      },
      ({ code, message: reason, data }: Error & { code?: string; data?: { losses?: unknown } }) => {
        const message = data?.losses === undefined ? reason : `${reason}\n${START_OVER}`
        if (options.json === true) output.json({ event: 'failed', chaincode: name, code: code ?? 'UNKNOWN', message })
        else output.log(`${code ?? 'error'}: ${message}\nthe previous version of ${name} is still running`)
        return false
      },
    )
  // The watch starts before the announcement, after which a script may change a file at once.
  const watches = options.watch
    ? developed.map((each) => watchProject(each.project, collectionsConfig, () => redeploy(each)))
    : []
  if (hosts.remote !== undefined)
    output.log(
      `the peers and the orderer listen on ${hosts.listen}; the CAs, the explorer and debuggers stay on loopback
` + `the profiles connection-org*-remote.json reach them at ${hosts.remote}`,
    )
  if (options.json === true)
    output.json({
      ...{ event: 'ready', milliseconds, channel: channels[0], channels, chaincode: all[0] ?? null, chaincodes: all, version },
      ...{ identities, config, endpoints, explorer: explorer?.url ?? null, inspect: inspect ?? null },
    })
  else
    output.print(
      description(network, {
        channels,
        names: all,
        milliseconds,
        inspect,
        explorer: options.explorer ? (explorer?.url ?? NO_EXPLORER) : undefined,
      }),
    )
  await stopped
  for (const unwatch of watches) unwatch()
  output.log('stopping')
}

async function startExplorer({ network }: DevNetwork, anyPort: boolean) {
  const explorer = await loadIfInstalled<typeof Explorer>('@heddle/explorer', workingDirectory())
  return explorer?.serveExplorer({ development: network.peers.map(({ host }) => host) }, anyPort ? { port: 0 } : {})
}

function description(
  { endpoints, identities, config }: DevNetwork,
  {
    channels,
    names,
    milliseconds,
    inspect,
    explorer,
  }: {
    readonly channels: readonly string[]
    readonly names: readonly string[]
    readonly milliseconds: number
    readonly inspect: Readonly<Record<string, number>> | undefined
    readonly explorer: string | undefined
  },
): string {
  const width = Math.max(...endpoints.map(({ node }) => node.length))
  const nodes = endpoints.map(
    ({ node, address, mspId, adminAddress }) =>
      `  ${node.padEnd(width)}  ${address.padEnd(15)}  ${mspId}${adminAddress ? `  (osnadmin: ${adminAddress})` : ''}\n`,
  )
  const debuggers =
    inspect === undefined
      ? ''
      : `debuggers   ${Object.entries(inspect)
          .map(([mspId, port]) => `127.0.0.1:${port} (${mspId})`)
          .join(', ')}\n`
  const deployed = names.length === 0 ? 'no chaincode' : `chaincode ${names.join(', ')}`
  const command = names.length === 0 ? 'channel list' : `query ${names[0]} FUNCTION [ARGUMENT...]`
  return `ready in ${milliseconds} ms: ${deployed} on channel ${channels.join(', ')}

${nodes.join('')}
${explorer === undefined ? '' : `explorer    ${explorer}\n`}identities  ${identities}
try         heddle ${command}${config === findDevConfig(process.cwd()) && !existsSync('network.yaml') ? '' : ` -c ${config}`}
${debuggers}stop        Ctrl-C
`
}
