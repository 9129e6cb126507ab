// @module-tag extended

import { spawn } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import * as grpc from '@grpc/grpc-js'
import { Config } from '@heddle/api/model'
import { freePorts } from '@heddle/testkit'
import { connect, hash, signers } from '@hyperledger/fabric-gateway'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { Debugger } from './debugger.fixture.ts'
import { DevFolder, type Ready } from './dev.fixture.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

const TYPESCRIPT = `
import { Context, Contract, Info, Returns, Transaction } from 'fabric-contract-api'
import { Word } from './types'
import { shout } from './words'

@Info({ title: 'Words', description: 'keeps words' })
export class Words extends Contract {
  @Transaction()
  public async put(ctx: Context, key: string, word: Word): Promise<void> {
    await ctx.stub.putState(key, Buffer.from(shout(word)))
  }

  @Transaction(false)
  @Returns('string')
  public async get(ctx: Context, key: string): Promise<string> {
    return Buffer.from(await ctx.stub.getState(key)).toString()
  }
}
`
const WORDS = (mark: string): string => `export const shout = (word: string): string => word.toUpperCase() + '${mark}'\n`

const TYPESCRIPT_PROJECT = {
  'package.json': JSON.stringify({
    name: '@someone/words',
    main: 'dist/index.js',
    scripts: { start: 'fabric-chaincode-node start' },
  }),
  'tsconfig.json': JSON.stringify({
    compilerOptions: {
      ...{
        target: 'es2022',
        lib: ['es2022'],
        module: 'commonjs',
        rootDir: 'src',
        outDir: 'dist',
        inlineSourceMap: true,
        inlineSources: true,
      },
      // Checking types would only make the tests slower.
      ...{ experimentalDecorators: true, emitDecoratorMetadata: true, noCheck: true },
    },
  }),
  'src/index.ts': `import { Words } from './contract'\nexport const contracts: unknown[] = [Words]\n`,
  'src/contract.ts': TYPESCRIPT,
  // Only a build of the whole project knows that this is a string.
  'src/types.ts': 'export type Word = string',
}

let folder: DevFolder
beforeEach(async () => {
  folder = await DevFolder.make()
})
afterEach(() => folder[Symbol.asyncDispose]())

/** Connects Fabric's client with credentials from the test network's folder layout. */
async function client({ identities, endpoints }: Ready) {
  const { address, node, tlsAuthority } = endpoints.find((each) => each.node === 'peer0.org1.example.com')!
  const msp = join(identities, 'peerOrganizations/org1.example.com/users/User1@org1.example.com/msp')
  const only = async (name: string): Promise<Buffer> => readFile(join(msp, name, (await readdir(join(msp, name)))[0]!))
  const channel = new grpc.Client(address, grpc.credentials.createSsl(await readFile(tlsAuthority)), {
    'grpc.ssl_target_name_override': node,
  })
  const gateway = connect({
    client: channel,
    identity: { mspId: 'Org1MSP', credentials: await only('signcerts') },
    signer: signers.newPrivateKeySigner(createPrivateKey(await only('keystore'))),
    hash: hash.sha256,
  })
  const close = (): void => {
    gateway.close()
    channel.close()
  }
  const mychannel = gateway.getNetwork('mychannel')
  return {
    words: mychannel.getContract('words'),
    caller: mychannel.getContract('caller'),
    cscc: mychannel.getContract('cscc'),
    close,
  }
}

// Each test starts a network and a compiler, which is slow on a busy machine.
describe('heddle dev', { timeout: 180_000 }, () => {
  it('runs an unmodified Fabric TypeScript contract for the stock client and redeploys changes', async () => {
    const path = await folder.project({ ...TYPESCRIPT_PROJECT, 'src/words.ts': WORDS('!') })
    const running = folder.dev(path)
    const { words, close } = await client((await running.next('ready')) as unknown as Ready)
    try {
      await words.submitTransaction('put', 'a', 'hello')
      expect(text(await words.evaluateTransaction('get', 'a'))).toBe('HELLO!')
      await writeFile(join(path, 'src/words.ts'), WORDS('?'))
      expect(await running.next('deployed')).toMatchObject({ chaincode: 'words' })
      await words.submitTransaction('put', 'a', 'hello')
      expect(text(await words.evaluateTransaction('get', 'a'))).toBe('HELLO?')
      // A compile error is reported, and the previous version keeps running.
      await writeFile(join(path, 'src/words.ts'), 'export const shout = (')
      expect(await running.next('failed')).toMatchObject({
        code: 'CHAINCODE_LOAD_FAILED',
        message: expect.stringContaining('src/words.ts(1,'),
      })
      await writeFile(join(path, 'src/words.ts'), "\nthrow new Error('not today')")
      expect(await running.next('failed')).toMatchObject({
        code: 'CHAINCODE_LOAD_FAILED',
        message: expect.stringMatching(/not today\n.*src\/words\.ts:2:7/),
      })
      expect(text(await words.evaluateTransaction('get', 'a'))).toBe('HELLO?')
    } finally {
      close()
    }
    running.stop()
    expect(await running.ended).toBe(0)
  })

  it('runs a TypeScript contract in the sandbox, and keeps it running when a change imports what the sandbox lacks', async () => {
    const shout =
      "export const shout = (word: string): string => {\n  if (word === '') throw new Error('no word')\n  return word + Object.keys(process.env)\n}"
    const path = await folder.project({ ...TYPESCRIPT_PROJECT, 'src/words.ts': shout })
    const running = folder.dev(path, '--runtime', 'sandbox')
    const { words, close } = await client((await running.next('ready')) as unknown as Ready)
    try {
      await words.submitTransaction('put', 'a', 'hello')
      await expect(words.evaluateTransaction('put', 'a', '')).rejects.toThrow(/no word/)
      await expect.poll(() => running.stderr()).toMatch(/at shout \([^)]*src\/words\.ts:2:/)
      await writeFile(join(path, 'src/words.ts'), "export { readFileSync as shout } from 'node:fs'")
      expect((await running.next('failed')).message).toMatch(/the sandbox has no module 'node:fs'/)
      expect(text(await words.evaluateTransaction('get', 'a'))).toBe('hello')
    } finally {
      close()
    }
  })

  it('stops at a breakpoint in the TypeScript source, also after a redeployment', async () => {
    const path = await folder.project({
      ...TYPESCRIPT_PROJECT,
      'src/words.ts': `${WORDS('!')}export const unused = 1\n`,
    })
    const [port] = await freePorts(1)
    const running = folder.dev(path, '--organizations', '1', '--inspect', String(port))
    const { words, close } = await client((await running.next('ready')) as unknown as Ready)
    const source = pathToFileURL(join(path, 'src/contract.ts')).href
    const stopsAt = async (word: string): Promise<void> => {
      const attached = await Debugger.attach(port!)
      try {
        await attached.breakAt(source, 'putState')
        const committed = words.submitTransaction('put', 'a', word)
        const paused = await attached.paused()
        expect(await attached.evaluate(paused, 'word')).toBe(word)
        await attached.send('Debugger.resume')
        await committed
      } finally {
        attached.close()
      }
    }
    try {
      await stopsAt('one')
      await writeFile(join(path, 'src/words.ts'), WORDS('?'))
      await running.next('deployed')
      await stopsAt('two')
      expect(text(await words.evaluateTransaction('get', 'a'))).toBe('TWO?')
    } finally {
      close()
    }
    running.stop()
    expect(await running.ended).toBe(0)
  })

  it('writes chaincode output to standard error with its name, and maps stack traces to TypeScript', async () => {
    const path = await folder.project({
      ...TYPESCRIPT_PROJECT,
      'src/words.ts': `export const shout = (word: string): string => {
  interface Unused { a: number }
  console.log('shouting', word)
  if (word === 'bad') console.error(new Error('heard').stack)
  return word
}
`,
    })
    const running = folder.dev(path, '--organizations', '1')
    const { words, close } = await client((await running.next('ready')) as unknown as Ready)
    try {
      await words.submitTransaction('put', 'a', 'bad')
    } finally {
      close()
    }
    running.stop()
    // Every line of standard output was JSON, or `next` would have thrown.
    await running.rest()
    expect(await running.ended).toBe(0)
    expect(running.stderr()).toContain('[words Org1MSP] shouting bad\n')
    expect(running.stderr()).toMatch(/\[words Org1MSP\] +at shout \(.*src\/words\.ts:4:/)
  })

  it('forks the ledger of the previous run, and says which state it found', async () => {
    const path = await folder.project({ ...TYPESCRIPT_PROJECT, 'src/words.ts': WORDS('!') })
    const first = folder.dev(path, '--organizations', '1')
    const before = await client((await first.next('ready')) as unknown as Ready)
    await before.words.submitTransaction('put', 'a', 'old').finally(before.close)
    first.stop()
    await first.ended
    const forked = folder.dev(path, '--organizations', '1', '--fork', join(folder.path, 'network/nodes/peer0.org1.example.com'))
    const after = await client((await forked.next('ready')) as unknown as Ready)
    expect(text(await after.words.evaluateTransaction('get', 'a').finally(after.close))).toBe('OLD!')
    expect(forked.stderr()).toMatch(/forking mychannel at block \d+: words \(1 key\)/)
  })

  it('deploys an external chaincode server by its address', async () => {
    const path = await folder.project({
      'package.json': JSON.stringify({ name: 'words', version: '1.0.0', main: 'index.js' }),
      'index.js': `const { Contract } = require('fabric-contract-api')
class Words extends Contract {
  async put(ctx, key, word) { await ctx.stub.putState(key, Buffer.from(word)) }
  async get(ctx, key) { return Buffer.from(await ctx.stub.getState(key)).toString() }
}
module.exports.contracts = [Words]
`,
    })
    const [port] = await freePorts(1)
    const shim = createRequire(join(root, 'packages/chaincode-node/package.json')).resolve('fabric-shim/cli.js')
    const server = spawn(
      process.execPath,
      [shim, 'server', '--chaincode-address', `127.0.0.1:${port}`, '--chaincode-id', 'words'],
      { cwd: path, stdio: 'ignore' },
    )
    const gone = new Promise((resolve) => server.on('exit', resolve))
    try {
      const running = folder.dev('--organizations', '1', '--no-watch', '--chaincode-server', `words=127.0.0.1:${port}`)
      const { words, cscc, close } = await client((await running.next('ready')) as unknown as Ready)
      try {
        await words.submitTransaction('put', 'a', 'hello')
        expect(text(await words.evaluateTransaction('get', 'a'))).toBe('hello')
        // The test network's channel update scripts expect these names.
        const { channelGroup } = Config.decode(await cscc.evaluateTransaction('GetChannelConfig', 'mychannel'))
        const organizations = (section: string) => [...channelGroup!.groups.get(section)!.groups.keys()]
        expect(['Application', 'Orderer'].map(organizations)).toEqual([['Org1MSP'], ['OrdererOrg']])
      } finally {
        close()
      }
      running.stop()
      expect(await running.ended).toBe(0)
    } finally {
      server.kill('SIGKILL')
      await gone
    }
  })

  it("deploys the collections of the project's collections_config.json", async () => {
    const contract = TYPESCRIPT.replace('putState(', "putPrivateData('words', ").replace('getState(', "getPrivateData('words', ")
    const collections = [{ name: 'words', policy: "OR('Org1MSP.member','Org2MSP.member')", requiredPeerCount: 1 }]
    const files = {
      'src/contract.ts': contract,
      'src/words.ts': WORDS('!'),
      'collections_config.json': JSON.stringify(collections),
    }
    const running = folder.dev(await folder.project({ ...TYPESCRIPT_PROJECT, ...files }), '--no-watch')
    const { words, close } = await client((await running.next('ready')) as unknown as Ready)
    try {
      await words.submitTransaction('put', 'a', 'hello')
      expect(text(await words.evaluateTransaction('get', 'a'))).toBe('HELLO!')
    } finally {
      close()
    }
  })

  it('runs a TypeScript chaincode that calls shim.start', async () => {
    const source = `
      import * as shim from 'fabric-shim'
      class Words {
        async Init() { return shim.Shim.success() }
        async Invoke() { return shim.Shim.success(Buffer.from('word')) }
      }
      shim.Shim.start(new Words())
    `
    const project = await folder.project({
      ...TYPESCRIPT_PROJECT,
      'package.json': JSON.stringify({ scripts: { start: 'node dist/index.js' }, dependencies: { 'fabric-shim': '2' } }),
      'src/index.ts': source,
    })
    await folder.dev(project, '--no-watch', '--organizations', '1').next('ready')
  })

  it('runs several chaincodes that call each other and redeploys each on change', async () => {
    const path = await folder.project({ ...TYPESCRIPT_PROJECT, 'src/words.ts': WORDS('!') })
    const caller = (mark: string): string => `const { Contract } = require('fabric-contract-api')
module.exports.contracts = [class Caller extends Contract {
  async ask(ctx, key) {
    return (await ctx.stub.invokeChaincode('words', ['get', key], '')).payload.toString() + '${mark}'
  }
}]`
    const other = await folder.project({ 'package.json': '{"name":"caller"}', 'index.js': caller('1') }, 'caller')
    expect(await folder.dev(path, other, '--name', 'caller').next('error')).toMatchObject({
      error: { code: 'COMMAND_BAD_ARGUMENT', message: expect.stringContaining('two chaincodes are named caller') },
    })
    expect(await folder.dev(path, '--name', 'words', '--name', 'other').next('error')).toMatchObject({
      error: { code: 'COMMAND_BAD_ARGUMENT', message: expect.stringContaining('--name other') },
    })
    const running = folder.dev(path, other)
    const ready = await running.next('ready')
    expect(ready).toMatchObject({ chaincode: 'words', chaincodes: ['words', 'caller'] })
    const { words, caller: asking, close } = await client(ready as unknown as Ready)
    try {
      await words.submitTransaction('put', 'a', 'hello')
      expect(text(await asking.submitTransaction('ask', 'a'))).toBe('HELLO!1')
      await writeFile(join(other, 'index.js'), caller('2'))
      expect(await running.next('deployed')).toMatchObject({ chaincode: 'caller' })
      expect(text(await asking.evaluateTransaction('ask', 'a'))).toBe('HELLO!2')
    } finally {
      close()
    }
    running.stop()
    expect(await running.ended).toBe(0)
  })

  it('exits promptly when interrupted during startup, even if chaincode never finishes loading', async () => {
    const path = await folder.project({ ...TYPESCRIPT_PROJECT, 'src/words.ts': 'while (true) {}' })
    const running = folder.dev(path)
    await vi.waitFor(() => expect(running.stderr()).toContain('starting the network'), 60_000)
    running.stop()
    expect(await running.ended).toBe(130)
  })

  it('exits with 1 and a typed error for a folder without chaincode', async () => {
    const running = folder.dev(folder.path)
    expect(await running.next('error')).toMatchObject({ error: { code: 'COMMAND_NO_CHAINCODE' } })
    expect(await running.ended).toBe(1)
  })

  it('reports missing dependencies', async () => {
    const dependencies = { 'fabric-contract-api': '~2.5', 'not-there-at-all': '1' }
    const path = await folder.project({ 'package.json': JSON.stringify({ dependencies, main: 'index.js' }), 'index.js': '' })
    const running = folder.dev(path)
    expect(await running.next('error')).toMatchObject({
      error: { code: 'CHAINCODE_LOAD_FAILED', message: expect.stringMatching(/needs not-there-at-all, .* npm install/) },
    })
    expect(await running.ended).toBe(1)
  })
})
