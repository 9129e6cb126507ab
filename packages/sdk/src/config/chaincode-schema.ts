import type { Schema } from '@heddle/api/internal/config/check-shape'
import { ADDRESS, COUNT, FILE, NAMES, plugin, withDefault } from './schema-parts.ts'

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
          description: 'TLS settings for the connection to the server. Beyond loopback, plain text needs false.',
          anyOf: [
            { type: 'boolean', enum: [false] },
            {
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
          ],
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
      name: {
        type: 'string',
        maxLength: 256,
        pattern: '^[A-Za-z0-9-][A-Za-z0-9_-]*$',
        description: 'Letters, digits, `-` and `_`, but no `_` at the start.',
      },
      policy: { type: 'string', description: "Members, such as OR('Org1MSP.member','Org2MSP.member')." },
      requiredPeerCount: {
        ...PEER_COUNT,
        description: 'Other member peers that must store a write before it is endorsed. Default: 0.',
      },
      maxPeerCount: { ...PEER_COUNT, description: 'Other member peers to which an endorser sends a write. Default: 1.' },
      blockToLive: { type: 'integer', minimum: 0, description: 'Blocks for which a value lives. Default: 0, forever.' },
      memberOnlyRead: {
        type: 'boolean',
        description: 'Whether only clients of members may read values. Default: true, or the value on the ledger.',
      },
      memberOnlyWrite: {
        type: 'boolean',
        description: 'Whether only clients of members may write, delete and purge. Default: true, or the value on the ledger.',
      },
      endorsementPolicy: {
        type: 'object',
        additionalProperties: false,
        description: "Endorsement policy of writes. Default: the chaincode's.",
        properties: {
          signaturePolicy: { type: 'string', description: "A policy such as OR('Org1MSP.peer')." },
          channelConfigPolicy: { type: 'string', description: 'The path of a channel policy.' },
        },
      },
    },
  },
}

/** The schema of an entry of `chaincodes`. */
export const CHAINCODE_SCHEMA: Schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    chaincode: { code: true },
    module: {
      type: 'string',
      minLength: 1,
      description:
        'Module that exports the chaincode: a path relative to this file (for a folder, the contract of this name in its package.json, or else the main file), or a package.',
    },
    project: {
      type: 'string',
      minLength: 1,
      description:
        'Folder of a Go, Java or Node.js project that each peer builds and runs in a process, relative to this file. If its package.json declares several contracts, the name of the chaincode selects one.',
    },
    export: { type: 'string', minLength: 1, description: 'Name of the export. Default: `default`.' },
    version: withDefault('chaincodes.version', { type: 'string', minLength: 1, maxLength: 64, description: 'Version label.' }),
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
    initRequired: withDefault('chaincodes.initRequired', { type: 'boolean', description: 'Whether Init must be called first.' }),
    acceptDataLoss: {
      type: 'boolean',
      description: 'Deploys a typed contract even if it no longer fits the data of the deployed version. Default: false.',
    },
    collections: {
      anyOf: [{ type: 'string', minLength: 1 }, COLLECTIONS_SCHEMA],
      description: "Private data collections: a list, or the path of Fabric's collections_config.json relative to this file.",
    },
    channels: { ...NAMES, description: 'Channels on which it is defined. Default: all.' },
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
          partialFilter: { type: 'object', description: 'Selector that is added to queries that name the index.' },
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
