import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemRandom } from '@heddle/api/utilities'
import solo from '@heddle/consensus-solo'
import { type FabricServices, type ServerTls, ServiceError, serveFabric, TlsFolder } from '@heddle/fabric'
import processes from '@heddle/fabric/processes'
import { type ChaincodeDefinition, createNetwork, type Network, systemClock } from '@heddle/sdk'
import { createSharedAuthority, DataFolder, formatAddress, parseAddress } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { serveControl } from '../network/control-socket.ts'
import { answerCaRequest, type CaRequest } from '../network/running-ca.ts'
import type { DevHosts } from './arguments.ts'
import { developmentAuthorities } from './certificate-authorities.ts'
import { advertiseNodes } from './channel-addresses.ts'
import { CLIENT_CONFIG_FILE, DEV_NETWORK } from './client-config.ts'
import { writeConnectionProfile } from './connection-profile.ts'
import { claimFolder } from './last-network.ts'
import {
  ADMIN_PORT,
  BATCH,
  HOST,
  ORDERERS,
  PORT_HINT,
  REGISTRAR_USER,
  type TestOrganization,
  testOrganization,
  USER,
} from './test-network.ts'
import { reportingTraces } from './traces.ts'
import { writeTutorialFiles } from './tutorial-files.ts'
import type { DevUser } from './users.ts'

export interface DevNetworkOptions {
  /** The data folder for identities and ledgers. */
  readonly folder: string
  /** Whether ledgers are kept between runs. */
  readonly keep: boolean
  /** Whether a ledger that was kept may be erased. */
  readonly reset: boolean
  /** The folder of a snapshot whose public chaincode state the first channel starts with, if it is new. */
  readonly fork?: string | undefined
  readonly channels: readonly string[]
  /** The MSP IDs of the organizations, each with one peer. */
  readonly mspIds: readonly string[]
  /** The setting of that name, for each organization. */
  readonly sharedImplicitCollections: readonly string[]
  readonly users: readonly DevUser[]
  readonly hosts: DevHosts
  /** Whether to use free ports instead of those of Fabric's test network. */
  readonly anyPorts: boolean
  /** Additional environment variables for builds and chaincode. */
  readonly env: Readonly<Record<string, string>>
  /** Undefined runs Node.js chaincode in child processes. */
  readonly runtime: 'sandbox' | undefined
  /** The chaincodes to deploy at startup. */
  readonly chaincodes: Readonly<Record<string, ChaincodeDefinition>>
  /** Receives warnings, and the text of each failed call's trace. */
  readonly log: (text: string) => void
  /** Runs as soon as the nodes and the channel exist, while their services are still starting. */
  readonly onStarted?: (network: Network) => Promise<void>
}

/** The connection details of a node or CA. */
interface DevEndpoint {
  readonly node: string
  readonly role: 'peer' | 'orderer' | 'ca'
  readonly mspId: string
  readonly address: string
  /** The orderer's address for `osnadmin`. */
  readonly adminAddress?: string | undefined
  /** The path of its TLS root certificate (PEM). */
  readonly tlsAuthority: string
}

export interface DevNetwork extends AsyncDisposable {
  readonly network: Network
  readonly endpoints: readonly DevEndpoint[]
  /** The folder that Fabric's samples call `organizations`. */
  readonly identities: string
  /** The configuration file with which client commands reach the network. */
  readonly config: string
}

/**
 * Starts a network with the names, ports, folders and identities of Fabric's test network, so that clients written for
 * that network work unchanged.
 *
 * @throws CommandError COMMAND_PORT_TAKEN; any error of `onStarted`
 */
export async function startDevNetwork(options: DevNetworkOptions): Promise<DevNetwork> {
  const { folder, keep, channels, hosts, anyPorts, sharedImplicitCollections } = options
  const peers = options.mspIds.map((mspId, i) => testOrganization(i + 1, mspId))
  const all = [...peers, ORDERERS]
  if (await claimFolder(folder, options))
    options.log('erased the ledger of the previous run; to keep a ledger, start with --keep')
  const environment = { clock: systemClock, random: systemRandom() }
  await Promise.all(all.map((each) => createSharedAuthority(folder, each.role, { ...each, name: each.domain }, environment)))
  const ca = ({ ca: { port } }: TestOrganization) => ({ address: `localhost:${port}`, listen: `${HOST}:${port}` })
  const organizations = peers.map((each) => {
    const { domain: name, mspId, group, subjects } = each
    return { name, mspId, group, subjects, clients: [USER, REGISTRAR_USER], sharedImplicitCollections, ca: ca(each) }
  })
  const { domain, mspId, group, subjects } = ORDERERS
  const orderers = { organization: domain, mspId, group, subjects, nodes: ['orderer'], ca: ca(ORDERERS) }
  // A channel that is kept has its own batch sizes.
  const isNew = (channel: string) => !existsSync(join(folder, 'channels', `${channel}.block`))
  const settings = (channel: string, i: number) =>
    isNew(channel) ? { batch: BATCH, fork: i === 0 ? options.fork : undefined } : {}
  const advertised = (node: string, port: number) => ({ host: hosts.remote ?? node, port })
  const network = await createNetwork({
    name: DEV_NETWORK,
    base: import.meta.url,
    organizations,
    orderers,
    // With these, the genesis blocks have the TLS roots.
    services: Object.fromEntries(all.map(({ node, port }) => [node, formatAddress(advertised(node, anyPorts ? 0 : port))])),
    ordering: { use: solo },
    // The genesis blocks that the test network's scripts give to `osnadmin` are for Raft.
    previousOrdering: { ordering: 'raft', orderers },
    certificateAuthority: { use: developmentAuthorities(all, anyPorts) },
    channels: Object.fromEntries(channels.map((channel, i) => [channel, settings(channel, i)])),
    chaincodes: options.chaincodes,
    processChaincode: processes({ development: true, env: options.env }),
    storage: { folder },
    ...(keep ? {} : { stateDb: 'memory' }),
    ...(options.runtime === undefined ? {} : { chaincodeRuntime: options.runtime }),
    debug: { traces: true },
    overrides: reportingTraces(options.log),
    // The sandbox logs the stack traces of chaincode at the level `info`.
    log: { level: 'error', subsystems: { sandbox: 'info' } },
  })
  let services: FabricServices | undefined
  let control: AsyncDisposable | undefined
  const config = join(folder, CLIENT_CONFIG_FILE)
  const stop = async (): Promise<void> => {
    await rm(config, { force: true })
    await control?.[Symbol.asyncDispose]()
    await services?.stop()
    await network.stop()
  }
  const startHook = options.onStarted?.(network)
  // A failure is reported when the promise is awaited below.
  startHook?.catch(() => {})
  try {
    for (const { organization, name, attributes } of options.users)
      await network.organization(organization).enroll(name, { attributes })
    const certificates = await nodeCertificates(folder, all, hosts)
    services = await serveFabric(network, {
      endpoint: (node) => {
        const port = all.find((each) => each.node === node)?.port ?? 0
        const admin = { host: HOST, port: anyPorts ? 0 : ADMIN_PORT }
        return {
          host: hosts.listen,
          port: anyPorts ? 0 : port,
          advertised: advertised(node, 0),
          admin,
          tls: certificates.get(node)!,
        }
      },
    })
    const identities = new DataFolder(folder).organizations
    const endpoints = await publish(network, services, identities, all, hosts)
    const nodes = all.map(({ node, mspId }) => ({
      mspId,
      address: advertised(node, parseAddress(services!.address(node)!).port),
      tlsRoot: certificates.get(node)!.authority!,
    }))
    // A channel that is kept may refuse the update, for example in maintenance mode, and still serve clients that know the addresses.
    for (const channel of channels)
      await advertiseNodes(network, channel, nodes).catch((error: Error) =>
        options.log(`warning: the config of channel ${channel} keeps its old addresses: ${error.message}`),
      )
    await startHook
    control = await serveControl(folder, (request: CaRequest) => answerCaRequest(network, request)).catch(
      (error: Error) => void options.log(`\`heddle ca\` cannot reach this process: ${error.message}`),
    )
    const addresses = Object.fromEntries(
      endpoints.filter(({ role }) => role !== 'ca').map(({ node, address }) => [node, address]),
    )
    const forClients = {
      name: DEV_NETWORK,
      organizations,
      orderers,
      channels: Object.fromEntries(channels.map((channel) => [channel, {}])),
      services: addresses,
      storage: { folder: '.' },
    }
    await writeFile(
      config,
      JSON.stringify(forClients, (key, value) => (key === 'ca' || key === 'subjects' ? undefined : value), 2),
    )
    return { network, endpoints, identities, config, [Symbol.asyncDispose]: stop }
  } catch (error) {
    await startHook?.catch(() => {})
    await stop()
    if (error instanceof ServiceError && error.data.reason === 'EADDRINUSE')
      throw new CommandError('COMMAND_PORT_TAKEN', `${error.message}. ${PORT_HINT}`, error.data, { cause: error })
    throw error
  }
}

/** Writes the CA certificates and connection profiles that clients expect, and returns all endpoints. */
async function publish(
  network: Network,
  services: FabricServices,
  identities: string,
  all: readonly TestOrganization[],
  { local, remote }: DevHosts,
): Promise<DevEndpoint[]> {
  const nodes: DevEndpoint[] = []
  const authorities: DevEndpoint[] = []
  for (const organization of all) {
    const { node, role, domain, mspId, ca } = organization
    const organizationFolder = join(identities, `${role}Organizations`, domain)
    const { port } = parseAddress(services.address(node)!)
    const address = formatAddress({ host: local, port })
    nodes.push({
      node,
      role,
      mspId,
      address,
      adminAddress: services.adminAddress(node),
      tlsAuthority: join(organizationFolder, `${role}s`, node, 'tls', 'ca.crt'),
    })
    const name = `ca.${domain}`
    const served = network.authorities.find((each) => each.name === name)!
    const folder = join(identities, 'fabric-ca', ca.folder)
    const tlsAuthority = join(folder, 'tls-cert.pem')
    authorities.push({ node: name, role: 'ca', mspId, address: `${HOST}:${served.address.port}`, tlsAuthority })
    const { certificate } = network.organization(domain).authority
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await Promise.all([
      writeFile(tlsAuthority, served.tlsRoot),
      // Scripts verify both the service and its members with this file. A folder that 0.3 took over from 0.2 has two roots.
      writeFile(join(folder, 'ca-cert.pem'), [...new Set([certificate, served.tlsRoot])].join('')),
      writeFile(join(organizationFolder, 'ca', `${name}-cert.pem`), certificate),
      writeTutorialFiles(organizationFolder, organization, served.address.port),
    ])
    if (role === 'orderer') continue
    const profile = (host: string) => ({ organization, peerAddress: formatAddress({ host, port }), tlsRoot: served.tlsRoot })
    await writeConnectionProfile(organizationFolder, {
      ...profile(local === HOST ? 'localhost' : local),
      caPort: served.address.port,
    })
    if (remote !== undefined) await writeConnectionProfile(organizationFolder, profile(remote), '-remote')
  }
  return [...nodes, ...authorities]
}

async function nodeCertificates(
  folder: string,
  all: readonly TestOrganization[],
  { local, remote = local }: DevHosts,
): Promise<ReadonlyMap<string, ServerTls>> {
  const certificates = new Map<string, ServerTls>()
  for (const { role, domain, node } of all) {
    const tls = await TlsFolder.open(folder, role, domain)
    certificates.set(node, await tls.certificateOf(node, [...new Set([node, 'localhost', HOST, local, remote])]))
  }
  return certificates
}
