// Runs the letter of credit on combinations of features that cover every pair, or in the long form on all of them. Each run must end with
// the content hash of the example's own network.
// @module-tag extended
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '@heddle/testkit'
import { build } from 'esbuild'
import { afterAll, beforeAll, it } from 'vitest'
import { parse } from 'yaml'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { startTestCluster } from '../kafka/test-cluster.ts'
import { startCouchDb, startPostgres } from '../state/servers.ts'
import { CouchStore, PostgresStore, type ServerStore } from '../state/stores.ts'
import { createNetworkFolder } from '../support/node-processes.ts'
import { isFull } from '../support/settings.ts'
import { COMBINATIONS, EVERY_COMBINATION, type Features } from './combinations.ts'

const EXAMPLE = join(root, 'examples/letter-of-credit')
const MODULE = join(EXAMPLE, 'dist/chaincode.js')
const LONG_SIGNATURES = join(root, 'packages/sdk/test/support/long-signatures.fixture.ts')
const ORDERERS = { solo: 1, raft: 3, bft: 4, kafka: 2 }
/** It only catches hangs. */
const START_TIMEOUT_MS = 600_000

/** What all runs share. */
interface Fixtures {
  readonly folder: string
  readonly kafka: object
  readonly stores: Readonly<Record<string, ServerStore | undefined>>
  /** The ways to name the chaincode's code, other than `module`. */
  readonly code: Readonly<Record<string, object | undefined>>
}

const cleanup = new AsyncDisposableStack()
let fixtures: Fixtures
let definition: Definition
/** The content hash of the example's own network. */
let expectedHash: string

beforeAll(async () => {
  const folder = cleanup.adopt(await createNetworkFolder('combinations'), (path) => rm(path, { recursive: true, force: true }))
  const cluster = cleanup.adopt(await startTestCluster(), (started) => started.stop())
  const couchdb = cleanup.adopt(new CouchStore(await startCouchDb()), (store) => store.stop())
  const postgres = cleanup.adopt(new PostgresStore(await startPostgres()), (store) => store.stop())
  const code = { external: await startChaincodeServer(), process: await writeProject(folder) }
  fixtures = { folder, kafka: { ...cluster.options, brokers: cluster.brokers }, stores: { couchdb, postgres }, code }
  const example = parse(await readFile(join(EXAMPLE, 'network.yaml'), 'utf8'))
  example.chaincodes.letters.module = MODULE
  definition = example
  expectedHash = (await runExample(definition)).contentHash!
})
afterAll(() => cleanup.disposeAsync())

const combinations = isFull ? EVERY_COMBINATION : COMBINATIONS

for (const features of combinations)
  it.concurrent(`combination ${Object.values(features).join(' + ')}`, async () => {
    const summary = await runExample(withFeatures(features))
    assert.equal(summary.contentHash, expectedHash)
    // The run reports what it used, so a setting that was ignored does not count as covered.
    const used = [summary.ordering, summary.stateDb, summary.chaincodeRuntime, summary.dissemination, summary.identity]
    for (const [i, value] of Object.values(features).entries()) assert.match(used[i]!, new RegExp(value))
  })

interface Definition {
  readonly organizations: readonly object[]
  readonly chaincodes: { readonly letters: { readonly module: string } }
}

function withFeatures({ ordering, state, runtime, dissemination, identity }: Features): object {
  const { module, ...letters } = definition.chaincodes.letters
  const [store, code] = [fixtures.stores[state], fixtures.code[runtime]]
  const [first, ...others] = definition.organizations
  return {
    ...definition,
    // Gossip spreads blocks within an organization, so it needs one with a second peer.
    organizations: [{ ...first, peers: dissemination === 'gossip' ? 2 : 1 }, ...others],
    orderers: ORDERERS[ordering],
    ordering: { use: ordering, options: ordering === 'kafka' ? { ...fixtures.kafka, topicPrefix: `${randomUUID()}.` } : {} },
    stateDb: store === undefined ? state : { use: `@heddle/statedb-${state}`, options: store.options() },
    dissemination,
    identity: identity === 'x509' ? identity : LONG_SIGNATURES,
    ...(code === undefined && { chaincodeRuntime: runtime }),
    chaincodes: { letters: { ...letters, ...(code ?? { module }) } },
  }
}

/** Runs `npm start`, which fails unless each step has the expected outcome and each peer's state matches its verified blocks. */
async function runExample(network: object): Promise<Readonly<Record<string, string>>> {
  const config = join(await mkdtemp(join(fixtures.folder, 'run-')), 'network.json')
  await writeFile(config, JSON.stringify(network))
  return JSON.parse(await Child.node('the example', join(EXAMPLE, 'dist/main.js'), ['--config', config, '--json']).output())
}

async function startChaincodeServer(): Promise<object> {
  const server = `127.0.0.1:${(await freePorts(1))[0]}`
  const child = cleanup.use(
    Child.node('the chaincode server', new URL('./chaincode-server.ts', import.meta.url), [MODULE, server]),
  )
  await child.waitForLine((line) => line === 'listening', START_TIMEOUT_MS)
  return { server }
}

async function writeProject(parent: string): Promise<object> {
  const project = join(parent, 'project')
  await mkdir(project)
  // The contract library is not in a registry, so the project contains its dependencies.
  await build({ entryPoints: [MODULE], outdir: project, bundle: true, platform: 'node', format: 'esm' })
  await writeFile(join(project, 'package.json'), JSON.stringify({ name: 'letters', type: 'module', main: 'chaincode.js' }))
  return { project }
}
