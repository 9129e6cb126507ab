import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '@heddle/testkit'
import { parse } from 'yaml'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { startCouchDb, startPostgres } from '../state/servers.ts'
import { CouchStore, PostgresStore, type ServerStore } from '../state/stores.ts'
import type { Checks } from '../support/checks.ts'
import { createNetworkFolder } from '../support/node-processes.ts'
import { COMBINATIONS, DIMENSIONS, EVERY_COMBINATION, type Features } from './combinations.ts'
import { uncoveredPairs } from './pairs.ts'

const EXAMPLE = join(root, 'examples/letter-of-credit')
const MODULE = join(EXAMPLE, 'dist/chaincode.js')
const ORDERERS = { solo: 1, raft: 3, bft: 4, kafka: 2 }
/** A run waits for disks and servers much of the time. */
const CONCURRENT_RUNS = 3
/** It only catches hangs. */
const TIMEOUT_MS = 600_000

/** What all runs share. */
interface Fixtures {
  readonly folder: string
  readonly kafka: object
  readonly stores: Readonly<Record<string, ServerStore | undefined>>
  /** The ways to name the chaincode's code, other than `module`. */
  readonly code: Readonly<Record<string, object | undefined>>
}

const titleOf = (features: Features): string => `combination ${Object.values(features).join(' + ')}`

/**
 * Runs the letter of credit on combinations of features that cover every pair, or with `full` on all of them. Each run must
 * end with the content hash of the example's own network.
 *
 * @param kafka The options that lead the Kafka plugin to a running cluster.
 */
export async function combinationChecks(checks: Checks, kafka: object, full: boolean): Promise<void> {
  const pending = (full ? EVERY_COMBINATION : COMBINATIONS).filter((features) => checks.wants(titleOf(features)))
  if (pending.length === 0) return
  const isComplete = pending.length === (full ? EVERY_COMBINATION : COMBINATIONS).length
  await using cleanup = new AsyncDisposableStack()
  const folder = cleanup.adopt(await createNetworkFolder('combinations'), (path) => rm(path, { recursive: true, force: true }))
  const [couchdb, postgres, external, project] = await Promise.all([
    startCouchDb().then((server) => cleanup.adopt(new CouchStore(server), (store) => store.stop())),
    startPostgres().then((server) => cleanup.adopt(new PostgresStore(server), (store) => store.stop())),
    startChaincodeServer(cleanup),
    writeProject(folder),
  ])
  const fixtures = { folder, kafka, stores: { couchdb, postgres }, code: { external, process: project } }
  const definition = parse(await readFile(join(EXAMPLE, 'network.yaml'), 'utf8'))
  definition.chaincodes.letters.module = MODULE
  const expected = (await runExample(folder, definition)).contentHash
  const passed: Features[] = []
  const runner = async (): Promise<void> => {
    for (let features = pending.shift(); features !== undefined; features = pending.shift()) {
      const check = async (): Promise<void> => {
        const summary = await runExample(folder, withFeatures(definition, features, fixtures))
        assert.equal(summary.contentHash, expected)
        // The run reports what it used, so a setting that was ignored does not count as covered.
        const used = [summary.ordering, summary.stateDb, summary.chaincodeRuntime, summary.dissemination]
        for (const [i, value] of Object.values(features).entries()) assert.match(used[i]!, new RegExp(value))
        passed.push(features)
      }
      await checks.check(titleOf(features), check, TIMEOUT_MS)
    }
  }
  await Promise.all(Array.from({ length: CONCURRENT_RUNS }, runner))
  if (!isComplete) return
  const name = `${passed.length} combinations cover every pair of features, with the content hash ${expected}`
  checks.record({ name, complaints: uncoveredPairs(DIMENSIONS, passed) })
}

interface Definition {
  readonly organizations: readonly object[]
  readonly chaincodes: { readonly letters: { readonly module: string } }
}

function withFeatures(definition: Definition, { ordering, state, runtime, dissemination }: Features, fixtures: Fixtures): object {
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
    ...(code === undefined && { chaincodeRuntime: runtime }),
    chaincodes: { letters: { ...letters, ...(code ?? { module }) } },
  }
}

/** Runs `npm start`, which fails unless each step has the expected outcome and each peer's state matches its verified blocks. */
async function runExample(parent: string, definition: object): Promise<Readonly<Record<string, string>>> {
  const config = join(await mkdtemp(join(parent, 'run-')), 'network.json')
  await writeFile(config, JSON.stringify(definition))
  return JSON.parse(await Child.node('the example', join(EXAMPLE, 'dist/main.js'), ['--config', config, '--json']).output())
}

async function startChaincodeServer(cleanup: AsyncDisposableStack): Promise<object> {
  const server = `127.0.0.1:${(await freePorts(1))[0]}`
  const child = cleanup.use(
    Child.node('the chaincode server', new URL('./chaincode-server.ts', import.meta.url), [MODULE, server]),
  )
  await child.waitForLine((line) => line === 'listening', TIMEOUT_MS)
  return { server }
}

async function writeProject(parent: string): Promise<object> {
  const project = join(parent, 'project')
  await mkdir(project)
  for (const file of ['chaincode.js', 'letter.js']) await cp(join(EXAMPLE, 'dist', file), join(project, file))
  await writeFile(join(project, 'package.json'), JSON.stringify({ name: 'letters', type: 'module', main: 'chaincode.js' }))
  return { project }
}
