import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join, relative, resolve } from 'node:path'
import { decodeText } from '@heddle/api/utilities'
import { formatAddress } from '@heddle/sdk/host'
import { parse } from 'yaml'
import { AdoptionError } from '../errors.ts'

/** What core.yaml or orderer.yaml says about a node. Paths are absolute. */
export interface FabricSettings {
  readonly role: 'peer' | 'orderer'
  readonly mspId: string
  readonly msp: string
  /** The node's data folder, and the one in it that has `chains` and `index`. */
  readonly data: string
  readonly blocks: string
  /** The files of a certificate and its key. */
  readonly server: readonly [string, string]
  readonly client: readonly [string, string] | undefined
  readonly mutualTls: boolean
  readonly listen: string
  /** A peer's advertised address. An orderer's is in the channel config. */
  readonly address?: string
  readonly isHidden?: boolean
  readonly clusterListen?: string | undefined
  readonly admin?: string | undefined
  /** Whether the admin listener has no TLS. */
  readonly isAdminPlain?: boolean
  readonly operations: string | undefined
  readonly bootstrap?: readonly string[]
  readonly addressOverrides?: Readonly<Record<string, string>>
  readonly usesCouchDb?: boolean
  /** The settings that change what a node does, and that Heddle does not take over, as sentences. */
  readonly dropped: readonly string[]
}

/** Those settings, with Fabric's default and what Heddle does. */
const DROPPED = [
  ['operations.tls.enabled', /^false$/i, "Heddle's endpoint has no TLS, and stays off until you set 'operations' for the node"],
  ['metrics.provider', /^(disabled|prometheus)$/, 'Heddle serves metrics to Prometheus only'],
  ['chaincode.executetimeout', /^30s$/, 'an installed package gets 30 s'],
  ['ledger.state.totalQueryLimit', /^100000$/, "Heddle's limit is 100,000, so its endorsements of longer queries can differ"],
  [
    'peer.gossip.pvtData.implicitCollectionDisseminationPolicy.requiredPeerCount',
    /^0$/,
    'Heddle endorses a write to an implicit collection once two peers have stored it, or one if the organization has no more',
  ],
  ['peer.handlers.endorsers.escc.library', /^$/, 'Heddle runs no Go plugins'],
  ['peer.handlers.validators.vscc.library', /^$/, 'Heddle runs no Go plugins, so its verdicts can differ'],
] as const

export const badSource = (message: string, cause?: unknown) => new AdoptionError('ADOPT_BAD_SOURCE', message, {}, { cause })

/**
 * Reads a node's settings as Fabric does: names ignore case, a variable such as CORE_PEER_ADDRESS takes precedence, and paths are relative
 * to the file.
 *
 * @param mounts by a folder in the node's container, the same folder on this machine
 * @throws AdoptionError ADOPT_BAD_SOURCE
 */
export async function readFabricSettings(
  file: string,
  env: NodeJS.ProcessEnv,
  mounts: Readonly<Record<string, string>> = {},
): Promise<FabricSettings> {
  const document: unknown = await readFile(file)
    .then((bytes) => parse(decodeText(bytes), { merge: true }))
    .catch((cause: Error) => {
      throw badSource(`${file} cannot be read: ${cause.message}; give the node's core.yaml or orderer.yaml`, cause)
    })
  const inFile = (name: string): unknown =>
    name
      .split('.')
      .reduce((at, part) => Object.entries(at ?? {}).find(([key]) => key.toLowerCase() === part.toLowerCase())?.[1], document)
  const role = inFile('peer') === undefined ? 'orderer' : 'peer'
  if (role === 'orderer' && inFile('General') === undefined) throw badSource(`${file} is neither a core.yaml nor an orderer.yaml`)
  const variableOf = (name: string): string =>
    `${role === 'peer' ? 'CORE' : 'ORDERER'}_${name.replaceAll('.', '_').toUpperCase()}`
  const text = (name: string): string => env[variableOf(name)] || String(inFile(name) ?? '')
  const flag = (name: string): boolean => {
    if (/^(0|f|false|n|no|off|)$/i.test(text(name))) return false
    if (/^(1|t|true|y|yes|on)$/i.test(text(name))) return true
    throw badSource(`${env[variableOf(name)] ? variableOf(name) : `${file}: ${name}`} is '${text(name)}'; write true or false`)
  }
  const missing = (name: string, what: string) =>
    badSource(`${name} ${what}; run the import with the node's environment, such as ${variableOf(name)}`)
  const required = (name: string): string => {
    if (text(name) === '') throw missing(name, 'is not set')
    return text(name)
  }
  const path = (name: string): string => {
    const given = resolve(dirname(file), required(name))
    const [inside] = Object.keys(mounts)
      .filter((each) => !relative(each, given).startsWith('..'))
      .sort((a, b) => b.length - a.length)
    const found = inside === undefined ? given : resolve(mounts[inside]!, relative(inside, given))
    if (!existsSync(found)) throw missing(name, `is ${found}, which does not exist`)
    return found
  }
  const pair = (certificate: string, key: string) => [path(certificate), path(key)] as const
  const tls = role === 'peer' ? 'peer.tls' : 'General.TLS'
  if (!flag(`${tls}.enabled`)) throw missing(`${tls}.enabled`, "is off, but Heddle's nodes need TLS")
  // Heddle's endpoint has no TLS, so it must not take the place of one that has.
  const common = {
    dropped: DROPPED.flatMap(([name, usual, instead]) =>
      text(name) === '' || usual.test(text(name)) ? [] : `${name} is ${text(name)}, but ${instead}`,
    ),
    mutualTls: flag(`${tls}.clientAuthRequired`),
    operations: flag('operations.tls.enabled') ? undefined : text('operations.listenAddress') || undefined,
  }
  if (role === 'orderer') {
    const listener = (at: string) =>
      formatAddress({ host: text(`${at}.ListenAddress`) || '127.0.0.1', port: Number(text(`${at}.ListenPort`) || 7050) })
    return {
      ...common,
      role,
      mspId: required('General.LocalMSPID'),
      msp: path('General.LocalMSPDir'),
      data: path('FileLedger.Location'),
      blocks: path('FileLedger.Location'),
      server: pair('General.TLS.Certificate', 'General.TLS.PrivateKey'),
      client: text('General.Cluster.ClientCertificate')
        ? pair('General.Cluster.ClientCertificate', 'General.Cluster.ClientPrivateKey')
        : undefined,
      listen: listener('General'),
      clusterListen: Number(text('General.Cluster.ListenPort')) > 0 ? listener('General.Cluster') : undefined,
      admin: text('Admin.ListenAddress') || undefined,
      isAdminPlain: !flag('Admin.TLS.Enabled'),
    }
  }
  const overrides = (inFile('peer.deliveryclient.addressOverrides') ?? []) as readonly {
    readonly from: string
    readonly to: string
  }[]
  return {
    ...common,
    role,
    mspId: required('peer.localMspId'),
    msp: path('peer.mspConfigPath'),
    data: path('peer.fileSystemPath'),
    blocks: join(path('peer.fileSystemPath'), 'ledgersData', 'chains'),
    server: pair('peer.tls.cert.file', 'peer.tls.key.file'),
    client: text('peer.tls.clientCert.file') ? pair('peer.tls.clientCert.file', 'peer.tls.clientKey.file') : undefined,
    listen: required('peer.listenAddress'),
    address: text('peer.gossip.externalEndpoint') || text('peer.gossip.endpoint') || required('peer.address'),
    isHidden: text('peer.gossip.externalEndpoint') === '',
    bootstrap: text('peer.gossip.bootstrap')
      .split(/[\s,]+/)
      .filter((each) => each !== ''),
    addressOverrides: Object.fromEntries(overrides.map(({ from, to }) => [from, to])),
    usesCouchDb: text('ledger.state.stateDatabase') === 'CouchDB',
  }
}
