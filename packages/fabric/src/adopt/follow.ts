import { X509Certificate } from 'node:crypto'
import type { IdentityProvider } from '@heddle/api'
import { type HeddleError } from '@heddle/api'
import { type Block } from '@heddle/api/ledger'
import { Status as FabricStatus } from '@heddle/api/model'
import { silentLogger, systemClock, systemRandom } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { openIdentity } from '@heddle/sdk'
import { lastConfigOf, newTlsAuthority, signerIn, storedConfigBlock, validateConfigBlock } from '@heddle/sdk/host'
import { Connections } from '../bridge/connections.ts'
import { FabricNode } from '../bridge/fabric-node.ts'
import { AdoptionError } from '../errors.ts'
import { type AdoptedCredentials, checkMember, readIdentity, readSourceFile, readUser } from './credentials.ts'
import { badSource } from './fabric-settings.ts'
import { badTarget, type KnownChannel, NodeFile, type TargetOptions } from './node-file.ts'

/** The options of {@link prepareFollower}. */
export interface FollowOptions extends TargetOptions {
  /** The `host:port` of an orderer or peer. */
  readonly address: string
  readonly channel: string
  /** The MSP folder of a user or peer that may read the channel. A client certificate in the `tls` folder beside it is used too. */
  readonly msp: string
  /** Default: guessed from the CA's name, so that org1.example.com gives Org1MSP. */
  readonly mspId?: string | undefined
  /** The file with the node's TLS root. Default: the TLS roots in `msp`. */
  readonly tlsRoot?: string | undefined
  /** The expected hash of the genesis block, in hex. Default: the node is believed. */
  readonly hash?: string | undefined
  readonly addressOverrides?: Readonly<Record<string, string>>
  /** The loopback port on which the follower serves clients. */
  readonly port: number
  /** Further top-level settings of network.yaml, such as `peerServices`. */
  readonly settings?: Readonly<Record<string, unknown>>
}

/**
 * Adds a channel of Fabric to the network file of a read-only peer. It returns at once if the file already follows that channel. Start the
 * peer with `startNetwork` and `serveConfigured`.
 *
 * @returns the hash of the genesis block, in hex
 * @throws AdoptionError, ChannelError, NetworkError NETWORK_CHANNEL_NOT_SUITED
 */
export async function prepareFollower(options: FollowOptions): Promise<string> {
  const { channel, address, addressOverrides = {} } = options
  const mspId = options.mspId ?? guessMspId(await readIdentity(options.msp, ''))
  const user = await readUser(options.msp, mspId)
  const file = await NodeFile.open(options, 'peer', mspId, 'follower')
  const { before } = file
  if (before?.nodes.some(({ name }) => name !== file.node))
    throw badTarget(`${options.file} has other nodes; give the follower a folder of its own`)
  const checked = (genesis: Block): string => {
    const hash = Buffer.from(genesis.hash()).toString('hex')
    if (hash !== (options.hash?.toLowerCase() ?? hash))
      throw badSource(`the genesis block of ${channel} has the hash ${hash}, not ${options.hash}`)
    return hash
  }
  const stored = before && Object.hasOwn(before.fabric, channel) && (await storedConfigBlock(before, channel, 0))
  if (stored) return checked(stored)

  using identity = await openIdentity(before ?? {})
  const known = await fetchChannel(options, user, identity.provider)
  const hash = checked(known.genesis)
  checkMember(known.config, user)
  if (!known.config.organizations.application.some((each) => each.mspId === mspId))
    throw badSource(`${mspId} only orders ${channel}; follow it with an identity of an application organization`)
  for (const listener of ['nodes', 'services']) file.setDefault([listener, file.node], `127.0.0.1:${options.port}`)
  for (const [key, value] of Object.entries(options.settings ?? {})) file.setDefault([key], value)
  file.addChannel(channel, { follow: true, bootstrap: [address], addressOverrides })
  const network = await file.load()
  await file.checkFits(network, user, [known])
  // Locally the identity has every role: it runs the peer and administers it. The channel's config alone decides what it may read.
  const ca = newTlsAuthority(file.organization, { clock: systemClock, random: systemRandom() })
  const { certificate, privateKey } = ca.issueTls(file.node, [file.node, 'localhost', '127.0.0.1'], {
    lifetime: FOLLOWER_TLS_LIFETIME_MS,
  })
  const local = {
    ...user,
    definition: {
      ...user.definition,
      nodeOus: false as const,
      admins: [user.certificate],
      tlsRoots: [ca.certificate],
      tlsIntermediates: [],
    },
  }
  await file.save(network, { ...local, server: before ? undefined : { certificate, key: privateKey! } }, local, [known])
  return hash
}

/** The CA's key is not kept, so the certificate cannot be renewed. */
const FOLLOWER_TLS_LIFETIME_MS = 9 * 365 * 86_400_000

function guessMspId({ certificate }: AdoptedCredentials): string {
  const [, first = '', rest = ''] = /^O=(\w)([\w-]*)/m.exec(new X509Certificate(certificate).issuer) ?? []
  return `${first.toUpperCase()}${rest}MSP`
}

async function fetchChannel(
  { address, channel, tlsRoot, msp, addressOverrides }: FollowOptions,
  { definition, client }: AdoptedCredentials,
  provider: IdentityProvider,
): Promise<KnownChannel> {
  const { mspId, tlsRoots = [], tlsIntermediates = [] } = definition
  const signer = await signerIn(provider, msp, mspId, 'the user')
  const authorities = tlsRoot === undefined ? [...tlsRoots, ...tlsIntermediates].join('\n') : await readSourceFile(tlsRoot)
  using connections = new Connections(() => client, silentLogger)
  const connect = () => connections.connect({ address, dial: addressOverrides?.[address] ?? address, mspId: '', authorities })
  const read = async (role: 'peer' | 'orderer') => {
    const node = new FabricNode({ channel, role, name: address, signer: () => signer, connect })
    return [await node.block(0), await node.block(lastConfigOf(await node.newest()))] as const
  }
  const [genesis, configBlock] = await read('peer')
    .catch((error: HeddleError) => (error.data?.status === Status.UNIMPLEMENTED ? read('orderer') : Promise.reject(error)))
    .catch((cause: HeddleError) => {
      const remedies: Readonly<Record<number, string>> = {
        [FabricStatus.FORBIDDEN]: `check that ${mspId} is the MSP ID (--msp-id), and that the identity may read blocks`,
        [FabricStatus.NOT_FOUND]: 'check the name of the channel, and use a node that has its first block',
      }
      const remedy =
        remedies[cause.data?.status as number] ??
        "check the address and the node's TLS root (--tls-root); mutual TLS needs client.crt and client.key in a tls folder beside the MSP folder"
      throw new AdoptionError('ADOPT_NO_ACCESS', `${cause.message}; ${remedy}`, { address }, { cause })
    })
  const config = validateConfigBlock(configBlock, provider)
  if (genesis.number !== 0 || [validateConfigBlock(genesis, provider), config].some((each) => each.channel !== channel))
    throw badSource(`${address} sent blocks of another channel`)
  return { genesis, configBlock, config }
}
