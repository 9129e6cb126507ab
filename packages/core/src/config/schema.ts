import { DEFAULTS } from './defaults.ts'

/** The subset of JSON Schema used to describe a network. */
export interface Schema {
  readonly type?: 'object' | 'array' | 'string' | 'integer' | 'number' | 'boolean'
  readonly description?: string
  readonly default?: unknown
  readonly deprecated?: true
  readonly enum?: readonly unknown[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | false
  /** Applies to every key of a map. */
  readonly propertyNames?: Schema
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly minItems?: number
  readonly uniqueItems?: boolean
  readonly minimum?: number
  readonly maximum?: number
  readonly minLength?: number
  readonly maxLength?: number
  readonly pattern?: string
  /** The first alternative whose `type` matches the value applies. */
  readonly anyOf?: readonly Schema[]
  /** A value that only code can supply, such as a function or a plugin object. Omitted from the editor schema. */
  readonly code?: true
}

type DefaultPath = keyof typeof DEFAULTS

const withDefault = (path: DefaultPath, schema: Schema): Schema => ({
  ...schema,
  description: `${schema.description ?? ''} Default: ${describe(DEFAULTS[path].value)}. ${DEFAULTS[path].reason}`.trim(),
})

function describe(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** Names of organizations, nodes and identities, which become part of file names and certificates. */
const NAME: Schema = { type: 'string', pattern: '^[A-Za-z][A-Za-z0-9._-]*$', maxLength: 64 }
const NAMES: Schema = { type: 'array', items: NAME, minItems: 1, uniqueItems: true }
const COUNT = (maximum: number): Schema => ({ type: 'integer', minimum: 1, maximum })
/** A size of up to 100 MiB, which is Fabric's largest message. */
const BYTES = (description: string): Schema => ({ ...COUNT(100 * 1024 * 1024), description })
const FRACTION: Schema = { type: 'number', minimum: 0.01, maximum: 0.99 }
const MSP_ID: Schema = { type: 'string', pattern: '^[A-Za-z0-9._-]+$', maxLength: 64 }

const PLUGIN_OBJECT: Schema = { code: true }

function plugin(path: DefaultPath, description: string): Schema {
  return withDefault(path, pluginChoice(description))
}

function pluginChoice(description: string, more: Schema['properties'] = {}, required = ['use']): Schema {
  const use: Schema = {
    anyOf: [
      {
        type: 'string',
        minLength: 1,
        description: 'Name of a built-in plugin, a short name such as raft, a package, or a path.',
      },
      PLUGIN_OBJECT,
    ],
  }
  return {
    description,
    anyOf: [
      { type: 'string', minLength: 1 },
      {
        type: 'object',
        properties: { use, options: { type: 'object', additionalProperties: {} }, ...more },
        required,
        additionalProperties: false,
      },
      PLUGIN_OBJECT,
    ],
  }
}

const BATCH: Schema = {
  type: 'object',
  description: 'Limits of a block.',
  additionalProperties: false,
  properties: {
    maxMessageCount: withDefault('channels.batch.maxMessageCount', {
      ...COUNT(1_000_000),
      description: 'Maximum transactions per block; capped at 500,000.',
    }),
    preferredMaxBytes: withDefault('channels.batch.preferredMaxBytes', {
      ...COUNT(2 ** 30),
      description: 'Preferred maximum bytes per block; capped at 64 MiB. A larger transaction gets its own block.',
    }),
    absoluteMaxBytes: withDefault('channels.batch.absoluteMaxBytes', {
      ...COUNT(2 ** 30),
      description: 'Maximum bytes per transaction; capped at 99 MiB.',
    }),
    timeout: withDefault('channels.batch.timeout', {
      ...COUNT(3_600_000),
      description: 'Maximum milliseconds that a transaction waits for others.',
    }),
  },
}

const ADDRESS: Schema = {
  type: 'string',
  pattern: '^(\\[[0-9A-Fa-f:.]+\\]|[A-Za-z0-9._-]+):[0-9]{1,5}$',
  maxLength: 260,
  description: 'host:port; an IPv6 host in brackets.',
}

const OPERATIONS_PORT = { type: 'integer', minimum: 0, maximum: 65535 } as const

const AUTHORITY: Schema = {
  description: "Address of the organization's certificate authority, a node named ca.ORGANIZATION. Default: not served.",
  anyOf: [
    ADDRESS,
    {
      type: 'object',
      additionalProperties: false,
      required: ['address'],
      properties: {
        address: { ...ADDRESS, description: 'The host:port to which clients and nodes connect.' },
        listen: { ...ADDRESS, description: 'Listen address. Default: the same as address.' },
        operations: {
          ...OPERATIONS_PORT,
          description: 'Port of /metrics, /healthz and /readyz in the process that runs it. Default: none.',
        },
      },
    },
  ],
}

const GROUP = withDefault('organizations.group', {
  ...NAME,
  description: "Name of its group in channel configurations: `Name` in Fabric's configtx.yaml.",
})

/** RFC 5280 limits a common name and an organization to 64 characters. */
const NAME_PART: Schema = { type: 'string', minLength: 1, maxLength: 64 }
const LOCATION = { country: { type: 'string', pattern: '^[A-Z]{2}$' }, state: NAME_PART, locality: NAME_PART } as const

const SUBJECTS: Schema = {
  type: 'object',
  description: "Distinguished names in the organization's certificates. They are fixed when its CA is created.",
  additionalProperties: false,
  properties: {
    ca: { type: 'object', additionalProperties: false, properties: LOCATION },
    members: { type: 'object', additionalProperties: false, properties: { ...LOCATION, organization: NAME_PART } },
    commonNames: { type: 'object', additionalProperties: NAME_PART, description: 'Common name and enrollment ID by user.' },
  },
}

const ORGANIZATION: Schema = {
  type: 'object',
  additionalProperties: false,
  required: ['name'],
  properties: {
    name: NAME,
    mspId: withDefault('organizations.mspId', MSP_ID),
    group: GROUP,
    subjects: SUBJECTS,
    peers: withDefault('organizations.peers', {
      description: 'Number of peers, or their names.',
      anyOf: [{ type: 'integer', minimum: 0, maximum: 100 }, NAMES],
    }),
    clients: withDefault('organizations.clients', { ...NAMES, description: 'Names of client identities.' }),
    ca: AUTHORITY,
  },
}

const ORDERERS: Schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    organization: withDefault('orderers.organization', NAME),
    mspId: withDefault('organizations.mspId', MSP_ID),
    group: GROUP,
    subjects: SUBJECTS,
    nodes: withDefault('orderers.nodes', {
      description: 'Number of ordering nodes, or their names.',
      anyOf: [COUNT(100), NAMES],
    }),
    ca: AUTHORITY,
  },
}

const ORDERER_CHOICE: Schema = {
  description: 'Ordering nodes: their number, or their organizations.',
  anyOf: [COUNT(100), ORDERERS, { type: 'array', minItems: 1, items: ORDERERS }],
}

const CHANNEL: Schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    organizations: withDefault('channels.organizations', { ...NAMES, description: 'Names of the member organizations.' }),
    batch: BATCH,
    policies: {
      type: 'object',
      additionalProperties: { type: 'string', minLength: 1 },
      description: 'Policies of the Application group by name.',
    },
    acls: { type: 'object', additionalProperties: { type: 'string', minLength: 1 }, description: 'Policy path by resource.' },
    fork: {
      type: 'string',
      minLength: 1,
      description: 'For development: the folder of a snapshot whose public chaincode state the new channel starts with.',
    },
    snapshots: {
      type: 'object',
      additionalProperties: { type: 'string', minLength: 1 },
      description: 'By peer name, the folder of a snapshot that the peer starts from if it has no ledger of the channel yet.',
    },
  },
}

const FILE: Schema = { type: 'string', minLength: 1, description: 'Path of a PEM file.' }

const SERVER: Schema = {
  description: 'An external chaincode server to use instead of code, as host:port or a full definition.',
  anyOf: [
    ADDRESS,
    {
      type: 'object',
      additionalProperties: false,
      properties: {
        address: {
          description: 'The host:port of the chaincode server: one for all peers, or one per peer name.',
          anyOf: [ADDRESS, { type: 'object', additionalProperties: ADDRESS }],
        },
        listen: {
          type: 'object',
          additionalProperties: ADDRESS,
          description: 'Instead of address: where each peer, by name, waits for the chaincode to register (dev mode).',
        },
        id: {
          type: 'string',
          minLength: 1,
          maxLength: 512,
          description: 'Id with which the chaincode registers. Default: its package id, its name, or NAME:VERSION.',
        },
        dialTimeout: withDefault('chaincodes.server.dialTimeout', {
          ...COUNT(3_600_000),
          description: 'Connection timeout in milliseconds.',
        }),
        tls: {
          type: 'object',
          additionalProperties: false,
          required: ['rootCertificate'],
          properties: {
            rootCertificate: FILE,
            key: FILE,
            certificate: FILE,
            serverName: { type: 'string', minLength: 1, description: "Name in the server's certificate. Default: the host." },
          },
        },
      },
    },
  ],
}

const PEER_COUNT: Schema = { type: 'integer', minimum: 0, maximum: 0x7fffffff }

/** The schema of Fabric's collections_config.json. */
export const COLLECTIONS_SCHEMA: Schema = {
  type: 'array',
  items: {
    type: 'object',
    additionalProperties: false,
    required: ['name', 'policy'],
    properties: {
      name: { type: 'string', maxLength: 256, pattern: '^[A-Za-z0-9-][A-Za-z0-9_-]*$' },
      policy: { type: 'string', description: "Members, such as OR('Org1MSP.member','Org2MSP.member')." },
      requiredPeerCount: {
        ...PEER_COUNT,
        description: 'Other member peers that must store a write before it is endorsed. Default: 0.',
      },
      maxPeerCount: { ...PEER_COUNT, description: 'Other member peers to which an endorser sends a write. Default: 1.' },
      blockToLive: { type: 'integer', minimum: 0, description: 'Blocks for which a value lives. Default: 0, forever.' },
      memberOnlyRead: { type: 'boolean', description: 'Whether only clients of members may read values. Default: false.' },
      memberOnlyWrite: { type: 'boolean', description: 'Whether only clients of members may write. Default: false.' },
      endorsementPolicy: {
        type: 'object',
        additionalProperties: false,
        description: "Endorsement policy of writes. Default: the chaincode's.",
        properties: { signaturePolicy: { type: 'string' }, channelConfigPolicy: { type: 'string' } },
      },
    },
  },
}

const CHAINCODE: Schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    chaincode: { code: true },
    module: {
      type: 'string',
      minLength: 1,
      description:
        'Module that exports the chaincode: a path relative to this file (for a folder, the main file in its package.json), or a package.',
    },
    project: {
      type: 'string',
      minLength: 1,
      description: 'Folder of a Go, Java or Node.js project that each peer builds and runs in a process, relative to this file.',
    },
    export: { type: 'string', minLength: 1, description: 'Name of the export. Default: `default`.' },
    version: withDefault('chaincodes.version', { type: 'string', minLength: 1, maxLength: 64 }),
    sequence: {
      type: 'integer',
      minimum: 1,
      description: 'Sequence of the definition. Default: 1, or the sequence on the ledger.',
    },
    endorsement: withDefault('chaincodes.endorsement', {
      type: 'string',
      minLength: 1,
      description: "Signature policy such as AND('Org1MSP.peer','Org2MSP.peer'), or the path of a channel policy.",
    }),
    initRequired: withDefault('chaincodes.initRequired', { type: 'boolean' }),
    collections: {
      anyOf: [{ type: 'string', minLength: 1 }, COLLECTIONS_SCHEMA],
      description: "Private data collections: a list, or the path of Fabric's collections_config.json relative to this file.",
    },
    channels: { ...NAMES, description: 'Default: all.' },
    organizations: { ...NAMES, description: 'Organizations whose peers run it. Default: all.' },
    indexes: {
      type: 'array',
      description: 'Indexes for rich queries, in addition to those in the META-INF folder of the code.',
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['name', 'fields'],
        properties: {
          name: { type: 'string', minLength: 1, description: 'Name of the index.' },
          designDocument: { type: 'string', minLength: 1, description: 'What `use_index` calls it. Default: its name.' },
          fields: { type: 'array', minItems: 1, items: { type: 'string' }, description: 'Fields such as `owner.name`.' },
          collection: { type: 'string', minLength: 1, description: 'Private collection to index. Default: the public state.' },
        },
      },
    },
    server: SERVER,
    timeout: withDefault('chaincodes.timeout', {
      ...COUNT(3_600_000),
      description: 'Timeout of one invocation in milliseconds.',
    }),
    runtime: plugin('chaincodeRuntime.use', 'Runtime of this chaincode.'),
  },
}

const LEVEL: Schema = { type: 'string', enum: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] }

/** The schema of a network definition. */
export const NETWORK_SCHEMA: Schema = {
  type: 'object',
  additionalProperties: false,
  required: ['organizations'],
  properties: {
    name: withDefault('name', NAME),
    organizations: {
      type: 'array',
      minItems: 1,
      description: 'Organizations that run peers and clients: a name, or an object.',
      items: { anyOf: [NAME, ORGANIZATION] },
    },
    orderers: withDefault('orderers', ORDERER_CHOICE),
    channels: withDefault('channels', {
      type: 'object',
      description: 'Channels by name.',
      propertyNames: { type: 'string', pattern: '^[a-z][a-z0-9.-]*$', maxLength: 249 },
      additionalProperties: CHANNEL,
    }),
    chaincodes: {
      type: 'object',
      description: 'Chaincodes by name.',
      propertyNames: { type: 'string', pattern: '^[A-Za-z0-9]+([-_][A-Za-z0-9]+)*$', maxLength: 64 },
      additionalProperties: CHAINCODE,
    },
    ordering: plugin('ordering.use', 'The ordering service.'),
    previousOrdering: {
      type: 'object',
      description:
        'During a migration, the ordering and orderers that channels still use. Default: those that the data folder records.',
      additionalProperties: false,
      required: ['ordering', 'orderers'],
      properties: { ordering: pluginChoice('The previous ordering service.'), orderers: ORDERER_CHOICE },
    },
    stateDb: plugin('stateDb.use', 'The state database.'),
    stateDbByPeer: {
      type: 'object',
      description: 'The state databases of the peers that do not use stateDb, by peer name.',
      additionalProperties: pluginChoice('The state database of this peer.'),
    },
    identity: plugin('identity.use', 'Identities and signatures.'),
    chaincodeRuntime: plugin('chaincodeRuntime.use', 'Where chaincode runs.'),
    externalChaincode: pluginChoice('Runtime of chaincode servers. Default: none.'),
    processChaincode: withDefault(
      'processChaincode.use',
      pluginChoice('Runtime that builds and starts projects and installed packages.', {}, []),
    ),
    allowedChaincode: withDefault('allowedChaincode', {
      type: 'array',
      items: { type: 'string', enum: DEFAULTS.allowedChaincode.value },
      uniqueItems: true,
      description: 'How the peers may run chaincode: in their own process, in a child process, in a sandbox, or as a server.',
    }),
    dissemination: plugin('dissemination.use', 'How blocks reach peers.'),
    blockStore: plugin('blockStore.use', 'Where blocks are stored.'),
    storage: withDefault('storage', {
      description: 'Where the network stores its data.',
      anyOf: [
        { type: 'string', enum: ['memory'] },
        {
          type: 'object',
          additionalProperties: false,
          required: ['folder'],
          properties: { folder: { type: 'string', minLength: 1 } },
        },
      ],
    }),
    services: {
      type: 'object',
      description: "Addresses of Fabric's gRPC services, as host:port by node name. Port 0 picks a free port.",
      propertyNames: NAME,
      additionalProperties: {
        anyOf: [
          ADDRESS,
          {
            type: 'object',
            additionalProperties: false,
            required: ['address'],
            properties: {
              address: { ...ADDRESS, description: 'The host:port on which the node serves clients.' },
              admin: {
                ...ADDRESS,
                description: 'For an orderer: the host:port of the channel participation API (osnadmin).',
              },
              mutualTls: withDefault('services.mutualTls', {
                type: 'boolean',
                description: 'Clients must present a TLS certificate, and deliver requests are bound to it.',
              }),
              clientAuthorities: {
                type: 'array',
                items: { type: 'string', minLength: 1 },
                minItems: 1,
                description:
                  "Additional CA certificate files for client TLS certificates, relative to this file. The CAs of the network's organizations are always trusted.",
              },
            },
          },
        ],
      },
    },
    peerServices: {
      type: 'object',
      description: 'Service plugins that run on peers, such as indexers, by name.',
      propertyNames: NAME,
      additionalProperties: pluginChoice('A service plugin.', {
        peers: { ...NAMES, items: { type: 'string' }, description: 'The peers that run it. Default: all.' },
      }),
    },
    certificateAuthority: plugin('certificateAuthority.use', 'Serves certificate authorities and renews node certificates.'),
    certificates: {
      type: 'object',
      additionalProperties: false,
      properties: {
        renewBeforeFraction: withDefault('certificates.renewBeforeFraction', {
          ...FRACTION,
          description: 'A node renews its certificates when this fraction of their lifetime remains.',
        }),
        renewShare: { ...FRACTION, deprecated: true, description: 'Deprecated alias of renewBeforeFraction.' },
      },
    },
    nodes: {
      type: 'object',
      description:
        'Addresses of all nodes, by name. If set, the network runs over TCP with mutual TLS, in one process or many. Default: one process, without sockets.',
      propertyNames: NAME,
      additionalProperties: {
        anyOf: [
          ADDRESS,
          {
            type: 'object',
            additionalProperties: false,
            required: ['address'],
            properties: {
              address: { ...ADDRESS, description: 'The host:port to which other nodes connect.' },
              listen: { ...ADDRESS, description: 'Listen address, such as 0.0.0.0:7050. Default: the same as address.' },
              operations: {
                ...OPERATIONS_PORT,
                description: 'Port of /metrics, /healthz and /readyz in the process that runs this node. Default: none.',
              },
            },
          },
        ],
      },
    },
    seed: {
      type: 'string',
      minLength: 1,
      maxLength: 256,
      description: 'Derives all identities and random choices from this string. For tests only.',
    },
    log: {
      type: 'object',
      additionalProperties: false,
      properties: {
        level: withDefault('log.level', LEVEL),
        subsystems: { type: 'object', additionalProperties: LEVEL, description: 'Level by subsystem.' },
      },
    },
    operations: {
      type: 'object',
      additionalProperties: false,
      required: ['port'],
      description: 'HTTP server for /metrics, /healthz and /readyz. Default: none.',
      properties: {
        port: OPERATIONS_PORT,
        host: withDefault('operations.host', { type: 'string', minLength: 1 }),
      },
    },
    limits: {
      type: 'object',
      additionalProperties: false,
      properties: {
        concurrentEndorsements: withDefault('limits.concurrentEndorsements', COUNT(1_000_000)),
        concurrentGatewayCalls: withDefault('limits.concurrentGatewayCalls', COUNT(1_000_000)),
        concurrentDeliverStreams: withDefault('limits.concurrentDeliverStreams', COUNT(1_000_000)),
        readWriteSetBytes: withDefault('limits.readWriteSetBytes', BYTES("Size of one transaction's reads and writes.")),
        valueBytes: withDefault('limits.valueBytes', BYTES('Size of one value or event.')),
        responseBytes: withDefault('limits.responseBytes', BYTES('Size of one chaincode response.')),
        pendingBlocks: withDefault('limits.pendingBlocks', COUNT(1000)),
        privateDataTimeout: withDefault('limits.privateDataTimeout', {
          ...COUNT(600_000),
          description: 'Timeout of a push or pull of private data in milliseconds.',
        }),
        transientStoreBytes: withDefault('limits.transientStoreBytes', {
          ...COUNT(2 ** 31),
          description: 'Maximum bytes of uncommitted private data that a peer holds for each channel.',
        }),
        stateCacheBytes: withDefault('limits.stateCacheBytes', COUNT(2 ** 32)),
      },
    },
  },
}
