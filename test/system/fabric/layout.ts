import { join } from 'node:path'

export const CHANNEL = 'mychannel'
export const ORGANIZATIONS = ['Org1', 'Org2'] as const

export interface Shape {
  readonly consensus: 'etcdraft' | 'BFT'
  readonly orderers: number
  readonly mutualTls?: boolean
  readonly withoutNodeOus?: boolean
  /** Whether the orderers talk to each other on ports of their own. */
  readonly clusterPorts?: boolean
  readonly batchSize?: number
  /** Whether Org1 has only one peer. */
  readonly isSmall?: boolean
  /** The module that exports the chaincode's functions as `records`. Default: records.ts. */
  readonly chaincode?: string
  /** Whether the CAs, the nodes and User1 have Ed25519 keys, also for TLS. cryptogen gives an administrator P-256 in any case. */
  readonly ed25519?: boolean
}

export interface NodeLayout {
  /** Such as `peer0.org1`, which is also its name after an import. */
  readonly name: string
  readonly role: 'peer' | 'orderer'
  readonly organization: string
  /** The first of four: for clients, operations, administration or chaincode, and the cluster. */
  readonly port: number
  readonly address: string
  /** The folders with its `msp` and `tls`, and with its settings and data. */
  readonly keys: string
  readonly home: string
}

export const at = (port: number): string => `127.0.0.1:${port}`

/** The folders, ports and settings of a Fabric network with two peers of Org1 and one of Org2. */
export class Layout {
  readonly root: string
  readonly shape: Shape
  readonly peers: readonly NodeLayout[]
  readonly orderers: readonly NodeLayout[]

  constructor(root: string, shape: Shape, firstPort: number) {
    this.root = root
    this.shape = shape
    let count = 0
    const node = (role: NodeLayout['role'], index: number, organization: string): NodeLayout => {
      const [name, port] = [`${role}${index}.${organization.toLowerCase()}`, firstPort + 4 * count++]
      const keys = join(this.folderOf(organization), `${role}s`, `${name}.example.com`)
      return { name, role, organization, port, address: at(port), keys, home: join(root, name) }
    }
    this.peers = [node('peer', 0, 'Org1'), ...(shape.isSmall ? [] : [node('peer', 1, 'Org1')]), node('peer', 0, 'Org2')]
    this.orderers = Array.from({ length: shape.orderers }, (_, index) => node('orderer', index, 'Orderer'))
  }

  get nodes(): NodeLayout[] {
    return [...this.orderers, ...this.peers]
  }

  folderOf(organization: string): string {
    return join(this.root, 'keys', `${organization === 'Orderer' ? 'orderer' : 'peer'}Organizations`, domainOf(organization))
  }

  user(organization: string, name: 'Admin' | 'User1'): string {
    return join(this.folderOf(organization), 'users', `${name}@${domainOf(organization)}`)
  }

  cryptoConfig(): object {
    const keys = this.shape.ed25519 && { PublicKeyAlgorithm: 'ed25519' }
    const organization = (Name: string, Count: number) => ({
      Name,
      Domain: domainOf(Name),
      EnableNodeOUs: !this.shape.withoutNodeOus,
      CA: { ...keys },
      Template: { Count, SANS: ['localhost', '127.0.0.1'], ...keys },
      Users: { Count: 1, ...keys },
    })
    return {
      OrdererOrgs: [organization('Orderer', this.shape.orderers)],
      PeerOrgs: ORGANIZATIONS.map((name) => organization(name, 2)),
    }
  }

  configtx(): object {
    const { consensus, clusterPorts, withoutNodeOus, ed25519, batchSize = 10 } = this.shape
    const policies = (Type: string, rules: Record<string, string>) =>
      Object.fromEntries(Object.entries(rules).map(([name, Rule]) => [name, { Type, Rule }]))
    const meta = (more = {}) =>
      policies('ImplicitMeta', { Readers: 'ANY Readers', Writers: 'ANY Writers', Admins: 'MAJORITY Admins', ...more })
    const organization = (name: string) => {
      const one = (role: string) => `OR('${name}MSP.${role}')`
      const rules = {
        Readers: one('member'),
        Writers: one('member'),
        Admins: one('admin'),
        Endorsement: one(withoutNodeOus ? 'member' : 'peer'),
      }
      // The group is named after neither the organization nor its MSP.
      return {
        Name: `${name}Group`,
        ID: `${name}MSP`,
        MSPDir: join(this.folderOf(name), 'msp'),
        Policies: policies('Signature', rules),
      }
    }
    const consenter = ({ port, keys }: NodeLayout) => ({
      Host: '127.0.0.1',
      Port: port + (clusterPorts ? 3 : 0),
      ClientTLSCert: `${keys}/tls/server.crt`,
      ServerTLSCert: `${keys}/tls/server.crt`,
    })
    const bft = {
      ConsenterMapping: this.orderers.map((node, i) => ({
        ...consenter(node),
        ID: i + 1,
        MSPID: 'OrdererMSP',
        Identity: `${node.keys}/msp/signcerts/${node.name}.example.com-cert.pem`,
      })),
    }
    const Orderer = {
      OrdererType: consensus,
      ...(consensus === 'BFT' ? bft : { EtcdRaft: { Consenters: this.orderers.map(consenter) } }),
      BatchTimeout: '300ms',
      BatchSize: { MaxMessageCount: batchSize, AbsoluteMaxBytes: '99 MB', PreferredMaxBytes: '2 MB' },
      Policies: meta({ BlockValidation: 'ANY Writers' }),
      Capabilities: { V2_0: true },
      Organizations: [{ ...organization('Orderer'), OrdererEndpoints: this.orderers.map(({ address }) => address) }],
    }
    const Application = {
      Policies: meta({ Endorsement: 'MAJORITY Endorsement', LifecycleEndorsement: 'MAJORITY Endorsement' }),
      Capabilities: { V2_5: true },
      Organizations: ORGANIZATIONS.map((name) => ({
        ...organization(name),
        AnchorPeers: [{ Host: '127.0.0.1', Port: this.anchorOf(name).port }],
      })),
    }
    return {
      Profiles: {
        Test: {
          Policies: meta(),
          Capabilities: { [consensus === 'BFT' || ed25519 ? 'V3_0' : 'V2_0']: true },
          Orderer,
          Application,
        },
      },
    }
  }

  anchorOf(organization: string): NodeLayout {
    return this.peers.find((each) => each.organization === organization)!
  }

  /** Returns the content of a node's core.yaml or orderer.yaml. */
  settings({ name, role, organization, port, address, keys, home }: NodeLayout): object {
    const { mutualTls = false, clusterPorts } = this.shape
    const [certificate, key, root] = ['server.crt', 'server.key', 'ca.crt'].map((file) => join(keys, 'tls', file))
    const BCCSP = { Default: 'SW', SW: { Hash: 'SHA2', Security: 256 } }
    const common = { operations: { listenAddress: at(port + 1) }, metrics: { provider: 'disabled' } }
    const cluster = { ListenAddress: '127.0.0.1', ListenPort: port + 3, ServerCertificate: certificate, ServerPrivateKey: key }
    if (role === 'orderer')
      return {
        ...common,
        General: {
          ListenAddress: '127.0.0.1',
          ListenPort: port,
          LocalMSPID: 'OrdererMSP',
          LocalMSPDir: `${keys}/msp`,
          BCCSP,
          TLS: {
            Enabled: true,
            Certificate: certificate,
            PrivateKey: key,
            RootCAs: [root],
            ClientAuthRequired: mutualTls,
            ClientRootCAs: [root],
          },
          Cluster: { ClientCertificate: certificate, ClientPrivateKey: key, SendBufferSize: 100, ...(clusterPorts && cluster) },
        },
        FileLedger: { Location: `${home}/data` },
        Admin: { ListenAddress: at(port + 2) },
        ChannelParticipation: { Enabled: true, MaxRequestBodySize: '1 MB' },
        Consensus: { WALDir: `${home}/data/wal`, SnapDir: `${home}/data/snapshot` },
      }
    return {
      ...common,
      peer: {
        id: name,
        listenAddress: address,
        address,
        chaincodeListenAddress: at(port + 2),
        fileSystemPath: `${home}/data`,
        localMspId: `${organization}MSP`,
        mspConfigPath: `${keys}/msp`,
        BCCSP,
        tls: {
          enabled: true,
          cert: { file: certificate },
          key: { file: key },
          rootcert: { file: root },
          clientAuthRequired: mutualTls,
          clientRootCAs: { files: [root] },
        },
        gossip: {
          bootstrap: this.anchorOf(organization).address,
          externalEndpoint: address,
          orgLeader: true,
          reconnectInterval: '2s',
          pvtData: {
            pullRetryThreshold: '60s',
            pushAckTimeout: '10s',
            reconciliationEnabled: true,
            reconcileSleepInterval: '3s',
          },
        },
        deliveryclient: { reConnectBackoffThreshold: '2s', blockGossipEnabled: false },
        authentication: { timewindow: '15m' },
        gateway: { enabled: true },
        discovery: { enabled: true },
        handlers: { endorsers: { escc: { name: 'DefaultEndorsement' } }, validators: { vscc: { name: 'DefaultValidation' } } },
      },
      chaincode: {
        externalBuilders: [{ name: 'service', path: join(this.root, 'builder') }],
        system: { _lifecycle: 'enable', cscc: 'enable', qscc: 'enable' },
        installTimeout: '300s',
        startuptimeout: '300s',
      },
      ledger: { history: { enableHistoryDatabase: true }, snapshots: { rootDir: `${home}/snapshots` } },
    }
  }
}

export function domainOf(organization: string): string {
  return `${organization.toLowerCase()}.example.com`
}
