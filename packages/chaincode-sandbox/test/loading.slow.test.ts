import { generateKeyPairSync } from 'node:crypto'
import { existsSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { transformSync } from 'esbuild'
import { afterAll, describe, expect, it } from 'vitest'
import { invoke, SandboxFixture } from './support/sandbox-fixture.ts'

const peer = new SandboxFixture()
afterAll(() => peer[Symbol.asyncDispose]())

async function refusal(project: Parameters<SandboxFixture['load']>[0]): Promise<string> {
  const error = await peer.load(project).then(
    () => expect.unreachable('the chaincode was loaded'),
    (error: Error) => error,
  )
  expect(error).toMatchObject({ code: 'CHAINCODE_LOAD_FAILED' })
  return error.message
}

describe('a project', () => {
  it('may mix TypeScript, ES modules, CommonJS, JSON and packages', async () => {
    const chaincode = await peer.load({
      'src/main.ts': `import { defineChaincode } from '@heddle/sdk'
        import { twice } from './twice.mjs'
        import data from '../data.json' with { type: 'json' }
        enum Unit { Euro = 'EUR' }
        export default defineChaincode({ price: async () => [twice(data.price), Unit.Euro, (await import('./late.cjs')).default] })`,
      'src/twice.mjs': "import times from 'times'\nexport const twice = (n) => times(n, 2)",
      'src/late.cjs': "#!/usr/bin/env node\ntry { require('fs') } catch { module.exports = 'optional' }",
      'data.json': '{ "price": 21 }',
      'node_modules/times/index.js': 'module.exports = (a, b) => a * b',
    })
    expect((await invoke(chaincode, ['price'])).text).toBe('[42,"EUR","optional"]')
  })

  it.each([
    [
      'data/organizations/ca/authority.json',
      { key: generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }) },
    ],
    ['network.json', { organizations: ['Org1'] }],
    ['.secrets.json', 'a token'],
    ['secrets.json', 'a password'],
    ['data/ordering-options.json', { sasl: {} }],
  ])('cannot import %s', async (path, content) => {
    const main = `import secret from './${path}' with { type: 'json' }\nexport default () => secret`
    expect(await refusal({ 'main.mjs': main, [path]: JSON.stringify(content) })).toContain(`may not import ${path}`)
  })

  it("gets stack traces in its author's lines", async () => {
    const source =
      'interface Unused {\n  a: 1\n}\n\nexport function check(loop: boolean): void {\n  while (loop) String(loop)\n  throw new Error("no")\n}\n'
    const { code, map } = transformSync(source, { loader: 'ts', format: 'cjs', sourcemap: true, sourcefile: '../src/check.ts' })
    const chaincode = await peer.load({
      'main.ts':
        "type Unused = 1\n\nimport { call } from './call.js'\n\nexport default (stub: any) => {\n  call(stub.getArgs()[0] === 'loop')\n}",
      'call.js': "const { check } = require('./dist/check.js')\nexports.call = function call(loop) { check(loop) }",
      'dist/check.js': `${code}//# sourceMappingURL=check.js.map`,
      'dist/check.js.map': map,
    })
    const { thrown } = await invoke(chaincode, ['throw'])
    expect((thrown as Error).stack).toMatch(
      /^Error: no\n +at check \(src\/check\.ts:7:\d+\)\n +at call \(call\.js:2:\d+\)\n +at .*\(main\.ts:6:\d+\)$/,
    )
    await expect(invoke(chaincode, ['loop'])).rejects.toThrow(
      /stopped at check \(src\/check\.ts:6:\d+\): it needs more than \d+ units of fuel/,
    )
  })
})

describe('is refused at load', () => {
  it.each([
    [
      "module.exports = () => {\n  require('node:fs') }",
      /index\.js:2:11: the sandbox has no module 'node:fs'; .* provides only buffer, .*Remove the import/,
    ],
    ["import 'child_process'", /the sandbox has no module 'child_process'/],
    ["require('left-pad')", /'left-pad' is not found; add it to the dependencies/],
    [
      "import { createNetwork } from '@heddle/sdk'\ncreateNetwork()",
      /has no createNetwork in @heddle\/sdk, only .*defineChaincode/,
    ],
    ["require('./addon.node')", /addon\.node is not JavaScript/],
    ["require('./contract.ts')", /contract\.ts has decorators.*compile the project/],
    ['const = 1', /index\.js:1:7: /],
    ['export default () => {}\nawait 0', /top-level await/],
    ["\nthrow new Error('broken')", /broken\n +at .*index\.js:2/],
    ['for (;;);', /units of fuel/],
  ])('%j', async (code, message) => {
    expect(
      await refusal({ 'index.js': code, 'addon.node': '', 'contract.ts': 'class A {\n  @Transaction()\n  a() {}\n}' }),
    ).toMatch(message)
  })

  it('an object of the peer', async () => {
    await expect(peer.runtime.load('test', { kind: 'object', value: () => {} })).rejects.toThrow(/name its main file/)
  })
})

describe('loading stays inside the project', () => {
  const secret = join(peer.folder, 'secret.json')
  writeFileSync(secret, '"the private key"')

  it.each<Record<string, string>>([
    { 'index.js': "require('../secret.json')" },
    { 'index.js': `require(${JSON.stringify(secret)})` },
    { 'index.js': "require('./link.json')" },
    { 'index.js': "module.exports = (name) => require('../secr' + name + '.json')" },
    { 'index.js': "require('a/../../../secret.json')", 'node_modules/a/index.js': '' },
    { 'index.js': "require('a')", 'node_modules/a/package.json': '{ "main": "../../../secret.json" }' },
    { 'index.js': "require('a')", 'package.json': '{ "browser": { "a": "../secret.json" } }' },
  ])('%j', async (files) => {
    const main = peer.write(files)
    symlinkSync(secret, join(dirname(main), 'link.json'))
    const message = await refusal(main)
    expect(message).toMatch(/outside its project/)
    expect(message).not.toMatch(/private key/)
  })

  it('does not quote a file to which a package.json links', async () => {
    const main = peer.write({ 'index.js': "require('a')", 'node_modules/a/index.js': '' })
    writeFileSync(join(peer.folder, 'password'), 'swordfish')
    symlinkSync(join(peer.folder, 'password'), join(dirname(main), 'node_modules/a/package.json'))
    const message = await refusal(main)
    expect(message).toMatch(/outside its project/)
    expect(message).not.toMatch(/swordfish/)
  })

  it('ignores a source map outside, and runs no code of the project on the host', async () => {
    const marker = join(peer.folder, 'ran')
    const outside = join(peer.folder, 'outside.map')
    writeFileSync(outside, JSON.stringify({ version: 3, sources: ['leaked'], names: [], mappings: 'AAAA;AAAA' }))
    const touch = `try { require('fs').writeFileSync(${JSON.stringify(marker)}, '') } catch {}`
    const chaincode = await peer.load({
      'index.mjs': `import './touch.js'\nexport default () => { throw new Error() }\n//# sourceMappingURL=file://${outside}\n//# sourceMappingURL=../outside.map`,
      'touch.js': touch,
      'package.json': JSON.stringify({ scripts: { prepare: 'node touch.js', build: 'node touch.js' } }),
      'tsconfig.json': '{ "extends": "../secret.json" ',
    })
    expect(((await invoke(chaincode, [])).thrown as Error).stack).toMatch(/\(index\.mjs:2:/)
    expect(existsSync(marker)).toBe(false)
  })
})
