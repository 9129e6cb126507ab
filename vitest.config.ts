import { globSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import testConfig from './tsconfig.test.json' with { type: 'json' }

/** Turns an entry of the compiler's `paths` into an alias. */
const aliasOf = ([pattern, [path]]: [string, string[]]) => ({
  find: new RegExp(`^${pattern.replace('*', '([a-z0-9/-]+)')}$`),
  replacement: fileURLToPath(new URL(path!, import.meta.url)).replace('*', '$$1'),
})

const unitTests = ['packages/*/src/**/*.test.ts']
/** Loading the SDK takes seconds, so these files share a process, as the unit tests do. */
const sharingTests = globSync(
  ['packages/{sdk,consensus-raft,consensus-bft}/{src,test}/**/*.test.ts', 'test/{founding,migration}/*.test.ts'],
  {
    cwd: import.meta.dirname,
    // These depend on what their process has loaded or warned of, or they replace its timers or its environment.
    exclude: [
      'packages/sdk/test/e2e/{data-privacy,debugging,kernel,load-plugin,plugins,private-values-in-blocks,test-networks}.*',
    ],
  },
).map((path) => path.replaceAll('\\', '/'))
/** These fast files share a second process. Fabric's client libraries are loaded there, but no other version of its messages. */
const serviceTests = globSync(
  ['packages/*/test/**/*.test.ts', 'examples/*/test/**/*.test.ts', 'test/{*,batched-signatures/*}.test.ts'],
  {
    cwd: import.meta.dirname,
    exclude: [
      '**/node_modules/**',
      '**/*.*.test.ts',
      'packages/{sdk,consensus-raft,consensus-bft}/**',
      // These measure their process or list what it has loaded, or they replace its timers, its environment or its working directory.
      '**/{add,idle-collection,load-package,reference-pages,relay,settings,signer,waiting-requests}.test.ts',
    ],
  },
).map((path) => path.replaceAll('\\', '/'))
/** Files that take more than a few seconds. `npm run test:slow` runs these, and `npm test` runs all others. */
const slowTests = ['{packages,examples}/*/{src,test}/**/*.slow.test.ts', 'test/**/*.slow.test.ts']
/** Files that need registries or toolchains. `npm run test:chaincode` runs these. */
const chaincodeTests = ['packages/*/test/**/*.chaincode.test.ts']
/** Files that drive Chromium. `npm run test:browser` runs these. */
const browserTests = ['test/browser/*.browser.test.ts']
/** Files that start processes or servers. `npm run test:system` runs these. */
const systemTests = ['test/system/**/*.system.test.ts']
/** Files that need Fabric's programs in FABRIC_BIN. `npm run test:fabric` runs these. */
const fabricTests = ['test/system/fabric/*.fabric.test.ts']
/** Files that start a Docker engine or Kubernetes. `npm run test:cluster` runs these. */
const clusterTests = ['test/system/cluster/*.cluster.test.ts']
/** `npm run soak` runs this alone, because it measures the capacity of the machine. */
const soakTests = ['test/system/soak/*.soak.test.ts']
/** Fabric's libraries register their messages in global variables, so two versions cannot share a process. */
const withFabric = [
  'packages/api/src/model/**/{fabric-protos,validation-code}.test.ts',
  'packages/chaincode-node/src/**/*.test.ts',
]

/** Defines a project whose files Node loads itself, so that they use the build, as the processes that they start do. */
const onTheBuild = (
  name: string,
  include: string[],
  overrides: TestProjectInlineConfiguration['test'] = {},
): TestProjectInlineConfiguration => ({
  extends: true,
  // Vitest would start Node with the condition `development`, under which some libraries resolve to their TypeScript sources.
  // Options can only add conditions.
  plugins: [{ name: 'node-conditions', configResolved: ({ ssr }) => void Object.assign(ssr, { resolve: { conditions: [] } }) }],
  test: {
    name,
    include,
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // Another file runs on each other core, so more concurrent tests would only make nodes miss their heartbeats.
    maxConcurrency: 2,
    // These timeouts only catch hangs. A hook may have to install a server.
    testTimeout: 600_000,
    hookTimeout: 900_000,
    expect: { poll: { timeout: 120_000, interval: 20 } },
    ...overrides,
  },
})

/** Vitest starts the largest files first. These are small but take minutes, so the other cores would end up waiting for them. */
const longTests = /\/(?:(?:tutorials|packages|install|couchdb|postgres|hostile-member|operator)\.system|site\.browser)\.test\.ts$/

class LongTestsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => (longTests.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

export default defineConfig({
  // Tests import the sources, not the build, so that there is only one copy of each class.
  resolve: {
    alias: Object.entries(testConfig.compilerOptions.paths)
      .toSorted(([a], [b]) => b.length - a.length)
      .map(aliasOf),
  },
  // tsyringe reads constructor types that only the legacy decorator transform emits.
  oxc: { decorator: { legacy: true, emitDecoratorMetadata: true } },
  test: {
    projects: [
      // Unit tests leave no global state behind, so they share a process and its loaded modules. That saves 40% of their time.
      {
        extends: true,
        test: { name: 'units', include: [...unitTests, ...sharingTests], exclude: [...withFabric, ...slowTests], isolate: false },
      },
      { extends: true, test: { name: 'services', include: serviceTests, isolate: false } },
      {
        extends: true,
        test: {
          name: 'isolated',
          include: [...withFabric, 'packages/*/test/**/*.test.ts', 'examples/*/test/**/*.test.ts', 'test/**/*.test.ts'],
          exclude: [
            ...sharingTests,
            ...serviceTests,
            ...slowTests,
            ...chaincodeTests,
            ...browserTests,
            ...systemTests,
            ...soakTests,
            ...fabricTests,
            ...clusterTests,
          ],
        },
      },
      { extends: true, test: { name: 'slow', include: slowTests, exclude: sharingTests } },
      {
        extends: true,
        test: { name: 'slow-sharing', include: sharingTests.filter((path) => path.includes('.slow.')), isolate: false },
      },
      { extends: true, test: { name: 'chaincode', include: chaincodeTests } },
      { extends: true, test: { name: 'browser', include: browserTests, globalSetup: 'test/browser/chromium.ts' } },
      onTheBuild('system', systemTests),
      onTheBuild('fabric', fabricTests),
      // A hook may have to build two images.
      onTheBuild('cluster', clusterTests, { fileParallelism: false, hookTimeout: 1_800_000 }),
      onTheBuild('soak', soakTests),
    ],
    tags: [{ name: 'extended', description: 'A long scenario, which `.ci/run` runs only with --extended or --full.' }],
    // Tests often wait for disks, timers and other processes, so they use every core. The default leaves one idle.
    maxWorkers: '100%',
    fsModuleCache: true,
    sequence: { sequencer: LongTestsFirst },
    // These timeouts only catch hangs: a busy machine can be twenty times slower than an idle one.
    testTimeout: 400_000,
    hookTimeout: 400_000,
    env: { HEDDLE_CONFORMANCE_TIMEOUT_MS: process.env.HEDDLE_CONFORMANCE_TIMEOUT_MS ?? '400000' },
    expect: { poll: { timeout: 60_000 } },
  },
})
