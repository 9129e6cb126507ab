import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import process from 'node:process'
import { loadConfigFile, prepareNetwork } from '@heddle/sdk'
import { adoptMspFolder, exportBundle, parseBundle } from '@heddle/sdk/admin'
import {
  createFileAtomic,
  isLoopbackAddress,
  isWildcardAddress,
  listMspMembers,
  summarizeCertificate,
  writeFileAtomic,
} from '@heddle/sdk/host'
import type { OrganizationBundle } from '@heddle/sdk/types'
import { parse } from 'yaml'
import { CommandError } from '../errors.ts'
import { type OrganizationAnswers, organizationText } from '../init/organization-text.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, table } from '../output.ts'
import { readTextInput } from '../read-input.ts'

export interface OrgInitOptions {
  readonly config: string
  readonly host?: readonly string[]
  readonly listen?: string
  readonly port?: string
  readonly peers?: string
  readonly orderers?: string
  readonly ordering?: string
  readonly brokers?: string
  readonly ca?: true
  readonly mspId?: string
  readonly keyType?: string
  readonly msp?: string
  readonly identity?: string
  readonly json?: true
}

export interface ExportOptions {
  readonly config: string
  readonly organization?: string
  readonly output?: string
  readonly json?: true
}

/** Writes the network.yaml of one organization and prepares its data folder. */
export async function init(name: string, options: OrgInitOptions, output: Output): Promise<void> {
  const { config: file } = options
  const message = `${file} already exists; edit it and run \`heddle node prepare\`, or use another folder`
  const exists = () => new CommandError('COMMAND_BAD_ARGUMENT', message, { path: file })
  if (existsSync(file)) throw exists()
  const text = organizationText(await answersOf(name, options))
  await mkdir(dirname(file), { recursive: true })
  // The file is put in place last, so that the command can be repeated after a failure.
  const temporary = join(dirname(file), `.${process.pid}.${basename(file)}`)
  let bundle: OrganizationBundle
  try {
    await writeFile(temporary, text)
    const config = await loadNetwork(temporary)
    if (options.msp !== undefined) await adoptMspFolder(config, options.msp)
    await prepareNetwork(config)
    bundle = await exportBundle(config)
  } finally {
    await rm(temporary, { force: true })
  }
  if (!(await createFileAtomic(file, text))) throw exists()
  if (options.json === true) return output.json({ event: 'initialized', path: file, ...summaryOf(bundle) })
  output.print(`wrote ${file}\n${description(bundle)}next   heddle org export -o ${name.toLowerCase()}.json\n`)
}

async function answersOf(name: string, options: OrgInitOptions): Promise<OrganizationAnswers> {
  const integer = (option: 'port' | 'peers' | 'orderers', fallback: number, min: number, max: number): number => {
    const text = options[option] ?? String(fallback)
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
    throw bad(`--${option} ${text}: expected an integer from ${min} to ${max}`)
  }
  const numbered = (role: 'peer' | 'orderer', fallback: number) =>
    Array.from({ length: integer(`${role}s`, fallback, 0, 100) }, (_, index) => `${role}${index}`)
  const { mspId, ordering = 'raft', brokers } = options
  if (brokers !== undefined && ordering !== 'kafka') throw bad('--brokers requires --ordering kafka')
  const existing = options.msp === undefined ? undefined : await listMspMembers(options.msp, name)
  const nodes = (role: 'peer' | 'orderer', fallback: number): readonly string[] => {
    if (existing === undefined) return numbered(role, fallback)
    const found = existing.filter((each) => each.role === role).map((each) => each.name.slice(0, -name.length - 1))
    // A count selects the first of the nodes that exist, or adds numbered ones.
    const count = integer(`${role}s`, found.length, 0, 100)
    return [...new Set([...found, ...numbered(role, 0)])].slice(0, count)
  }
  const clients = existing
    ?.filter((each) => each.role === 'client' && /^[A-Za-z][\w.-]{0,63}$/.test(each.name))
    .map((each) => each.name)
  const members = { peers: nodes('peer', 1), orderers: nodes('orderer', 0), clients: clients?.length === 0 ? ['admin'] : clients }
  if (options.ordering !== undefined && members.orderers.length === 0) throw bad('--ordering requires --orderers')
  return {
    name,
    mspId,
    keyType: options.keyType,
    hostsOf: hostLookup(options, [...members.orderers, ...members.peers, ...(options.ca ? ['ca'] : [])]),
    hasCa: options.ca === true,
    port: integer('port', 7050, 1, 65_535),
    ...members,
    ordering: brokers === undefined ? ordering : { use: ordering, options: { brokers: brokers.split(',') } },
    identity: options.identity === undefined ? undefined : await readIdentitySection(options.identity),
  }
}

/** @param nodes the names that `--host NODE=HOST` may have */
function hostLookup({ host: given = [], listen }: OrgInitOptions, nodes: readonly string[]): OrganizationAnswers['hostsOf'] {
  let shared = '127.0.0.1'
  const byNode = new Map<string, string>()
  for (const each of given) {
    const equals = each.indexOf('=')
    const [node, host] = [each.slice(0, equals), each.slice(equals + 1)]
    if (isWildcardAddress(host))
      throw bad(`--host ${each}: other organizations cannot connect to it; use --listen for a wildcard`)
    if (equals < 0) shared = host
    else if (nodes.includes(node)) byNode.set(node, host)
    else throw bad(`--host ${each}: there is no node ${node}; expected one of ${nodes.join(', ')}`)
  }
  return (node) => {
    const host = byNode.get(node) ?? shared
    const wildcard = host.includes(':') ? '::' : '0.0.0.0'
    return { host, listen: listen ?? (isLoopbackAddress(host) ? host : wildcard) }
  }
}

function bad(message: string): CommandError {
  return new CommandError('COMMAND_BAD_ARGUMENT', message)
}

async function readIdentitySection(file: string): Promise<unknown> {
  const text = readTextInput(file)
  try {
    const section = parse(text) as { readonly identity?: unknown }
    return section.identity ?? section
  } catch (cause) {
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `--identity ${file}: expected YAML or JSON with 'use' and 'options'`,
      {},
      { cause },
    )
  }
}

/** Writes an organization's public bundle. */
export async function exportOrganization(options: ExportOptions, output: Output): Promise<void> {
  const bundle = await exportBundle(await loadConfigFile(options.config), options.organization)
  const text = `${JSON.stringify(bundle, undefined, 2)}\n`
  const { output: file } = options
  if (file === undefined) return options.json === true ? output.json(bundle) : output.print(text)
  if (!(await createFileAtomic(file, text))) {
    if (!isEarlierExport(await readFile(file), bundle))
      throw new CommandError(
        'COMMAND_BAD_ARGUMENT',
        `${file} exists and is not a bundle of ${bundle.name}; choose another name`,
        { file },
      )
    await writeFileAtomic(file, text)
  }
  if (options.json === true) return output.json({ event: 'exported', file, ...summaryOf(bundle) })
  output.print(
    `wrote ${file}\n${description(bundle)}next   send it to the other members, and confirm the root's fingerprint with them\n`,
  )
}

function isEarlierExport(content: Uint8Array, { msp }: OrganizationBundle): boolean {
  try {
    return parseBundle(content).msp.mspId === msp.mspId
  } catch {
    return false
  }
}

function summaryOf({ name, msp, nodes }: OrganizationBundle) {
  return {
    organization: name,
    mspId: msp.mspId,
    roots: msp.roots.map(summarizeCertificate),
    nodes: nodes.map(({ certificate: _, ...node }) => node),
  }
}

function description(bundle: OrganizationBundle): string {
  const { organization, mspId, roots, nodes } = summaryOf(bundle)
  return [
    `${organization} (${mspId})\n`,
    ...roots.map(({ fingerprint }) => `  root  ${fingerprint}\n`),
    table(nodes.map(({ name, address, service }) => [`  ${name}`, address, service === undefined ? '' : `clients ${service}`])),
  ].join('')
}
