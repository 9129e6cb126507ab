import { X509Certificate } from 'node:crypto'
import { mkdtemp, readdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { WorkerRuntime } from '@heddle/chaincode-node/internal/runtimes/worker/worker-runtime'
import { createNetwork, createNetworkFromFile, HeddleError, loadConfigFile, manualClock, startNetwork } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readLetters } from '../../../../examples/letter-of-credit/src/letters-file.ts'
import { readOptions } from '../../../../examples/letter-of-credit/src/options.ts'
import { mutate } from '../fuzz/mutate.ts'
import { Seeded } from '../fuzz/seeded.ts'
import { failure } from './bad-input.fixture.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-bad-config-'))
})
afterAll(() => rm(folder, { recursive: true }))

async function file(name: string, text: string): Promise<string> {
  await writeFile(join(folder, name), text)
  return join(folder, name)
}

const base = (): string => pathToFileURL(join(folder, 'network.yaml')).href

/** Returns the code of the error with which a network fails to start. */
async function codeOf(definition: unknown): Promise<string> {
  const error = await failure(createNetwork({ base: base(), log: { level: 'silent' }, ...(definition as object) } as never))
  expect(error).toBeInstanceOf(HeddleError)
  return error.code!
}

describe('an invalid configuration', () => {
  it('meant for another function: the error names the right function', async () => {
    const path = await file('other.yaml', 'organizations: [Org1]')
    const { message } = await failure(startNetwork(path as never))
    expect(message).toContain('createNetworkFromFile')
    for (const start of [
      startNetwork(undefined as never),
      startNetwork({ organizations: ['Org1'] } as never),
      createNetwork(path as never),
    ])
      expect(await failure(start)).toMatchObject({ code: 'CONFIG_INVALID' })
    expect(await failure(createNetworkFromFile({ organizations: ['Org1'] } as never))).toMatchObject({
      code: 'CONFIG_FILE_UNREADABLE',
    })
  })

  it('a file with arbitrary content fails with an error code', async () => {
    for (const text of [
      '',
      '[]',
      'null',
      '3',
      '"x"',
      '{',
      '\u0000',
      '- a\n- b',
      'organizations: *nowhere',
      '&a [*a]',
      '--- a\n--- b',
      '%YAML 9.9',
    ]) {
      const error = await failure(loadConfigFile(await file('any.yaml', text)))
      expect(error, JSON.stringify(text)).toBeInstanceOf(HeddleError)
      expect(error.code, JSON.stringify(text)).toMatch(/^CONFIG_/)
    }
    expect(await failure(loadConfigFile(folder))).toMatchObject({ code: 'CONFIG_FILE_UNREADABLE' })
    expect(await failure(loadConfigFile(await file('large.yaml', ' '.repeat(5_000_000))))).toMatchObject({
      code: 'CONFIG_FILE_UNREADABLE',
    })
  })

  it('nested ten thousand levels deep', async () => {
    const deep = `${'{a: '.repeat(10_000)}1${'}'.repeat(10_000)}`
    expect(await failure(loadConfigFile(await file('deep.yaml', deep)))).toMatchObject({
      code: expect.stringMatching(/^CONFIG_/),
    })
    const lists = `organizations: ${'['.repeat(10_000)}${']'.repeat(10_000)}`
    expect(await failure(loadConfigFile(await file('deep.yaml', lists)))).toMatchObject({
      code: expect.stringMatching(/^CONFIG_/),
    })
  })

  it('a mutated file either resolves or fails with an error code', async () => {
    const text = await readFile(new URL('../../../../examples/letter-of-credit/network.yaml', import.meta.url))
    const random = new Seeded(7)
    let refused = 0
    for (let i = 0; i < 1_500; i++) {
      const path = await file('mutated.yaml', Buffer.from(mutate(text, random, text)).toString('latin1'))
      await loadConfigFile(path).catch((error: unknown) => {
        if (!(error instanceof HeddleError)) throw new Error(`input ${i}`, { cause: error })
        refused++
      })
    }
    expect(refused).toBeGreaterThan(100)
  })

  const chaincode = () => {}
  const cases: Record<string, [unknown, RegExp]> = {
    nothing: [{}, /^CONFIG_INVALID$/],
    'path traversal in an organization name': [{ organizations: ['../Org1'] }, /^CONFIG_INVALID$/],
    'an organization without a name': [{ organizations: [''] }, /^CONFIG_INVALID$/],
    'a channel that is a path': [{ organizations: ['A'], channels: { '../main': {} } }, /^CONFIG_INVALID$/],
    'a __proto__ key': [JSON.parse('{"organizations":["A"],"__proto__":{"polluted":1}}'), /^CONFIG_INVALID$/],
    'a channel named __proto__': [{ organizations: ['A'], channels: JSON.parse('{"__proto__":{}}') }, /^CONFIG_INVALID$/],
    'an endorsement policy that does not parse': [
      { organizations: ['A'], chaincodes: { cc: { chaincode, endorsement: "AND('AMSP.peer'" } } },
      /^CONFIG_INVALID$/,
    ],
    'an endorsement policy nested a thousand levels deep': [
      {
        organizations: ['A'],
        chaincodes: { cc: { chaincode, endorsement: `${'AND('.repeat(1_000)}'AMSP.peer'${')'.repeat(1_000)}` } },
      },
      /^CONFIG_INVALID$/,
    ],
    'an endorsement policy of an unknown organization': [
      { organizations: ['A'], chaincodes: { cc: { chaincode, endorsement: "AND('NoMSP.peer')" } } },
      /^CONFIG_CONTRADICTION$/,
    ],
    'an endorsement policy that refers to a missing channel policy': [
      { organizations: ['A'], chaincodes: { cc: { chaincode, endorsement: '/Channel/Application/Endorsment' } } },
      /^CONFIG_CONTRADICTION$/,
    ],
    'a channel policy that does not parse': [
      { organizations: ['A'], channels: { main: { policies: { Endorsement: 'MOST Endorsement' } } } },
      /^(POLICY|CHANNEL|CONFIG)_/,
    ],
    'a transaction size limit that is too small for any transaction': [
      {
        organizations: ['A'],
        channels: { main: { batch: { absoluteMaxBytes: 1, preferredMaxBytes: 1 } } },
        chaincodes: { cc: { chaincode } },
      },
      /^CONFIG_CONTRADICTION$/,
    ],
    'a transaction size limit that is too small for a config update': [
      { organizations: ['A'], channels: { main: { batch: { absoluteMaxBytes: 5000, preferredMaxBytes: 1000 } } } },
      /^CONFIG_CONTRADICTION$/,
    ],
    'an invalid chaincode': [{ organizations: ['A'], chaincodes: { cc: { chaincode: { hello: 1 } } } }, /^(CHAINCODE|NETWORK)_/],
    'a class without invoke': [
      { organizations: ['A'], chaincodes: { cc: { chaincode: class Plain {} } } },
      /^CHAINCODE_LOAD_FAILED$/,
    ],
    'a missing chaincode module': [
      { organizations: ['A'], chaincodes: { cc: { module: './nowhere.js' } } },
      /^(CHAINCODE|PLUGIN|NETWORK|CONFIG)_/,
    ],
    'an unknown plugin': [{ organizations: ['A'], ordering: 'no-such-plugin' }, /^PLUGIN_NOT_FOUND$/],
    'a path that is not a plugin': [{ organizations: ['A'], stateDb: '../../../../etc/passwd' }, /^PLUGIN_/],
    'an invalid port': [{ organizations: ['A'], operations: { port: 70_000 } }, /^CONFIG_INVALID$/],
    'an invalid host': [{ organizations: ['A'], operations: { port: 0, host: '256.1.1.1' } }, /^NETWORK_PORT_UNAVAILABLE$/],
  }
  for (const [name, [definition, code]] of Object.entries(cases))
    it(name, async () => expect(await codeOf(definition)).toMatch(code))

  it('a missing chaincode module is reported with the chaincode name', async () => {
    const chaincodes = { orders: { module: './nowhere.js' } }
    const error = await failure(createNetwork({ base: base(), organizations: ['A'], chaincodes }))
    expect(error.message).toMatch(/^chaincode orders: '\.\/nowhere\.js' is not found/)
  })

  it('an unsupported Node version is reported with its number', async () => {
    const { withResolvers } = Promise
    Object.assign(Promise, { withResolvers: undefined })
    // The version is checked before anything is awaited.
    const refused = failure(createNetwork({ organizations: ['A'] }))
    Object.assign(Promise, { withResolvers })
    expect(await refused).toMatchObject({ code: 'NETWORK_OLD_NODE', message: expect.stringContaining(process.versions.node) })
  })

  it('browser globals, as jsdom sets them, are reported as the cause', async () => {
    const { Uint8Array: known } = globalThis
    Object.assign(globalThis, { Uint8Array: class extends known {} })
    const refused = failure(createNetwork({ organizations: ['A'] }))
    Object.assign(globalThis, { Uint8Array: known })
    expect(await refused).toMatchObject({ code: 'NETWORK_BROWSER_ENVIRONMENT' })
  })

  it('a port that is in use', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await new Promise((resolve) => server.once('listening', resolve))
    const { port } = server.address() as { port: number }
    expect(await codeOf({ organizations: ['A'], operations: { port } })).toBe('NETWORK_PORT_UNAVAILABLE')
    server.close()
  })

  it('a data folder that is a file', async () => {
    const path = await file('taken', '')
    expect(await codeOf({ organizations: ['A'], storage: { folder: path } })).toMatch(/^(DISK|NETWORK)_/)
    expect(await codeOf({ organizations: ['A'], storage: { folder: join(path, 'below') } })).toMatch(/^(DISK|NETWORK)_/)
  })
})

describe('a chaincode module that fails to load', () => {
  const cases: Record<string, [string, RegExp]> = {
    'throws while it loads': ['throw new Error("no such luck")', /^CHAINCODE_LOAD_FAILED$/],
    'exits while it loads': ['process.exit(3)', /^CHAINCODE_LOAD_FAILED$/],
    'does not parse': ['export default {{', /^CHAINCODE_LOAD_FAILED$/],
    'exports nothing': ['export const other = 1', /^CHAINCODE_LOAD_FAILED$/],
  }
  for (const [name, [text, code]] of Object.entries(cases))
    it(name, async () => {
      await file('module.mjs', text)
      const path = `./module.mjs`
      expect(await codeOf({ organizations: ['A'], chaincodes: { cc: { module: path, runtime: 'worker' } } })).toMatch(code)
    })

  it.each(['await new Promise(() => { setInterval(() => {}, 1e6) })', 'for (;;);'])('%s: times out', async (text) => {
    const clock = manualClock()
    const url = pathToFileURL(await file(`never-${text.length}.mjs`, text)).href
    const runtime = new WorkerRuntime('AMSP', clock)
    const loading = failure(runtime.load('cc', { kind: 'module', url }))
    clock.advance(60_000)
    expect(await loading).toMatchObject({ code: 'CHAINCODE_LOAD_FAILED', message: expect.stringContaining('within') })
    await runtime.stop()
  })
})

describe('modified identities in the data folder', () => {
  /** Returns the data folder of a network that has run. */
  async function used(): Promise<string> {
    const data = await mkdtemp(join(folder, 'data-'))
    await using _network = await createNetwork({
      organizations: ['A'],
      base: base(),
      storage: { folder: data },
      log: { level: 'silent' },
    })
    return data
  }
  const start = (data: string) =>
    failure(createNetwork({ organizations: ['A'], base: base(), storage: { folder: data }, log: { level: 'silent' } }))
  const org = (data: string, ...path: string[]) => join(data, 'organizations', 'peerOrganizations', 'a', ...path)

  it('rejects malformed or unexpected JSON and overwrites nothing', async () => {
    const data = await used()
    for (const path of [org(data, 'ca', 'authority.json'), org(data, 'members.json')]) {
      const good = await readFile(path, 'utf8')
      const { version } = JSON.parse(good)
      for (const text of ['', 'null', '[]', '3', '{}', '{"version":99}', JSON.stringify({ version }), good.slice(0, -10)]) {
        await writeFile(path, text)
        const error = await start(data)
        expect(error, `${path} ${text.slice(0, 20)}`).toBeInstanceOf(HeddleError)
        expect(error.code).toBe('NETWORK_DATA_CORRUPT')
        expect(await readFile(path, 'utf8')).toBe(text)
      }
      await writeFile(path, good)
    }
    await using network = await createNetwork({
      organizations: ['A'],
      base: base(),
      storage: { folder: data },
      log: { level: 'silent' },
    })
    expect(network.channel('main').height).toBe(1)
  })

  it('rejects missing files and does not replace the CA', async () => {
    const data = await used()
    const files = ['ca/authority.json', 'ca/ca-cert.pem', 'members.json'].map((path) => org(data, path))
    const contents = () => Promise.all(files.map((path) => readFile(path, 'utf8').catch(() => undefined)))
    const good = await contents()
    for (const missing of [[0], [2]]) {
      for (const i of missing) await rm(files[i]!)
      const error = await start(data)
      expect(error).toMatchObject({
        code: 'NETWORK_DATA_CORRUPT',
        message: expect.stringContaining('restore this folder from a backup'),
      })
      expect(await contents()).toEqual(good.map((text, i) => (missing.includes(i) ? undefined : text)))
      for (const i of missing) await writeFile(files[i]!, good[i]!)
    }
    // Without all three, the folder is that of an organization whose CA is elsewhere.
    for (const file of files) await rm(file)
    await using network = await createNetwork({ organizations: ['A'], base: base(), storage: { folder: data } })
    expect(network.channel('main').height).toBe(1)
    expect(await contents()).toEqual([undefined, undefined, undefined])
  })

  it.runIf(process.platform === 'linux')(
    'does not report an unreadable file as corruption, because deleting the folder would lose keys',
    async () => {
      const data = await used()
      const [peer] = await readdir(org(data, 'peers'))
      const keystore = org(data, 'peers', peer!, 'msp', 'keystore')
      for (const path of [
        org(data, 'ca', 'authority.json'),
        org(data, 'members.json'),
        join(keystore, (await readdir(keystore))[0]!),
      ]) {
        await rename(path, `${path}.good`)
        // Reading the start of this file fails for every user.
        await symlink('/proc/self/mem', path)
        const message = expect.stringContaining(`${path}: EIO`)
        expect(await start(data), path).toMatchObject({ code: 'DISK_FAILED', message })
        await rename(`${path}.good`, path)
      }
    },
  )

  it('keeps the CA of an added organization whose member list is lost, and issues new keys to its members', async () => {
    const data = await used()
    const all = (organizations: string[]) =>
      createNetwork({ organizations, base: base(), storage: { folder: data }, log: { level: 'silent' } })
    const first = await all(['A'])
    await first.channel('main').addOrganization('B')
    await first.stop()
    const path = join(data, 'organizations', 'peerOrganizations', 'b')
    const authority = await readFile(join(path, 'ca', 'ca-cert.pem'), 'utf8')
    await rm(join(path, 'members.json'))
    await using second = await all(['A', 'B'])
    await second.channel('main').setBatchTimeout(77)
    expect(await readFile(join(path, 'ca', 'ca-cert.pem'), 'utf8')).toBe(authority)
  })

  it('rejects a certificate or key that is corrupt, missing or from another identity', async () => {
    const data = await used()
    const [peer] = await readdir(org(data, 'peers'))
    const msp = org(data, 'peers', peer!, 'msp')
    const parts = ['signcerts', 'keystore'].map((part) => join(msp, part))
    for (const part of parts) {
      const [name] = await readdir(part)
      const path = join(part, name!)
      const good = await readFile(path)
      for (const bad of [
        '',
        'garbage',
        '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n',
        good.subarray(0, good.length / 2),
      ]) {
        await writeFile(path, bad)
        expect(await start(data), `${part} ${bad.slice(0, 20)}`).toBeInstanceOf(HeddleError)
      }
      await rm(path)
      expect(await start(data)).toBeInstanceOf(HeddleError)
      await writeFile(path, good)
    }
    // Change one byte of the CA's signature. No other node would accept what this node signs.
    const [certificate] = await readdir(parts[0]!)
    const whole = await readFile(join(parts[0]!, certificate!), 'utf8')
    const der = new X509Certificate(whole).raw
    der[der.length - 3]! ^= 1
    const changed = der.toString('base64').replace(/.{64}/g, '$&\n')
    await writeFile(join(parts[0]!, certificate!), `-----BEGIN CERTIFICATE-----\n${changed}\n-----END CERTIFICATE-----\n`)
    const unsigned = { code: 'NETWORK_DATA_CORRUPT', message: expect.stringContaining('not signed by its CA') }
    expect(await start(data)).toMatchObject(unsigned)
    await writeFile(join(parts[0]!, certificate!), whole)
    // Replace the peer's key with the admin's.
    const [keys] = [join(msp, 'keystore')]
    const [keyName] = await readdir(keys)
    const good = await readFile(join(keys, keyName!))
    const admins = org(data, 'users', 'Admin@a', 'msp', 'keystore')
    await writeFile(join(keys, keyName!), await readFile(join(admins, (await readdir(admins))[0]!)))
    expect(await start(data)).toBeInstanceOf(HeddleError)
    await writeFile(join(keys, keyName!), good)
    await using network = await createNetwork({
      organizations: ['A'],
      base: base(),
      storage: { folder: data },
      log: { level: 'silent' },
    })
    expect(network.peers).toHaveLength(1)
  })
})

describe('command lines', () => {
  it('the letter of credit example rejects invalid arguments and letters', async () => {
    for (const args of [['--confg', 'x'], ['--config'], ['x'], ['--json=yes']]) expect(() => readOptions(args)).toThrow(Error)
    for (const text of [
      '',
      '[]',
      'null',
      '{}',
      '{"accounts":{},"letters":[]}',
      `{"accounts":${'['.repeat(9_000)}${']'.repeat(9_000)}}`,
    ])
      expect(await failure(readLetters(await file('letters.json', text)))).toMatchObject({ code: 'LETTERS_FILE_INVALID' })
    expect(await failure(readLetters(folder))).toMatchObject({ code: 'LETTERS_FILE_INVALID' })
    const known = new URL('../../../../examples/letter-of-credit/letters.json', import.meta.url)
    const plans = JSON.parse(await readFile(known, 'utf8')) as { letters: { present: string[] }[] }
    plans.letters[0]!.present.pop()
    const message = expect.stringContaining("letters[0].decision must be 'refuse', as certificate of origin is not among")
    expect(await failure(readLetters(await file('letters.json', JSON.stringify(plans))))).toMatchObject({ message })
  })

  it('rejects invalid options in code', async () => {
    const rest = { organizations: ['A'], log: { level: 'silent' } }
    for (const options of [
      undefined,
      null,
      'A',
      { ...rest, clock: Date },
      { ...rest, logger: console },
      { ...rest, logger: Promise.resolve(console) },
      { ...rest, overrides: () => {} },
      { ...rest, overrides: { nodes: () => {} } },
      { ...rest, overrides: { node: {} } },
    ])
      expect(await failure(createNetwork(options as never))).toMatchObject({ code: 'CONFIG_INVALID' })
  })

  it('rejects options that only the file may set', async () => {
    const config = pathToFileURL(await file('network.yaml', 'organizations: [A]\nstorage: memory\n'))
    expect(await failure(createNetworkFromFile(config, { seed: 'x' } as never))).toMatchObject({ code: 'CONFIG_INVALID' })
    await using network = await createNetworkFromFile(config)
    expect(network.organizations).toContain('A')
  })

  it('rejects a missing network file', async () => {
    expect(await failure(createNetworkFromFile(join(folder, 'nowhere.yaml')))).toMatchObject({ code: 'CONFIG_FILE_UNREADABLE' })
  })
})
