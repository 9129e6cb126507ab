// Configures knip, which finds unused files, exports and dependencies. test/unused.slow.test.ts runs it, and so does `npx knip`.
// It finds tests and the entries of each package.json by itself. `entry` adds the files that no import reaches: workers and programs, which
// are started by path, and chaincode, which a configuration names. A line here that is no longer needed fails the test too.
import type { KnipConfig } from 'knip'

/**
 * For a package that exports `./internal/*`. Without the first option, knip takes every file for an entry. With it, knip still takes each
 * module that another package imports for one, so the second makes it check the exports of entries too. The preprocessor then removes
 * the public names from the report.
 */
const internal = { includeSubpathExports: true, includeEntryExports: true }
const page = ['ui/main.tsx', 'ui/vite.config.ts']

export default {
  treatConfigHintsAsErrors: true,
  preprocessor: './test/knip-public-names.ts',
  // A plugin is exported both by name and as the default, on purpose.
  exclude: ['duplicates'],
  // The tools of the site are installed separately, so knip could not resolve them.
  // The examples for plugin authors run from a copy, as a reader's would.
  ignore: ['docs/tooling/**', 'docs/plugins/examples/**'],
  // Tests run these programs of the operating system.
  ignoreBinaries: ['apt-get', 'cc', 'docker-compose', 'java', 'keytool', 'mount', 'mvn', 'openssl', 'softhsm2-util', 'unshare'],
  workspaces: {
    '.': {
      entry: [
        'bench/*/*.bench.ts',
        'bench/*/ordering.ts',
        'bench/breadth/{project,rows}/*',
        'bench/gateway/smallbank/start.mjs',
        'charts/heddle/files/rollout.mjs',
        'scripts/{create,nightly,stage-release,*-docs}.ts',
        'scripts/{bundle,image}/main.ts',
        'scripts/installer/build.ts',
        'test/browser/exiting.fixture.ts',
        'test/system/histories/chaincode.ts',
        'test/system/fabric/{chaincode-server,lots}.ts',
        'test/system/flood/main.ts',
        'test/system/slow-links/transport.ts',
        'test/system/kubernetes/load-process.ts',
        'test/types.ts',
      ],
      // scripts/run.mjs starts the linters by path, and oxlint starts the third.
      ignoreDependencies: ['@biomejs/biome', 'oxlint', 'oxlint-tsgolint'],
    },

    'packages/api': {
      ...internal,
      entry: ['src/entries/*.ts'],
      // Bundlers put it in the place of sha256.ts.
      ignoreIssues: { 'src/model/sha256.browser.ts': ['exports'] },
      // This pins the version that @hyperledger/fabric-protos loads.
      ignoreDependencies: ['google-protobuf'],
    },
    'packages/chaincode-node': {
      ...internal,
      entry: [
        'src/entries/*.ts',
        'src/runtimes/{worker/worker,process/module-main}.ts',
        'src/confinement/{boot,resolver-thread}.ts',
        'test/support/shim/**/*.fixture.cjs',
      ],
      // The runtime finds the contracts among the exports of these chaincodes.
      ignoreIssues: { 'test/support/shim/contract-api/*.cjs': ['exports'] },
      // These are files of fabric-shim, which are required relative to the chaincode's copy of it.
      ignoreUnresolved: ['./lib/logger.js', './lib/server.js'],
    },
    'packages/client': {
      ...internal,
      entry: ['src/entries/*.ts', 'src/connect/remote.browser.ts'],
      ignoreIssues: { 'src/connect/remote.browser.ts': ['exports'] },
    },
    'packages/consensus-kit': internal,
    'packages/core': internal,
    'packages/identity-x509': { ...internal, entry: ['src/signature-pool/worker.ts'] },
    'packages/sdk': {
      entry: [
        'test/fuzz/{main,cost/main,cost/dense-blocks,stored-state/main}.ts',
        'test/support/network/{slow-start,wait-for-block}.fixture.ts',
      ],
    },
    'packages/storage': { ...internal, entry: ['src/entries/*.ts', 'test/flips.fixture.ts'] },

    'packages/chaincode-sandbox': {
      entry: ['src/thread/worker.ts', 'src/guest/{main,crypto}.ts', 'test/support/contract/*.cjs'],
      // Knip takes this for the module of Node with the same name.
      ignoreDependencies: ['buffer'],
    },
    'packages/cli': {
      entry: ['src/installer.ts', 'templates/**/*.ts'],
      // The command imports only the types of its optional plugins, and loads them if they are installed.
      ignoreIssues: { 'package.json': ['optionalPeerDependencies'] },
    },
    'packages/compare': { entry: ['src/run/worker.ts', 'test/*.fixture.ts'] },
    'packages/consensus-kafka': { entry: ['sim/subject.ts'] },
    'packages/contract': { entry: ['test/mistakes.ts', 'test/{market,deals,interpreter,on-shim,bank-on-shim}.fixture.ts'] },
    'packages/explorer': { entry: page },
    'packages/gossip': { entry: ['sim/{subject,case-process}.ts'] },
    'packages/testkit': {
      entry: [
        'src/chaincode-runtime-conformance/specimen.ts',
        'src/conformance/records-chaincode.ts',
        'src/simulator/diagram/viewer.ts',
        'src/simulator/runner/{child,fuzz-child}.ts',
      ],
    },

    // Heddle loads fabric-shim for a chaincode that has contracts.
    'examples/contract-api': { entry: ['chaincode/index.js', 'test/forms/*.mjs'], ignoreDependencies: ['fabric-shim'] },
    'examples/fabric-client': { entry: ['chaincode/index.js'], ignoreDependencies: ['fabric-shim'] },
    'examples/in-your-tests': { ignoreDependencies: ['fabric-shim'] },
    'examples/sql-mirror': { entry: ['test/follower.fixture.ts'] },
    // Heddle loads @heddle/fabric for a chaincode that runs as a server.
    'examples/external-chaincode': { entry: ['chaincode/index.js'], ignoreDependencies: ['@heddle/fabric'] },
    'examples/letter-of-credit': {
      entry: ['src/main.ts', ...page],
      // The example's options select these plugins by name.
      ignoreDependencies: [
        '@heddle/chaincode-sandbox',
        '@heddle/consensus-bft',
        '@heddle/consensus-kafka',
        '@heddle/consensus-raft',
      ],
    },
    'examples/post-quantum': {
      // The networks select these plugins by name.
      ignoreDependencies: ['@heddle/consensus-bft', '@heddle/gossip', '@heddle/transport-tcp'],
    },
    'examples/byzantine-ordering': { entry: ['src/first-attempt.ts'] },
  },
} satisfies KnipConfig
