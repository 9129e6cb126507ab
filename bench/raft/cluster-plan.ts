import { systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509'
import { serializeIdentity, systemClock } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { genesisBlock } from '@heddle/sdk/testing'
import { freePorts } from '@heddle/testkit'
import raft, { type RaftOptions } from '../../packages/consensus-raft/src/index.ts'

export const CHANNEL = 'main'
const ORDERER_MSP = 'OrdererMSP'
const CLIENT_MSP = 'ClientMSP'

/** A certificate and its private key, in PEM. */
export interface Credentials {
  readonly mspId: string
  readonly certificate: string
  readonly privateKey: string
}

interface OrdererPlan extends Credentials {
  readonly name: string
  readonly port: number
}

/** The configuration that all processes of a cluster share. It is plain data, so it can be passed as JSON. */
export interface ClusterPlan {
  readonly orderers: readonly OrdererPlan[]
  readonly client: Credentials
  /** Root certificates by MSP, PEM. */
  readonly roots: Readonly<Record<string, string>>
  /** Base64. */
  readonly genesis: string
  readonly raft: RaftOptions
}

/** The configuration of one orderer process. */
export interface OrdererConfig {
  readonly plan: ClusterPlan
  readonly name: string
  readonly folder: string
  /** `write-behind` loses unsynced data when the process is killed; `write-behind-ignoring-sync` loses synced data too. */
  readonly disk: 'real' | 'write-behind' | 'write-behind-ignoring-sync'
}

export async function planCluster(
  nodes: number,
  options: { readonly raft?: RaftOptions; readonly batchTimeout?: number; readonly maxMessageCount?: number } = {},
): Promise<ClusterPlan> {
  const environment = { clock: systemClock, random: systemRandom() }
  const authorities = new Map(
    [ORDERER_MSP, CLIENT_MSP].map((mspId) => [
      mspId,
      CertificateAuthority.createRoot({ commonName: `ca.${mspId.toLowerCase()}` }, environment),
    ]),
  )
  const enroll = (mspId: string, name: string, role: 'orderer' | 'client'): Credentials => {
    const { certificate, privateKey } = authorities
      .get(mspId)!
      .issue({ enrollmentId: name, role }, { hosts: ['127.0.0.1', 'localhost'] })
    return { mspId, certificate, privateKey: privateKey! }
  }
  const ports = await freePorts(nodes)
  const orderers = ports.map((port, i) => ({ name: `orderer${i}`, port, ...enroll(ORDERER_MSP, `orderer${i}`, 'orderer') }))
  const msp = (mspId: string): Uint8Array => mspConfig({ mspId, roots: [authorities.get(mspId)!.certificate] })
  const { raft: raftOptions = {}, batchTimeout, maxMessageCount } = options
  const genesis = genesisBlock({
    channel: CHANNEL,
    ordering: {
      type: 'etcdraft',
      metadata: raft.genesisMetadata!(
        orderers.map(({ name, mspId, certificate }) => ({ name, mspId, identity: serializeIdentity(mspId, certificate) })),
        raftOptions,
      ),
      ...(batchTimeout === undefined ? {} : { batchTimeout }),
      ...(maxMessageCount === undefined ? {} : { batchSize: { maxMessageCount } }),
      organizations: [{ name: 'Orderers', mspConfig: msp(ORDERER_MSP) }],
    },
    application: { organizations: [{ name: 'Clients', mspConfig: msp(CLIENT_MSP) }] },
  })
  return {
    orderers,
    client: enroll(CLIENT_MSP, 'load', 'client'),
    roots: Object.fromEntries([...authorities].map(([mspId, { certificate }]) => [mspId, certificate])),
    genesis: Buffer.from(genesis.encode()).toString('base64'),
    raft: raftOptions,
  }
}

/** Takes the place of the channel in the route of envelopes that go straight to consensus, without the ingress filters. */
export const PORT_ROUTE = 'port'
