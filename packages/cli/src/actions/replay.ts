import { existsSync, globSync, statSync } from 'node:fs'
import inspector from 'node:inspector'
import module from 'node:module'
import { join, resolve } from 'node:path'
import type * as Sandbox from '@heddle/chaincode-sandbox'
import solo from '@heddle/consensus-solo'
import processes from '@heddle/fabric/processes'
import { createNetwork, type NetworkConfig } from '@heddle/sdk'
import { DataFolder, declaredModule, formatTrace } from '@heddle/sdk/host'
import { LedgerInspector } from '@heddle/sdk/inspect'
import type { ReplayOptions, ReplayResult } from '@heddle/sdk/types'
import { typeOfProject } from '../chaincode/project.ts'
import { plainTextServer } from '../chaincode/server-address.ts'
import { CommandError } from '../errors.ts'
import { Exit } from '../exit.ts'
import { identityOption, openIdentityOf } from '../network/identity.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, printable, shownKey } from '../output.ts'
import { loadPackage } from '../packages/load.ts'
import { readManifest } from '../packages/manifest.ts'
import { readLedger } from './explore.ts'
import { transientOf } from './transact.ts'

export interface ReplayCommandOptions {
  readonly config: string
  readonly peer?: string
  readonly channel?: string
  readonly ledger?: string
  readonly identity?: string
  readonly chaincode?: readonly string[]
  readonly transient?: readonly string[]
  readonly tls?: boolean
  readonly runtime?: 'sandbox'
  readonly inspect?: true | string
  readonly json?: true
}

type Code = NonNullable<ReplayOptions['chaincodes']>[string]

const DEFAULT_INSPECT_PORT = 9229
const DEBUGGING_TIMEOUT_MS = 24 * 60 * 60 * 1000
const MAX_SHOWN_CHARS = 2_000

/** Runs a committed transaction again, and prints how the result differs. The exit status is 1 if it does. */
export async function replay(id: string, options: ReplayCommandOptions, output: Output): Promise<void> {
  const transient = transientOf(options.transient ?? [])
  const port = typeof options.inspect === 'string' ? Number(options.inspect) : DEFAULT_INSPECT_PORT
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--inspect ${options.inspect}: expected a port`)
  const needsConfig = options.ledger === undefined || (options.chaincode === undefined && existsSync(options.config))
  const config = needsConfig ? await loadNetwork(options.config) : undefined
  using identity = await openIdentityOf(options.identity === undefined ? (config ?? {}) : await identityOption(options.identity))
  await using ledger = await readLedger(options.ledger ?? ledgerFolder(config!, options), identity.provider, output, id)
  const called = (await LedgerInspector.of(ledger).transaction(id))?.chaincode ?? ''
  const defined = (await LedgerInspector.of(ledger).chaincodes()).map(({ name }) => name)
  const chaincodes: Record<string, Code> = {}
  // Configured code keeps its runtime, which may be a sandbox.
  for (const { name, module, export: exported, project, runtime, version } of config?.chaincodes ?? [])
    if (defined.includes(name) && (module ?? project) !== undefined)
      chaincodes[name] = { module, export: exported, project, runtime, version } as Code
  for (const given of options.chaincode ?? []) {
    const [, name = called, place] = /^(?:([\w-]+)=)?(.*)$/s.exec(given)!
    chaincodes[name] = await codeAt(name, place!, options)
  }
  if (defined.includes(called) && !Object.hasOwn(chaincodes, called))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `name the code of chaincode ${printable(called)}, as in --chaincode .`)
  module.setSourceMapsSupport(true)
  // A confined process has no inspector.
  const isOutOfReach = options.inspect !== undefined && config?.chaincodeRuntime.use === 'process'
  // This network only hosts the runtimes. It is in memory, and no transaction reaches it.
  await using network = await createNetwork({
    base: config?.base ?? import.meta.url,
    organizations: ['Replay'],
    ordering: { use: solo },
    ...(config && { chaincodeRuntime: isOutOfReach ? 'inline' : config.chaincodeRuntime }),
    processChaincode: config?.processChaincode ?? processes(),
    log: { level: 'silent' },
  })
  if (options.inspect !== undefined) {
    output.log('waiting for a debugger; set a breakpoint in the chaincode, or write `debugger` in it')
    inspector.open(port, '127.0.0.1', true)
  }
  const timeout = options.inspect === undefined ? {} : { timeout: DEBUGGING_TIMEOUT_MS }
  const result = await network.channel('main').replay(id, { ledger, chaincodes, transient, ...timeout })
  if (options.inspect !== undefined) inspector.close()
  if (options.json === true) output.json(result)
  else output.print(`${linesOf(result).map(clipped).join('\n')}\n`)
  if (result.differences.length > 0) process.exitCode = Exit.FAILED
}

function ledgerFolder({ folder, organizations, channels }: NetworkConfig, options: ReplayCommandOptions): string {
  const { peer, channel = channels[0]?.name ?? '' } = options
  const peers = peer === undefined ? organizations.flatMap((each) => each.peers) : [peer]
  const found = folder && peers.map((name) => new DataFolder(folder).ledger(name, channel)).find((path) => existsSync(path))
  if (found) return found
  const message = `this machine has no ledger of channel ${channel} for ${peers.join(' or ')}; name a copy of one with --ledger`
  throw new CommandError('COMMAND_BAD_ARGUMENT', message)
}

/** Node.js code runs in this process, where a debugger reaches it. */
async function codeAt(name: string, place: string, { runtime, tls }: ReplayCommandOptions): Promise<Code> {
  const [, file, exported] = /^(.*?)(?:#(\w+))?$/s.exec(place)!
  const path = resolve(file!)
  if (!existsSync(path)) {
    if (/:\d+$/.test(place))
      return { server: plainTextServer('--chaincode', place, tls), runtime: (await import('@heddle/fabric/chaincode')).default }
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--chaincode ${place}: expected a file, a project's folder, or host:port`)
  }
  if (/\.t(ar\.)?gz$/.test(path))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--chaincode ${place}: name the package's project, or unpack its code.tar.gz`)
  if (statSync(path).isDirectory()) requireCurrentBuild(path, name)
  const code = { module: path, ...(exported && { export: exported }) }
  if (runtime === 'sandbox') return { ...code, runtime: (await loadPackage<typeof Sandbox>('@heddle/chaincode-sandbox')).default }
  if (statSync(path).isFile() || (await typeOfProject(path)) === 'node') return { ...code, runtime: 'inline' }
  return { project: path, runtime: processes({ development: true }) }
}

/** An outdated build would make a change seem to have no effect. */
function requireCurrentBuild(folder: string, name: string): void {
  const manifest = join(folder, 'package.json')
  const { main = 'index.js', scripts } = existsSync(manifest) ? readManifest(folder) : {}
  if (scripts?.build === undefined || /\.[cm]?ts$/.test(declaredModule(folder, name) ?? main)) return
  const newest = (pattern: string) =>
    globSync(pattern, { cwd: folder, exclude: ['**/node_modules', '**/*.d.*'] }).reduce(
      (time, file) => Math.max(time, statSync(join(folder, file)).mtimeMs),
      0,
    )
  if (newest('**/*.{ts,mts,cts}') > newest('**/*.{js,mjs,cjs}'))
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `the sources in ${folder} are newer than their build; run \`npm run build\` there, or name the built file`,
    )
}

function linesOf({
  transactionId,
  blockNumber,
  status,
  chaincode,
  args,
  response,
  differences,
  gaps,
  trace,
}: ReplayResult): string[] {
  return [
    `transaction  ${transactionId}, ${status} in block ${blockNumber}`,
    `call         ${chaincode} ${args.join(' ')}`,
    `response     ${response.status} ${response.message}${response.payload}`,
    '',
    ...formatTrace(trace).split('\n'),
    '',
    differences.length === 0 ? 'The replay gave the committed result.' : 'The replay differs from the committed result:',
    ...differences.flatMap(({ kind, chaincode, collection, key, committed = '(none)', replayed = '(none)' }) => [
      `  ${[kind, chaincode, collection, key && shownKey(key)].filter(Boolean).join(' ')}`,
      `    - ${committed}`,
      `    + ${replayed}`,
    ]),
    ...(gaps.length === 0 ? [] : ['', 'The replay did not have:', ...gaps.map((gap) => `  ${gap}`)]),
  ]
}

function clipped(line: string): string {
  return printable(line.length > MAX_SHOWN_CHARS ? `${line.slice(0, MAX_SHOWN_CHARS)}… (--json has all of it)` : line)
}
