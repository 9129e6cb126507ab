import type { PluginKind } from '@heddle/api/utilities'

/** A starting point for one kind of plugin. */
export interface Template {
  /** The file in the package's `templates` folder that becomes src/index.ts. */
  readonly file: string
  /** What the plugin does as generated. */
  readonly does: string
  /** The packages of Heddle that it imports, other than `@heddle/api`. */
  readonly imports?: readonly string[]
  /** A line that network.yaml must have for the generated plugin to be used. */
  readonly requires?: string
  /** Further commands for its README, each with a comment. */
  readonly commands?: readonly string[]
}

const SIMULATE = 'heddle plugin simulate # runs the built plugin under simulated faults'

/** The template of each kind. */
export const TEMPLATES: Readonly<Record<PluginKind, Template>> = {
  ordering: {
    file: 'ordering.ts',
    does: "orders transactions through a log file on the node's disk",
    imports: ['@heddle/consensus-kit'],
    commands: [SIMULATE],
  },
  stateDb: { file: 'state-db.ts', does: 'stores the world state in memory' },
  blockStore: {
    file: 'block-store.ts',
    does: 'stores blocks in memory',
    requires: 'storage: memory # until the store is durable',
  },
  identity: {
    file: 'identity.ts',
    does: 'extends the built-in X.509 provider and logs each use of a private key',
    imports: ['@heddle/identity-x509'],
  },
  chaincodeRuntime: {
    file: 'chaincode-runtime.ts',
    does: "runs chaincode on the peer's thread and logs slow invocations",
    imports: ['@heddle/chaincode-node'],
  },
  dissemination: { file: 'dissemination.ts', does: 'pulls blocks from the orderers' },
  service: { file: 'service.ts', does: 'counts the valid and invalid transactions of each channel' },
  transport: {
    file: 'transport.ts',
    does: 'extends @heddle/transport-tcp and logs each connection attempt',
    imports: ['@heddle/transport-tcp'],
    requires: "nodes: { orderer0.orderer: '127.0.0.1:7050', peer0.org1: '127.0.0.1:7051' } # the plugin needs node addresses",
  },
  certificateAuthority: {
    file: 'certificate-authority.ts',
    does: 'extends @heddle/ca and logs each certificate renewal',
    imports: ['@heddle/ca'],
    requires: "organizations: [{ name: Org1, ca: { address: '127.0.0.1:7054' } }] # the plugin needs a ca address",
  },
}

/** The template of an ordering plugin with `--byzantine`. Its conformance suite includes the fuzzer. */
export const BYZANTINE_TEMPLATE: Template = {
  file: 'byzantine-ordering.ts',
  does: 'keeps one chain while fewer than a third of its orderers lie',
  imports: ['@heddle/consensus-kit'],
  requires: 'orderers: 4',
  commands: ['heddle plugin fuzz src/index.ts # searches longer for forks and stalls than the tests do', SIMULATE],
}
