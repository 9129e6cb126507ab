import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Logger } from '@heddle/api/utilities'
import { silentLogger } from '@heddle/api/utilities'
import { createNetwork, createNetworkFromFile, definePlugin, manualClock, type NetworkOptions } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { resolveModule } from '../../src/compose/plugins/builtin-plugins.ts'

/** The folder of a third-party application with its own node_modules. */
let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-app-'))
})
afterAll(() => rm(folder, { recursive: true }))

const write = async (path: string, text: string): Promise<void> => {
  await mkdir(dirname(join(folder, path)), { recursive: true })
  await writeFile(join(folder, path), text)
}
const base = (): string => pathToFileURL(join(folder, 'network.yaml')).href
const create = (options: Partial<NetworkOptions>) => createNetwork({ organizations: ['Org1'], base: base(), ...options })

/** A dissemination plugin that does nothing, in plain JavaScript. */
const BODY = `{
  name: 'idle', provides: 'dissemination', api: 1, capabilities: {},
  options: { type: 'object', additionalProperties: false, properties: { fanout: { type: 'integer', minimum: 1 } } },
  create() { return { async start() {}, async stop() {}, async join() {}, async leave() {}, status() { return {} } } },
}`
const starts = async (use: string, options?: Record<string, unknown>): Promise<void> => {
  // Solo is resolved from this repository, not from the application.
  const { default: ordering } = await import('@heddle/consensus-solo')
  await using network = await create({ ordering, dissemination: { use, ...(options === undefined ? {} : { options }) } })
  expect(network.status().dissemination).toBe('idle')
}

describe('loads a third-party plugin from', () => {
  it("a plain JavaScript ES module in the application's node_modules", async () => {
    await write('node_modules/idle-esm/package.json', '{"name":"idle-esm","type":"module","exports":{"import":"./index.js"}}')
    await write('node_modules/idle-esm/index.js', `export default ${BODY}`)
    await starts('idle-esm', { fanout: 3 })
  })

  it('a CommonJS package', async () => {
    await write('node_modules/idle-cjs/package.json', '{"name":"idle-cjs","main":"index.js"}')
    await write('node_modules/idle-cjs/index.js', `module.exports = ${BODY}`)
    await starts('idle-cjs')
  })

  it('CommonJS compiled from an ES module', async () => {
    await write('node_modules/idle-compiled/package.json', '{"name":"idle-compiled","main":"index.js"}')
    await write('node_modules/idle-compiled/index.js', `exports.__esModule = true\nexports.default = ${BODY}`)
    await starts('idle-compiled')
  })

  it('the result of `require` on an ES module, with and without options', async () => {
    const solo = createRequire(import.meta.url)('@heddle/consensus-solo') as never
    for (const ordering of [solo, { use: solo, options: { batching: { maxDelay: 5 } } }]) {
      await using network = await create({ ordering })
      expect(network.status().ordering).toBe('@heddle/consensus-solo')
    }
  })

  it('a path relative to the config file', async () => {
    await write('plugins/idle.mjs', `export default ${BODY}`)
    await starts('./plugins/idle.mjs')
  })

  it('a path with characters that are special in URLs', async () => {
    await write('c# 100%/idle #1.mjs', `export default ${BODY}`)
    const url = pathToFileURL(join(folder, 'c# 100%/idle #1.mjs')).href
    expect(await resolveModule('./c# 100%/idle #1.mjs', base())).toBe(url)
    expect(await resolveModule(join(folder, 'c# 100%/idle #1.mjs'), base())).toBe(url)
  })

  it('a folder, using the main file of its package.json or else index.js', async () => {
    await write('parts/named/package.json', '{"name":"named","main":"lib/start.cjs"}')
    await write('parts/named/lib/start.cjs', '')
    await write('parts/plain/index.js', '')
    await write('parts/empty/package.json', '{"name":"empty","main":"dist/index.js"}')
    const url = (path: string): string => pathToFileURL(join(folder, path)).href
    expect(await resolveModule('./parts/named', base())).toBe(url('parts/named/lib/start.cjs'))
    expect(await resolveModule(join(folder, 'parts/plain/'), base())).toBe(url('parts/plain/index.js'))
    await expect(resolveModule('./parts/empty', base())).rejects.toMatchObject({ code: 'PLUGIN_NOT_FOUND' })
  })

  it('another copy of the API with the same interface version', async () => {
    await write('plugins/branded.mjs', `export default { ...${BODY}, [Symbol.for('@heddle/api/plugin')]: 1 }`)
    await starts('./plugins/branded.mjs')
  })

  it('an object created with definePlugin', async () => {
    const stopped: string[] = []
    const idle = definePlugin<'dissemination'>({
      name: 'idle-object',
      provides: 'dissemination',
      capabilities: {},
      create: () => ({
        start: async () => {},
        stop: async () => void stopped.push('stopped'),
        join: async () => {},
        leave: async () => {},
        status: () => ({}),
      }),
    })
    const { default: ordering } = await import('@heddle/consensus-solo')
    await (await create({ ordering, dissemination: idle })).stop()
    expect(stopped).toEqual(['stopped'])
  })

  it('a package installed next to the SDK, if the application has none', async () => {
    const sdk = new URL('../../dist/index.js', import.meta.url).href
    const program = `import { loadPlugin } from '${sdk}'
      console.log((await loadPlugin('ordering', { use: '@heddle/consensus-solo', options: {} }, '${base()}')).name)`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: folder })
    expect(stdout).toBe('@heddle/consensus-solo\n')
  })

  it("a network.yaml that names the application's packages", async () => {
    await write('node_modules/idle-esm/package.json', '{"name":"idle-esm","type":"module","exports":{"import":"./index.js"}}')
    await write('node_modules/idle-esm/index.js', `export default ${BODY}`)
    const solo = JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-solo')))
    await write(
      'network.yaml',
      `organizations: [Org1]\nstorage: memory\nordering: ${solo}\ndissemination: { use: idle-esm, options: { fanout: 2 } }\n`,
    )
    await using network = await createNetworkFromFile(join(folder, 'network.yaml'))
    expect(network.status().dissemination).toBe('idle')
  })
})

describe('rejects an invalid plugin', () => {
  it.each([
    ['PLUGIN_NOT_FOUND', 'delivr', /did you mean 'deliver'\?/],
    ['PLUGIN_NOT_FOUND', './nowhere.mjs', /'\.\/nowhere\.mjs' is not found from/],
    ['PLUGIN_NOT_FOUND', '..', /the folder has no main file/],
  ])('%s: %s', async (code, use, message) => {
    await expect(create({ dissemination: use })).rejects.toMatchObject({ code, message: expect.stringMatching(message) })
  })

  it.each([
    [
      'PLUGIN_WRONG_API',
      "{ name: 'x', provides: 'dissemination', api: 2, capabilities: {}, create() { throw 1 } }",
      /version 2 of the plugin interface, this is version 1/,
    ],
    ['PLUGIN_WRONG_API', "{ [Symbol.for('@heddle/api/plugin')]: 7 }", /second copy of @heddle\/api/],
    [
      'PLUGIN_WRONG_KIND',
      "{ name: 'x', provides: 'stateDb', api: 1, capabilities: {}, create() { throw 1 } }",
      /provides 'stateDb', but 'dissemination' is required/,
    ],
    ['PLUGIN_INVALID', "{ provides: 'dissemination', api: 1, capabilities: {}, create() {} }", /has no 'name'/],
    ['PLUGIN_INVALID', "{ name: 'x', provides: 'dissemination', api: 1, capabilities: {} }", /has no function 'create'/],
    ['PLUGIN_INVALID', '7', /has no plugin as its default export/],
    [
      'PLUGIN_CREATE_FAILED',
      "{ name: 'x', provides: 'dissemination', api: 1, capabilities: {}, create() { throw new Error('on fire') } }",
      /on fire/,
    ],
    [
      'PLUGIN_CREATE_FAILED',
      "{ name: 'x', provides: 'dissemination', api: 1, capabilities: {}, create() { throw 'a text' } }",
      /a text/,
    ],
    [
      'PLUGIN_CREATE_FAILED',
      "{ name: 'x', provides: 'dissemination', api: 1, capabilities: {}, create() {} }",
      /the created object has no function 'start'/,
    ],
  ])('%s: %s', async (code, body, message) => {
    const name = `plugins/bad-${Math.abs([...body].reduce((sum, c) => (sum * 31 + c.charCodeAt(0)) | 0, 0))}.mjs`
    await write(name, `export default ${body}`)
    const { default: ordering } = await import('@heddle/consensus-solo')
    await expect(create({ ordering, dissemination: `.//${name}` })).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
    })
  })

  it('a state database provider whose open returns nothing', async () => {
    const capabilities = '{ durable: false, snapshot: true, richQuery: false }'
    const body = `{ name: 'x', provides: 'stateDb', api: 1, capabilities: ${capabilities}, create: () => ({ open() {}, close() {} }) }`
    await write('plugins/opens-nothing.mjs', `export default ${body}`)
    await expect(create({ stateDb: './plugins/opens-nothing.mjs' })).rejects.toMatchObject({
      code: 'PLUGIN_CREATE_FAILED',
      message: expect.stringContaining('StateDB'),
    })
  })

  it.each([
    ['declares nothing', '{}', /capabilities lacks 'faultModel'/],
    [
      'declares an invalid node count',
      "{ faultModel: 'none', simulable: false, nodes: { min: 'a' } }",
      /capabilities\.nodes\.min must be an integer/,
    ],
  ])('an ordering plugin that %s', async (_, capabilities, message) => {
    const path = `plugins/undeclared-${capabilities.length}.mjs`
    await write(path, `export default { name: 'x', provides: 'ordering', api: 1, capabilities: ${capabilities}, create() {} }`)
    await expect(create({ ordering: `.//${path}` })).rejects.toMatchObject({
      code: 'PLUGIN_INVALID',
      message: expect.stringMatching(message),
    })
  })

  it('a module that throws while it loads', async () => {
    await write('plugins/throws.mjs', "throw new Error('no such luck')")
    await expect(create({ dissemination: './plugins/throws.mjs' })).rejects.toMatchObject({
      code: 'PLUGIN_LOAD_FAILED',
      message: expect.stringContaining('no such luck'),
    })
  })

  it('options that violate the schema, each with its path and a suggested name', async () => {
    await write('plugins/idle.mjs', `export default ${BODY}`)
    const wrong = create({ dissemination: { use: './plugins/idle.mjs', options: { fanot: 1, fanout: 0 } } })
    await expect(wrong).rejects.toMatchObject({
      code: 'PLUGIN_BAD_OPTIONS',
      data: {
        problems: expect.arrayContaining(["options.fanot is unknown; did you mean 'fanout'?", 'options.fanout must be >= 1']),
      },
    })
  })

  it('missing options, if the schema requires one of several', async () => {
    await write(
      'plugins/picky.mjs',
      `export default { ...${BODY}, options: { anyOf: [{ required: ['brokers'] }, { required: ['folder'] }] } }`,
    )
    await expect(create({ dissemination: './plugins/picky.mjs' })).rejects.toMatchObject({
      code: 'PLUGIN_BAD_OPTIONS',
      message: expect.stringContaining("must have required property 'brokers'"),
    })
  })

  it('an ordering plugin that does not support the number of nodes', async () => {
    const { default: ordering } = await import('@heddle/consensus-solo')
    await expect(create({ ordering, orderers: 3 })).rejects.toMatchObject({
      code: 'PLUGIN_NOT_SUITED',
      message: expect.stringContaining('@heddle/consensus-solo runs on exactly 1 ordering node, but the network has 3'),
    })
  })

  it('a non-durable block store in a persistent network', async () => {
    const blockStore = definePlugin<'blockStore', object>({
      name: 'forgetful',
      provides: 'blockStore',
      capabilities: { durable: false },
      create: () => ({ open: (): Promise<never> => Promise.reject(new Error('never asked')), close: async () => {} }),
    })
    await expect(create({ blockStore, storage: { folder: join(folder, 'data') } })).rejects.toMatchObject({
      code: 'PLUGIN_NOT_SUITED',
    })
  })
})

describe('names a plugin that fails while a node starts', () => {
  const failing = Promise.reject(new Error('on fire'))
  failing.catch(() => {})
  const idle = { start: async () => {}, stop: async () => {}, close: async () => {} }
  const declared = {
    durable: false,
    snapshot: true,
    richQuery: false,
    isolated: false,
    faultModel: 'none',
    simulable: false,
    nodes: { min: 1 },
  }
  const cases: readonly [kind: string, when: string, product: object, message: RegExp][] = [
    ['stateDb', 'opens a store', { ...idle, open: () => failing }, /on fire/],
    ['stateDb', 'opens anything', { ...idle, open: async () => ({}) }, /its StateDB has no function 'get'/],
    ['blockStore', 'opens anything', { ...idle, open: async () => ({}) }, /its BlockStore has no function 'append'/],
    ['dissemination', 'joins', { ...idle, join: () => failing, leave() {}, status() {} }, /on fire/],
    ['chaincodeRuntime', 'starts', { ...idle, start: () => failing, load() {} }, /on fire/],
    ['chaincodeRuntime', 'loads anything', { ...idle, name: 'x', load: async () => ({}) }, /has no function 'invoke'/],
    [
      'ordering',
      'starts',
      { ...idle, start: () => failing, join() {}, validateMetadata() {}, isConsenter: () => true },
      /on fire/,
    ],
    ['ordering', 'joins', { ...idle, join: () => 5, validateMetadata() {}, isConsenter: () => true }, /x failed/],
  ]
  it.each(cases)('%s, when it %s', async (provides, _, product, message) => {
    const { default: solo } = await import('@heddle/consensus-solo')
    const plugin = { name: 'x', provides, api: 1, capabilities: declared, create: () => product }
    const chaincodes = { cc: { chaincode: () => 'x' } }
    await expect(create({ ordering: solo, chaincodes, [provides]: plugin })).rejects.toMatchObject({
      code: 'PLUGIN_CREATE_FAILED',
      message: expect.stringMatching(message),
    })
  })
})

describe('a plugin that hangs', () => {
  it('while loading is named in the log', async () => {
    await write(
      'plugins/late.mjs',
      `await new Promise((resolve) => { globalThis.heddleTestLoads = resolve })\nexport default ${BODY}`,
    )
    const clock = manualClock(Date.UTC(2030, 0, 1))
    const warnings = vi.fn()
    const logger: Logger = { ...silentLogger, warn: warnings, child: () => logger }
    const starting = create({ dissemination: './plugins/late.mjs', clock, logger })
    const loading = globalThis as { heddleTestLoads?: () => void }
    await vi.waitUntil(() => loading.heddleTestLoads !== undefined)
    clock.advance(10_000)
    expect(warnings.mock.calls).toEqual([[{ waitingFor: 'plugin ./plugins/late.mjs', seconds: 10 }, expect.any(String)]])
    loading.heddleTestLoads!()
    delete loading.heddleTestLoads
    await (await starting).stop()
  })

  it('is named in the log for as long as it blocks startup or shutdown', async () => {
    const clock = manualClock(Date.UTC(2030, 0, 1))
    const warnings: unknown[] = []
    const logger: Logger = { ...silentLogger, warn: (fields) => void warnings.push(fields), child: () => logger }
    const [creating, created, closing, closed] = Array.from({ length: 4 }, () => Promise.withResolvers<void>())
    const stateDb = definePlugin<'stateDb'>({
      name: 'slow-state',
      provides: 'stateDb',
      capabilities: { durable: false, snapshot: true, richQuery: false },
      async create() {
        creating!.resolve()
        await created!.promise
        const close = (): Promise<void> => {
          closing!.resolve()
          return closed!.promise
        }
        return { open: async () => new MemoryStateDB(), close }
      },
    })
    const starting = create({ stateDb, clock, logger })
    await creating!.promise
    clock.advance(20_000)
    const waitingFor = 'plugin slow-state'
    expect(warnings).toEqual([
      { waitingFor, seconds: 10 },
      { waitingFor, seconds: 20 },
    ])
    created!.resolve()
    const network = await starting

    warnings.length = 0
    const stopping = network.stop()
    await closing!.promise
    clock.advance(10_000)
    expect(warnings).toContainEqual({ waitingFor: 'StateDBProvider to stop', seconds: 10 })
    closed!.resolve()
    await stopping
  })
})
