/** A default value and the reason for it. */
export interface Default {
  readonly value: unknown
  readonly reason: string
}

/** Every default of the network configuration, by path. `heddle config defaults` prints this table. */
export const DEFAULTS = {
  name: { value: 'heddle', reason: 'Appears in logs and metrics only.' },
  consortium: { value: false, reason: 'One file with all organizations is the simplest setup for development.' },
  'organizations.mspId': { value: 'NAME + "MSP"', reason: "Follows Fabric's samples, whose tools and docs assume this naming." },
  'organizations.group': {
    value: 'NAME',
    reason: 'Config updates refer to an organization by its group, so one name serves both.',
  },
  'organizations.peers': { value: 1, reason: 'The minimum needed to endorse and commit.' },
  'organizations.clients': {
    value: ['client'],
    reason: 'One identity for submitting transactions; an admin always exists as well.',
  },
  orderers: { value: 1, reason: 'Solo, the default ordering plugin, has exactly one node.' },
  'orderers.organization': {
    value: 'Orderer',
    reason: 'Orderers have their own organization, so that no member orders its own transactions.',
  },
  'orderers.nodes': { value: 1, reason: 'See `orderers`.' },
  channels: { value: { main: {} }, reason: 'One channel that all organizations share.' },
  'channels.organizations': { value: 'all', reason: 'Restricting a channel to fewer members must be explicit.' },
  'channels.batch.maxMessageCount': {
    value: 500,
    reason: "Fabric's default. Batches adapt to load: this is only the upper bound.",
  },
  'channels.batch.preferredMaxBytes': { value: 2 * 1024 * 1024, reason: "Fabric's default." },
  'channels.batch.absoluteMaxBytes': { value: 10 * 1024 * 1024, reason: "Fabric's default; a larger transaction is rejected." },
  'channels.batch.timeout': {
    value: 2000,
    reason: "Fabric's default, in milliseconds. This is an upper bound: a batch is cut as soon as the ordering pipeline is free.",
  },
  'chaincodes.version': { value: '1.0', reason: 'Any string is allowed; it is stored in the chaincode definition.' },
  'chaincodes.endorsement': {
    value: '/Channel/Application/Endorsement',
    reason: "Fabric's default: a majority of the organizations.",
  },
  'chaincodes.initRequired': { value: false, reason: "Fabric's default: the chaincode needs no Init call." },
  'chaincodes.timeout': { value: 30_000, reason: "Fabric's execute timeout, in milliseconds." },
  'services.mutualTls': { value: false, reason: "Fabric's default; clients need no TLS certificates." },
  'certificates.renewBeforeFraction': {
    value: 1 / 3,
    reason: 'Renewing with a third of the lifetime left allows months to notice a failure.',
  },
  'certificateAuthority.use': {
    value: '@heddle/ca',
    reason: "Implements the Fabric CA REST API, which Fabric's tools and SDKs use.",
  },
  'transport.use': {
    value: '@heddle/transport-tcp',
    reason: "Mutual TLS with the nodes' own certificates. It is loaded only if the nodes have addresses.",
  },
  'ordering.use': {
    value: '@heddle/consensus-solo',
    reason: 'One orderer without consensus is the simplest durable setup.',
  },
  'stateDb.use': { value: 'memory | level', reason: 'Memory with in-memory storage, LevelDB with a data folder.' },
  'identity.use': { value: 'x509', reason: "X.509 certificates, as in Fabric's MSPs." },
  'chaincodeRuntime.use': {
    value: 'inline | process',
    reason:
      'Inline in code and tests, where the chaincode is trusted; a confined process from a file, so that chaincode can neither stop the peer nor read its keys.',
  },
  'externalChaincode.use': {
    value: '@heddle/fabric/chaincode',
    reason: "Implements Fabric's chaincode protocol. Used only for a chaincode that has a server.",
  },
  'processChaincode.use': {
    value: '@heddle/fabric/processes',
    reason: 'Builds with the toolchains of the machine and needs no Docker. Used only for projects and installed packages.',
  },
  debug: {
    value: 'true | false',
    reason: 'On only for a network in code and in memory, which is a test. A trace shows state that the chaincode may hide.',
  },
  allowedChaincode: {
    value: ['module', 'process', 'sandbox', 'external'],
    reason: 'Only administrators can add chaincode, and unconfined processes need a separate opt-in.',
  },
  requireTwoPrivateCopies: {
    value: true,
    reason: 'Blocks have only the hashes of private values, so a value that one peer holds is lost with its disk.',
  },
  'chaincodes.server.dialTimeout': { value: 3000, reason: "Fabric's default for connection.json, in milliseconds." },
  'dissemination.use': {
    value: 'deliver',
    reason: 'Each peer pulls blocks from the orderers; gossip pays off only with many peers.',
  },
  'blockStore.use': { value: 'files', reason: 'Append-only files with checksums, in the configured storage.' },
  storage: {
    value: 'memory | { folder: ./data }',
    reason: 'Memory in code, so that tests leave nothing behind; otherwise a folder next to the config file.',
  },
  'log.level': { value: 'warn', reason: 'A network in a test should be silent unless something is wrong.' },
  'operations.host': { value: '127.0.0.1', reason: 'Metrics and health checks are local unless configured otherwise.' },
  'limits.concurrentEndorsements': { value: 2500, reason: "Fabric's endorser limit." },
  'limits.concurrentSimulations': {
    value: 64,
    reason: "Enough to keep a chaincode busy, and few enough that one caller's costly calls delay the others only briefly.",
  },
  'limits.heldProposals': {
    value: 600,
    reason: 'About what a hot key commits within a timeout. It leaves room for other calls.',
  },
  'limits.holdLease': { value: 1000, reason: 'Ample for a client that signs at once, and a short delay if it never submits.' },
  'limits.concurrentGatewayCalls': { value: 2500, reason: "As many as a peer endorses at a time. Fabric's limit is 500." },
  'limits.concurrentDeliverStreams': { value: 2500, reason: "Fabric's limit." },
  'limits.readWriteSetBytes': {
    value: "the channel's absoluteMaxBytes, at least 10 MiB",
    reason: 'A larger transaction could not be ordered. All endorsers of a channel need the same value.',
  },
  'limits.valueBytes': {
    value: '2 MiB less than readWriteSetBytes, at least 8 MiB',
    reason: 'This leaves room for the rest of the transaction. All endorsers of a channel need the same value.',
  },
  'limits.responseBytes': { value: 48 * 1024 * 1024, reason: "Fabric's messages of up to 100 MiB carry a response twice." },
  'limits.readBytes': {
    value: 256 * 1024 * 1024,
    reason: 'Enough for the largest query, 100,000 results of 2 KB. All endorsers of a channel need the same value.',
  },
  'limits.proposalTimeWindow': {
    value: 15 * 60 * 1000,
    reason: "Fabric's window. A client can move the time that chaincode sees by this many milliseconds in either direction.",
  },
  'limits.stateCacheBytes': {
    value: 64 << 20,
    reason: "Each peer's cache of values from a state database in a server. Fabric's cache for CouchDB has the same size.",
  },
  'limits.scrubPercent': {
    value: 2,
    reason:
      "The share of the time in which a node searches each channel's files for damage. Clients hardly notice it. 0 turns the search off.",
  },
  'limits.scrubInterval': {
    value: 24 * 60 * 60 * 1000,
    reason:
      'The milliseconds between the end of one search for damage and the next. A day bounds how long damage stays unnoticed in a small ledger.',
  },
  'limits.pendingBlocks': {
    value: 8,
    reason:
      'Enough to overlap validation with signature checks; more only uses memory. Pending blocks are also limited to 32 MiB, or less on a peer with under 4 GiB of memory.',
  },
  'limits.privateDataTimeout': {
    value: 5000,
    reason:
      "Long enough for a round trip and a sync on a busy peer. A block waits no longer than this for one member's private data.",
  },
  'limits.transientStoreBytes': {
    value: 128 * 1024 * 1024,
    reason:
      'Room for 2,500 concurrent endorsements with 50 KB of private data each. It is used only while they are in flight. With less than 4 GiB of memory, the default shrinks in proportion.',
  },
} as const satisfies Record<string, Default>

/**
 * The ordering plugins that the orderers of a consortium run besides the configured one, because other organizations decide with them
 * which one a channel uses. The first is the default of a new channel. They need no options, and are loaded only when a channel uses
 * them. A ledger names only a consensus type, so it cannot make an orderer load any other module.
 */
export const CONSORTIUM_ORDERING = [
  { consensusType: 'etcdraft', name: '@heddle/consensus-raft', faultModel: 'crash' },
  { consensusType: 'BFT', name: '@heddle/consensus-bft', faultModel: 'byzantine' },
] as const

/** The short names of Heddle's own plugins, by kind. They only correct a misspelled name, and play no part in finding a plugin. */
export const SUGGESTED_PLUGINS: Readonly<Record<string, readonly string[]>> = {
  ordering: ['solo', 'raft', 'bft', 'kafka'],
  stateDb: ['level', 'memory', 'couchdb', 'postgres'],
  identity: ['x509', 'pkcs11', 'batched-signatures'],
  chaincodeRuntime: ['inline', 'worker', 'process', 'sandbox'],
  blockStore: ['files'],
  dissemination: ['deliver', 'gossip'],
  transport: ['tcp'],
  certificateAuthority: ['ca'],
  service: ['rest', 'explorer'],
}
