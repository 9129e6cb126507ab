/** The packages that a project can install, each with the line that `heddle add --help` shows. */
export const PACKAGES: Readonly<Record<string, string>> = {
  '@heddle/api': 'the interfaces that plugins implement',
  '@heddle/batched-signatures': 'one signature for many transactions',
  '@heddle/ca': 'a certificate authority as a service',
  '@heddle/chaincode-node': 'building blocks for chaincode runtimes',
  '@heddle/chaincode-sandbox': 'a sandbox for untrusted chaincode',
  '@heddle/cli': 'this command',
  '@heddle/client': 'the client with which applications call a ledger',
  '@heddle/compare': 'comparisons of ordering plugins',
  '@heddle/consensus-bft': 'ordering that tolerates dishonest orderers',
  '@heddle/consensus-kafka': 'ordering on Apache Kafka',
  '@heddle/consensus-kit': 'building blocks for ordering plugins',
  '@heddle/consensus-raft': 'ordering that tolerates crashed orderers',
  '@heddle/consensus-solo': 'ordering on one node, for development',
  '@heddle/contract': 'typed contracts',
  '@heddle/core': 'the transaction pipeline',
  '@heddle/explorer': 'a web page that shows blocks, transactions and state',
  '@heddle/fabric': "Fabric's gRPC services",
  '@heddle/gossip': 'peers pass blocks to each other, with libp2p',
  '@heddle/identity-x509': 'identities with X.509 certificates',
  '@heddle/pkcs11': 'keys in a hardware security module; needs a C++ compiler',
  '@heddle/rest': 'a REST gateway',
  '@heddle/sdk': 'networks composed in code',
  '@heddle/statedb-couchdb': 'the world state in CouchDB',
  '@heddle/statedb-postgres': 'the world state in PostgreSQL',
  '@heddle/storage': 'building blocks for state databases and block stores',
  '@heddle/testkit': 'conformance suites and a simulator for plugins',
  '@heddle/transport-tcp': 'connections between nodes in separate processes',
}

/** The name of the repository's root package, which is what `npm install GIT_URL` installs. */
export const INSTALLER = 'heddle'

/** Returns the name by which `heddle add` knows a package. */
export const shortName = (name: string): string => name.replace(/^@heddle\//, '')
