// @module-tag extended

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { PluginKind } from '@heddle/api/utilities'
import { manualClock, seededRandom, systemClock, systemRandom } from '@heddle/api/utilities'
import ca from '@heddle/ca'
import { orderingFromLeader, orderingFromLog } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import processes from '@heddle/fabric/processes'
import { InlineSignaturePool, MemoryHistory, memoryDisk } from '@heddle/sdk/testing'
import tcp from '@heddle/transport-tcp'
import { beforeEach, describe, expect, it } from 'vitest'
import paxos from '../../../examples/replicated-ordering/src/index.ts'
import type { Message, State } from '../../../examples/replicated-ordering/src/messages.ts'
import { Paxos } from '../../../examples/replicated-ordering/src/paxos.ts'
import * as environmentPorts from '../../api/src/ports/descriptors/environment.ts'
import * as identityPorts from '../../api/src/ports/descriptors/identity.ts'
import * as servicePorts from '../../api/src/ports/descriptors/services.ts'
import * as storePorts from '../../api/src/ports/descriptors/stores.ts'
import { batchedFormat } from '../../batched-signatures/src/index.ts'
import fileLog from '../../cli/templates/ordering.ts'
import service from '../../cli/templates/service.ts'
import { PLUGIN_KINDS } from '../../core/src/compose/plugins/plugin-kinds.ts'
import { opensslCrypto } from '../../identity-x509/src/crypto/openssl-crypto.ts'
import { prometheusMetrics } from '../../sdk/src/observability/metrics.ts'
import { pinoLogger } from '../../sdk/src/observability/pino-logger.ts'
import { LevelHistory } from '../../storage/src/history/level-history.ts'
import { PrivateFileStore } from '../../storage/src/private-data/private-file-store.ts'
import {
  type ConformanceOptions,
  conformance,
  diskConformance,
  environmentConformance,
  historyConformance,
  privateDataConformance,
  signaturePoolConformance,
  type TestApi,
} from '../src/index.ts'
import { folderContains } from './collect.fixture.ts'
import { ASSERTED_INPUTS, CONSTANT_INPUTS, TESTED, UNTESTABLE } from './documented-rules.fixture.ts'
import { claimsOf, reachable, recorded, surfaceOf, Usage } from './port-coverage.fixture.ts'
import { type AnyPlugin, builtIn, changed } from './remote-plugins.fixture.ts'

const usage = new Usage()
// A running network calls most members, but no rule of the network is about them.
beforeEach(({ task }) => usage.begin(!task.suite?.name.startsWith('network: ')))

const titles: string[] = []

/** Returns a runner for the rules whose titles match. It notes the titles of all. */
function only(wanted: RegExp): TestApi {
  const noting =
    (register: TestApi['it']): TestApi['it'] =>
    (title, ...rest) => {
      titles.push(title)
      if (wanted.test(title)) register(title, ...rest)
    }
  return { describe, it: Object.assign(noting(it), { skip: noting(it.skip) }) }
}
const api = only(/./)
const withoutNetwork: TestApi['describe'] = (name, body) => name.startsWith('network: ') || describe(name, body)

function test(plugin: AnyPlugin<PluginKind>, options: ConformanceOptions = {}): void {
  const create: typeof plugin.create = async (...args) =>
    recorded(PLUGIN_KINDS[plugin.provides].product.name, await plugin.create(...args), usage)
  conformance({ ...plugin, create }, { ...api, ...options })
}

for (const [kind, use] of [
  ['stateDb', 'level'],
  ['blockStore', 'files'],
  ['chaincodeRuntime', 'inline'],
  ['dissemination', 'deliver'],
] as const)
  test(await builtIn(kind, use), { module: use })
const withGeneration: typeof solo.create = async (...args) => ({ ...(await solo.create(...args)), generationOf: () => 1 })
for (const plugin of [ca, tcp, { ...solo, create: withGeneration }]) test(plugin)
test(service, { contents: (each) => each.status!() })
// This runtime cannot load the module that the other rules use.
test(processes, { ...only(/package|idempotent/), describe: withoutNetwork })

const keys = new Map<string, ReturnType<typeof opensslCrypto.generateKeyPair>>()
const withKeys = changed(await builtIn('identity', 'x509'), () => ({
  generateKey() {
    const key = opensslCrypto.generateKeyPair()
    keys.set(key.publicKey.raw.join(), key)
    return key.publicKey.raw
  },
  signatureFormat: () => batchedFormat,
  signWith: async ({ publicKey }, message) => opensslCrypto.sign(keys.get(publicKey.join())!, message),
  signWithSync: ({ publicKey }, message) => opensslCrypto.sign(keys.get(publicKey.join())!, message),
}))
test({ ...withKeys, capabilities: { verifies: true, externalKeys: true } })

// The host calls a log and a protocol directly, so they are recorded behind it. Both get the optional methods that they lack.
const recordedLog: typeof fileLog.create = async (...args) => {
  const provider = { ...(await fileLog.create(...args)).logProvider!, startsAfterBlock: () => 0 }
  return orderingFromLog({ provider: recorded('OrderedLogProvider', provider, usage) })
}
const recordedPaxos = () =>
  orderingFromLeader<Message, State>({
    join: (host) => recorded('LeaderProtocol', Object.assign(new Paxos(host), { status: () => ({}), stop() {} }), usage),
  })
test({ ...fileLog, name: 'file-log', create: recordedLog }, { describe: withoutNetwork })
test(
  { ...paxos, name: 'paxos', create: recordedPaxos },
  { ...only(/catches up|restored|status|stranger|idempotent/), describe: withoutNetwork, without: ['log'] },
)

environmentConformance(api, {
  name: 'system',
  clock: () => ({ clock: recorded('Clock', systemClock, usage) }),
  random: () => ({ random: recorded('Random', systemRandom(), usage), isSeeded: false }),
  async logger() {
    const lines: Record<string, unknown>[] = []
    const logger = await pinoLogger({ destination: { write: (line) => lines.push(JSON.parse(line)) } })
    return { logger: recorded('Logger', logger, usage), lines: () => lines }
  },
  async metrics() {
    const metrics = await prometheusMetrics()
    return { metrics: recorded('Metrics', metrics, usage), text: metrics.text }
  },
})
environmentConformance(api, {
  name: 'repeatable',
  clock() {
    const clock = manualClock()
    return { clock, advance: (duration) => clock.advance(duration) }
  },
  random: () => ({ random: seededRandom('seed'), isSeeded: true }),
})
historyConformance(api, { name: 'memory', without: ['durable'], create: () => ({ store: new MemoryHistory() }) })
historyConformance(api, {
  name: 'LevelDB',
  async create() {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-history-'))
    const reopen = async () => recorded('HistoryStore', await LevelHistory.open(folder), usage)
    return { store: await reopen(), reopen, dispose: () => rm(folder, { recursive: true }) }
  },
})
diskConformance(api, {
  name: 'memory',
  create: async () => ({ disk: recorded('Disk', memoryDisk(), usage), dispose: async () => {} }),
})

signaturePoolConformance(api, {
  name: 'inline',
  create: () => ({
    pool: recorded('SignaturePool', new InlineSignaturePool(), usage),
    crypto: opensslCrypto,
    dispose: async () => {},
  }),
})
privateDataConformance(api, {
  name: 'files',
  async create() {
    const disk = memoryDisk()
    const store = recorded('PrivateDataStore', new PrivateFileStore(disk, 'private', seededRandom('salt')), usage)
    return { store, contains: (bytes) => folderContains(disk, 'private', bytes), dispose: () => store.close() }
  },
})

const described = [environmentPorts, identityPorts, servicePorts, storePorts].flatMap((each) =>
  Object.values(each).map(({ name }) => name),
)
// Core provides the first, the second only holds other ports, and the third is tested as a part of RemoteTransport.
const ports = reachable([
  ...described.filter((name) => !['ChannelHost', 'Environment', 'Transport'].includes(name)),
  'LeaderProtocol',
])

/** What no rule above uses, each with the reason. */
const EXEMPT: Readonly<Record<string, string>> = {
  'IdentityProvider.name': 'any text is valid',
  'Consenter.decodeMessage': 'only the simulator calls it, to label a diagram',
  'Consenter.decodeMessage(genesisHash)': 'only the simulator passes it',
  'Consenter.decodeMessage(bytes)': 'only the simulator passes it',
  'Consenter.maxNodes': 'the host checks it before it stores a genesis block',
  'BlockStore.indexDamage': 'only damage to the files sets it, which the tests of repair cause',
  'BlockStore.repairs': 'only damage to the files fills it, which the tests of repair cause',
  'BlockStore.replace(end)': 'only a repair of several batches passes it, as in the tests of repair',
  'HistoryStore.damage': 'only damage to the files sets it, which the tests of repair cause',
  'ChaincodeRuntime.name': 'any text is valid',
  'ChaincodeInstance.usesSignal': 'a hint that only saves the host work',
  'ChaincodeInstance.notReadyReason': 'any text is valid, and only status shows it',
  'PublicKey.isSlow': 'a hint by which the host limits its queues',
  'PeerChannelHost.remotePeers': 'it exists only in a network of several processes, and a plugin may ignore it',
}

// This depends on all tests above.
it('every member, parameter and field of every port is used by a rule, or exempt', () => {
  const unused = new Set(ports.flatMap(surfaceOf).filter((id) => !usage.used.has(id)))
  expect([...unused].sort()).toEqual(Object.keys(EXEMPT).sort())
})

it('every parameter and field gets two values from one rule, or says why one is enough', () => {
  const constant = new Set(ports.flatMap(surfaceOf).filter((id) => !usage.varied.has(id) && !(id in EXEMPT)))
  expect([...constant].sort()).toEqual([ASSERTED_INPUTS, CONSTANT_INPUTS].flatMap((each) => Object.values(each).flat()).sort())
  expect(Object.keys(ASSERTED_INPUTS).filter((start) => !titles.some((title) => title.startsWith(start)))).toEqual([])
})

it('every documented rule of every port names the rule that tests it, or says why none can', () => {
  const keys = Object.keys({ ...TESTED, ...UNTESTABLE })
  const keyOf = (claim: string): string | undefined =>
    keys.find((key) => {
      const [member, words] = key.split(': ')
      return claim.startsWith(`${member}: `) && claim.includes(words!)
    })
  expect([...new Set(ports.flatMap(claimsOf))].map((claim) => keyOf(claim) ?? claim).sort()).toEqual(keys.sort())
  expect(Object.values(TESTED).filter((start) => !titles.some((title) => title.startsWith(start)))).toEqual([])
})
