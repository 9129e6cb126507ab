import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

export interface Options {
  readonly config: string
  readonly letters: string
  readonly ordering: string | undefined
  /** The plugins to migrate to, in order. */
  readonly migrate: readonly string[]
  readonly dissemination: string | undefined
  readonly runtime: string | undefined
  readonly killLeader: boolean
  readonly client: boolean
  readonly web: boolean
  readonly port: number | undefined
  readonly json: boolean
  readonly help: boolean
}

const home = join(dirname(fileURLToPath(import.meta.url)), '..')
export const DEFAULT_CONFIG = join(home, 'network.yaml')

export const HELP = `Usage: npm start -- [options]

Runs letters of credit from application to payment on a network of two banks and a carrier, including steps that must be rejected.
Then reads the ledger back from disk and verifies it from the genesis block.

  --web                  serve the web application and the explorer instead, until Ctrl+C; the ledger is kept between runs
  --port N               the port of the web application (default: the first free one from 7200 on)
  --config FILE          network to run on (default: examples/letter-of-credit/network.yaml); it needs the organizations
                         ImporterBankMSP, ExporterBankMSP and CarrierMSP
  --letters FILE         letters to issue (default: examples/letter-of-credit/letters.json)
  --ordering NAME        override the ordering plugin: a package, a path, or the NAME of @heddle/consensus-NAME
                         (a crash-tolerant plugin runs on three orderers)
  --migrate NAME,...     migrate the channel to each of these ordering plugins in turn, between steps of the scenario
  --kill-leader          kill the leading orderer halfway, with a transaction in flight, and restart it later
  --client               run only the client; the nodes of --config run as separate processes (heddle node start),
                         and heddle verify checks their ledgers
  --dissemination NAME   override the dissemination plugin: a package, a path, or the NAME of @heddle/NAME
  --runtime NAME         override the chaincode runtime: inline, worker, process, sandbox, a package or a path
  --json                 print only one JSON object at the end
  --help                 show this help

Exit status: 0 if every step had the expected outcome and the ledger verified (not checked with --client), 1 otherwise, 2 for invalid arguments.
`

/** @throws Error with a message for the user if the arguments are invalid */
export function readOptions(args: readonly string[]): Options {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const { values } = parseArgs({
    args: [...args],
    options: {
      config: text,
      letters: text,
      ordering: text,
      migrate: text,
      dissemination: text,
      runtime: text,
      'kill-leader': flag,
      client: flag,
      web: flag,
      port: text,
      json: flag,
      help: { ...flag, short: 'h' },
    },
    strict: true,
  })
  const nodeOption = (['ordering', 'migrate', 'dissemination', 'runtime', 'kill-leader'] as const).find(
    (name) => values[name] !== undefined,
  )
  if (values.client === true && nodeOption !== undefined)
    throw new Error(`--${nodeOption} cannot be used with --client, which runs no nodes`)
  if (values.migrate !== undefined && values['kill-leader'] === true)
    throw new Error('--migrate cannot be used with --kill-leader')
  const scriptOption = (['client', 'migrate', 'kill-leader', 'json'] as const).find((name) => values[name] !== undefined)
  if (values.web === true && scriptOption !== undefined) throw new Error(`--${scriptOption} cannot be used with --web`)
  if (values.port !== undefined && values.web !== true) throw new Error('--port needs --web')
  if (values.port !== undefined && !(/^\d+$/.test(values.port) && Number(values.port) <= 65_535))
    throw new Error(`--port must be a number from 0 to 65535, not '${values.port}'`)
  return {
    config: resolve(values.config ?? DEFAULT_CONFIG),
    letters: resolve(values.letters ?? join(home, 'letters.json')),
    ordering: specifier(values.ordering, '@heddle/consensus-'),
    dissemination: values.dissemination === 'deliver' ? 'deliver' : specifier(values.dissemination, '@heddle/'),
    runtime: values.runtime,
    migrate: values.migrate?.split(',').map((name) => specifier(name, '@heddle/consensus-')!) ?? [],
    killLeader: values['kill-leader'] ?? false,
    client: values.client ?? false,
    web: values.web ?? false,
    port: values.port === undefined ? undefined : Number(values.port),
    json: values.json ?? false,
    help: values.help ?? false,
  }
}

/** Expands a bare name to one of Heddle's own plugins. Any other name is a package or a path. */
function specifier(name: string | undefined, prefix: string): string | undefined {
  return name !== undefined && /^[a-z][a-z0-9-]*$/.test(name) ? prefix + name : name
}
