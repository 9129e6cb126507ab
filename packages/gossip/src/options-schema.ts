import type { OptionsSchema } from '@heddle/api/utilities'

const addresses = (description: string) => ({
  type: 'array',
  maxItems: 64,
  items: { type: 'string', pattern: '^/' },
  description,
})
/** The maximum is the longest delay that a Node.js timer supports, in milliseconds. */
const count = (value: number, description: string, minimum = 1) => ({
  type: 'integer',
  minimum,
  maximum: 2 ** 31 - 1,
  // Not a `default`, which the host would apply: `resolveOptions` derives some defaults from other options.
  description: `${description} Default: ${value}.`,
})
const group = (description: string, properties: Record<string, object>) => ({
  type: 'object',
  additionalProperties: false,
  description,
  properties,
})

const listen = addresses('Multiaddrs to listen on. Default: a free port on 127.0.0.1.')
const announce = addresses('Multiaddrs to advertise instead of the listen addresses.')

const election = {
  claimInterval: count(1_000, "The interval between a leader's claims.", 10),
  leaderTimeout: count(5_000, 'The time without a claim after which the leader is replaced.', 20),
  startupGracePeriod: count(3_000, 'The maximum time for which a starting peer looks for a leader.', 0),
  cooldown: count(15_000, 'The time for which a leader that stepped down stays out of elections.', 0),
}

const limits = {
  connections: count(300, 'The maximum number of connections. The default shrinks to an eighth of the limit of open files.'),
  unauthenticated: count(32, 'The maximum number of connections from peers that have not yet proved their membership.'),
  handshakesPerSecond: count(
    1_000_000,
    'The maximum number of new connections per second from one host. Do not lower it behind a proxy.',
  ),
  pendingBlocks: count(64, 'The maximum number of verified blocks waiting to be committed.'),
  pendingBytes: count(64 * 1024 * 1024, 'The maximum total size of those blocks, in bytes.'),
  ban: count(600_000, 'How long a misbehaving peer is banned, in milliseconds.', 0),
}

const properties = {
  transport: { enum: ['tcp', 'memory'], default: 'tcp', description: 'Use memory for tests in which all nodes share a process.' },
  listen,
  announce,
  nodes: {
    type: 'object',
    description: 'Overrides of listen and announce, by node name.',
    additionalProperties: group('The addresses of one node.', { listen, announce }),
  },
  bootstrap: addresses('Multiaddrs of peers to dial first, in addition to the anchor peers of the channel config.'),
  scope: {
    enum: ['organization', 'channel'],
    default: 'organization',
    description: "Whether blocks are gossiped within the peer's organization, as in Fabric, or across the channel.",
  },
  leaders: {
    type: 'array',
    items: { type: 'string' },
    description: 'The names of the peers that pull from the orderers. An organization with no peer in this list elects a leader.',
  },
  election: group('Leader election times, in milliseconds.', election),
  neighbors: group('The connections that a peer maintains.', {
    own: count(12, 'The number of connections within its organization.'),
    others: count(4, 'The total number of connections to other organizations.', 0),
    refresh: count(60_000, 'The interval between neighbor rotations, in milliseconds.', 100),
  }),
  mesh: group('The shape of the gossipsub mesh.', {
    degree: count(6, 'The target number of neighbors with which full blocks are exchanged.'),
    lowDegree: count(4, 'The mesh size below which neighbors are added.'),
    highDegree: count(12, 'The mesh size above which neighbors are pruned.'),
    heartbeat: count(700, 'The gossipsub heartbeat interval, in milliseconds.', 50),
  }),
  antiEntropy: group('Pulling the blocks that gossip did not deliver.', {
    interval: count(1_000, "The interval between reports of this peer's height to its neighbors, in milliseconds.", 10),
    grace: count(300, 'How long to wait for gossip before pulling a block that a neighbor has, in milliseconds.', 0),
    parallel: count(4, 'The number of concurrent requests, spread over neighbors where possible.'),
    window: count(128, 'The number of blocks per request. A response holds at most 2 MiB.'),
  }),
  limits: group('Limits on the resources that remote peers can consume.', limits),
}

/** The JSON Schema of the plugin's options. The README explains the defaults. */
export const optionsSchema: OptionsSchema = group('Block dissemination by libp2p gossip.', properties)
