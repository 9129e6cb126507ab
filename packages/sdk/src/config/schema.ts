import type { Schema } from '@heddle/api/internal/config/check-shape'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import { CHAINCODE_SCHEMA } from './chaincode-schema.ts'
import {
  ADDRESS,
  BYTES,
  COUNT,
  FRACTION,
  listener,
  MSP_ID,
  NAME,
  NAMES,
  plugin,
  pluginChoice,
  withDefault,
} from './schema-parts.ts'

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

const OPERATIONS_PORT = { type: 'integer', minimum: 0, maximum: 65535 } as const

const NODE_OPTIONS: Schema['properties'] = {
  operations: {
    description: 'Port or address of /metrics, /healthz and /readyz in the process that runs this node. Default: none.',
    anyOf: [OPERATIONS_PORT, ...listener('').anyOf!],
  },
}

const AUTHORITY = listener(
  "Address of the organization's certificate authority, a node named ca.ORGANIZATION. Default: not served.",
  NODE_OPTIONS,
)

const ORGANIZATION_ID = withDefault('organizations.mspId', { ...MSP_ID, description: 'ID of the organization in policies.' })

const GROUP = withDefault('organizations.group', {
  ...NAME,
  description: "Name of its group in channel configurations: `Name` in Fabric's configtx.yaml.",
})

/** RFC 5280 limits a common name and an organization to 64 characters. */
const NAME_PART: Schema = { type: 'string', minLength: 1, maxLength: 64 }
const LOCATION = {
  country: { type: 'string', pattern: '^[A-Z]{2}$', description: 'Two-letter country code.' },
  state: { ...NAME_PART, description: 'State or province.' },
  locality: { ...NAME_PART, description: 'City.' },
} as const

const SUBJECTS: Schema = {
  type: 'object',
  description: "Distinguished names in the organization's certificates. They are fixed when its CA is created.",
  additionalProperties: false,
  properties: {
    ca: { type: 'object', additionalProperties: false, properties: LOCATION, description: "Subject of the CA's certificate." },
    members: {
      type: 'object',
      additionalProperties: false,
      properties: { ...LOCATION, organization: { ...NAME_PART, description: 'Organization field (O).' } },
      description: "Subject of the members' certificates.",
    },
    commonNames: { type: 'object', additionalProperties: NAME_PART, description: 'Common name and enrollment ID by user.' },
  },
}

const KEY_TYPE: Schema = {
  enum: ['p256', 'ed25519'],
  description: 'Type of key that new members get. ed25519 needs channels with the capability V3_0. Default: p256.',
}

const CHAINCODE_NAME: Schema = {
  type: 'string',
  pattern: '^[A-Za-z0-9]+([-_][A-Za-z0-9]+)*$',
  patternAdvice: "use letters and digits, with single '-' or '_' between them",
  maxLength: 64,
}

const ORGANIZATION: Schema = {
  type: 'object',
  additionalProperties: false,
  required: ['name'],
  properties: {
    name: { ...NAME, description: 'Name of the organization.' },
    mspId: ORGANIZATION_ID,
    group: GROUP,
    subjects: SUBJECTS,
    keyType: KEY_TYPE,
    peers: withDefault('organizations.peers', {
      description: 'Number of peers, or their names.',
      anyOf: [{ type: 'integer', minimum: 0, maximum: 100 }, NAMES],
    }),
    clients: withDefault('organizations.clients', { ...NAMES, description: 'Names of client identities.' }),
    sharedImplicitCollections: {
      type: 'array',
      items: CHAINCODE_NAME,
      description:
        "Chaincodes that may read the organization's implicit collection for clients of other organizations. Default: none.",
    },
    ca: AUTHORITY,
  },
}

const ORDERERS: Schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    organization: withDefault('orderers.organization', { ...NAME, description: 'Organization that runs the orderers.' }),
    mspId: ORGANIZATION_ID,
    group: GROUP,
    subjects: SUBJECTS,
    keyType: KEY_TYPE,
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
    peers: {
      type: 'array',
      minItems: 1,
      items: { type: 'string', minLength: 1 },
      description: 'The peers that join it, by the name of a peer or of an organization. Default: all peers of its members.',
    },
    orderers: {
      type: 'array',
      minItems: 1,
      items: { type: 'string', minLength: 1 },
      description: 'The orderers that serve it, by the name of an orderer or of an organization. Default: all.',
    },
    batch: BATCH,
    capabilities: {
      type: 'array',
      items: { type: 'string', minLength: 1 },
      description: 'Channel capabilities of a new channel, beside V2_0. V3_0 allows Ed25519 keys; a BFT channel always has it.',
    },
    policies: {
      type: 'object',
      additionalProperties: { type: 'string', minLength: 1 },
      description: 'Policies of the Application group by name.',
    },
    acls: { type: 'object', additionalProperties: { type: 'string', minLength: 1 }, description: 'Policy path by resource.' },
    fabric: {
      description: "Whether Fabric's nodes are on the channel. In a consortium, a genesis block from Fabric's tools implies it.",
      anyOf: [
        { type: 'boolean' },
        {
          type: 'object',
          additionalProperties: false,
          properties: {
            follow: { type: 'boolean', description: 'Peers only read the channel, and other peers do not learn of them.' },
            bootstrap: {
              type: 'array',
              items: ADDRESS,
              description: "Further peers to contact, or a follower's sources of blocks.",
            },
            addressOverrides: {
              type: 'object',
              additionalProperties: ADDRESS,
              description: 'By the address under which a node is known, the one to dial instead.',
            },
          },
        },
      ],
    },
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

const LEVEL: Schema = { type: 'string', enum: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] }

/** The schema of a network definition. */
export const NETWORK_SCHEMA: Schema = {
  type: 'object',
  additionalProperties: false,
  required: ['organizations'],
  properties: {
    name: withDefault('name', { ...NAME, description: 'Name of the network.' }),
    consortium: withDefault('consortium', {
      type: 'boolean',
      description: 'This file lists one organization only. Its channels are those that `heddle channel join` has stored.',
    }),
    organizations: {
      type: 'array',
      description: 'Organizations that run peers and clients: a name, or an object.',
      items: { anyOf: [NAME, ORGANIZATION] },
    },
    orderers: withDefault('orderers', ORDERER_CHOICE),
    channels: withDefault('channels', {
      type: 'object',
      description: 'Channels by name.',
      propertyNames: {
        type: 'string',
        pattern: '^[a-z][a-z0-9.-]*$',
        patternAdvice: "start with a lowercase letter, and use only lowercase letters, digits, '.' and '-'",
        maxLength: 249,
      },
      additionalProperties: CHANNEL,
    }),
    chaincodes: {
      type: 'object',
      description: 'Chaincodes by name.',
      propertyNames: CHAINCODE_NAME,
      additionalProperties: CHAINCODE_SCHEMA,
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
    requireTwoPrivateCopies: withDefault('requireTwoPrivateCopies', {
      type: 'boolean',
      description: 'Whether a peer endorses a private value only once two member peers have stored it, if two are configured.',
    }),
    debug: withDefault('debug', {
      description: 'Aids for testing chaincode.',
      anyOf: [
        { type: 'boolean' },
        {
          type: 'object',
          additionalProperties: false,
          properties: {
            traces: { type: 'boolean', description: 'Tell the client of a failed call what the chaincode read and wrote.' },
            determinism: { type: 'boolean', description: 'Run each endorsement of the inline runtime again, and compare.' },
          },
        },
      ],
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
          properties: { folder: { type: 'string', minLength: 1, description: 'The data folder, relative to this file.' } },
        },
      ],
    }),
    services: {
      type: 'object',
      description: "Addresses of Fabric's gRPC services, as host:port by node name. Port 0 picks a free port.",
      propertyNames: NAME,
      additionalProperties: listener('Where the node serves clients.', {
        admin: listener('For an orderer: the address of the channel participation API (osnadmin).'),
        tls: {
          type: 'boolean',
          enum: [false],
          description:
            'false allows plain text beyond loopback in a network without a data folder, which has no TLS certificates.',
        },
        mutualTls: withDefault('services.mutualTls', {
          type: 'boolean',
          description: 'Clients must present a TLS certificate, and deliver requests are bound to it.',
        }),
        aliases: {
          type: 'array',
          items: { type: 'string', pattern: '^[A-Za-z0-9.-]+$' },
          description: 'Further host names in the TLS certificate, such as that of a load balancer.',
        },
        clientAuthorities: {
          type: 'array',
          items: { type: 'string', minLength: 1 },
          minItems: 1,
          description:
            "Additional CA certificate files for client TLS certificates, relative to this file. The CAs of the network's organizations are always trusted.",
        },
      }),
    },
    peerServices: {
      type: 'object',
      description: 'Service plugins that run on peers, such as indexers, by name.',
      propertyNames: NAME,
      additionalProperties: pluginChoice('A service plugin.', {
        peers: { ...NAMES, items: { type: 'string' }, description: 'The peers that run it. Default: all.' },
      }),
    },
    transport: plugin('transport.use', 'Connects nodes that have addresses.'),
    certificateAuthority: plugin('certificateAuthority.use', 'Serves certificate authorities and renews node certificates.'),
    certificates: {
      type: 'object',
      description: 'Renewal of node certificates.',
      additionalProperties: false,
      properties: {
        renewBeforeFraction: withDefault('certificates.renewBeforeFraction', {
          ...FRACTION,
          description: 'A node renews its certificates when this fraction of their lifetime remains.',
        }),
      },
    },
    nodes: {
      type: 'object',
      description:
        'Addresses of all nodes, by name. If set, the network runs over TCP with mutual TLS, in one process or many. Default: one process, without sockets.',
      propertyNames: NAME,
      additionalProperties: listener('Where the node serves other nodes.', NODE_OPTIONS),
    },
    seed: {
      type: 'string',
      minLength: 1,
      maxLength: 256,
      description: 'Derives all identities and random choices from this string. For tests only.',
    },
    log: {
      type: 'object',
      description: 'What the nodes log.',
      additionalProperties: false,
      properties: {
        level: withDefault('log.level', { ...LEVEL, description: 'Lowest level that is logged.' }),
        subsystems: { type: 'object', additionalProperties: LEVEL, description: 'Level by subsystem.' },
      },
    },
    operations: {
      description: 'HTTP server for /metrics, /healthz and /readyz. Default: none.',
      anyOf: [
        ADDRESS,
        {
          type: 'object',
          additionalProperties: false,
          required: ['port'],
          properties: {
            port: { ...OPERATIONS_PORT, description: 'Port to listen on.' },
            host: withDefault('operations.host', { type: 'string', minLength: 1, description: 'Address to listen on.' }),
            address: { ...ADDRESS, description: 'The advertised host:port. Default: host and port.' },
          },
        },
      ],
    },
    limits: {
      type: 'object',
      description: 'Limits on the work and memory of each node.',
      additionalProperties: false,
      properties: {
        concurrentEndorsements: withDefault('limits.concurrentEndorsements', {
          ...COUNT(1_000_000),
          description: 'Number of proposals that a peer handles at a time.',
        }),
        concurrentSimulations: withDefault('limits.concurrentSimulations', {
          ...COUNT(1_000_000),
          description: 'Number of proposals that run their chaincode at a time. The others wait.',
        }),
        heldProposals: withDefault('limits.heldProposals', {
          ...COUNT(10_000),
          minimum: 0,
          description: 'Number of proposals of a channel that may wait for conflicting transactions. 0 turns holding off.',
        }),
        holdLease: withDefault('limits.holdLease', {
          ...COUNT(600_000),
          description: 'Milliseconds for which an endorsed transaction holds its keys before it is submitted.',
        }),
        concurrentGatewayCalls: withDefault('limits.concurrentGatewayCalls', {
          ...COUNT(1_000_000),
          description: "Number of calls that a peer's gateway handles at a time.",
        }),
        concurrentDeliverStreams: withDefault('limits.concurrentDeliverStreams', {
          ...COUNT(1_000_000),
          description: 'Number of block streams that a node serves at a time.',
        }),
        readWriteSetBytes: withDefault('limits.readWriteSetBytes', BYTES("Size of one transaction's reads and writes.")),
        valueBytes: withDefault('limits.valueBytes', BYTES('Size of one value or event.')),
        responseBytes: withDefault('limits.responseBytes', BYTES('Size of one chaincode response.')),
        readBytes: withDefault('limits.readBytes', {
          ...COUNT(Number.MAX_SAFE_INTEGER),
          description: 'Size of the keys and values that one transaction reads.',
        }),
        pendingBlocks: withDefault('limits.pendingBlocks', {
          ...COUNT(1000),
          description: 'Number of received blocks that may wait for their commit.',
        }),
        privateDataTimeout: withDefault('limits.privateDataTimeout', {
          ...COUNT(600_000),
          description: 'Timeout of a push or pull of private data in milliseconds.',
        }),
        transientStoreBytes: withDefault('limits.transientStoreBytes', {
          ...COUNT(2 ** 31),
          description: 'Maximum bytes of uncommitted private data that a peer holds for each channel.',
        }),
        stateCacheBytes: withDefault('limits.stateCacheBytes', { ...COUNT(2 ** 32), description: 'Size of the state cache.' }),
        scrubPercent: withDefault('limits.scrubPercent', {
          ...COUNT(100),
          minimum: 0,
          description: 'Percent of the time for the scrub.',
        }),
        scrubInterval: withDefault('limits.scrubInterval', { ...COUNT(2 ** 48), description: 'Milliseconds between scrubs.' }),
        proposalTimeWindow: withDefault('limits.proposalTimeWindow', {
          ...COUNT(Number.MAX_SAFE_INTEGER),
          description: "Maximum difference between a proposal's timestamp and the endorser's clock in milliseconds.",
        }),
      },
    },
  },
}
