// @module-tag extended
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '@heddle/client'
import { expect, it } from 'vitest'
import { DevFolder } from '../../../packages/cli/test/dev.fixture.ts'
import { root } from '../../source-tree.ts'

it('the starter passes its test, runs under heddle dev with traces, and replays with changed code', async () => {
  await using folder = await DevFolder.make()
  const node = async (...args: string[]) => (await promisify(execFile)(process.execPath, args, { cwd: folder.path })).stdout
  await folder.heddle('init', '--starter')
  await expect(folder.heddle('init', '--starter')).rejects.toThrow('already exists')
  symlinkSync(join(root, 'node_modules'), join(folder.path, 'node_modules'))
  // The starter asks for an older compiler than the one that builds this repository.
  await node(join(root, 'packages/cli/node_modules/typescript/bin/tsc'))
  expect(await node('--test', '--test-reporter=spec')).toMatch(/pass 1\n.*fail 0\n/)

  const dev = folder.start(['dev', '--any-ports', '--no-watch', '--no-explorer'])
  await dev.next('ready')
  expect(await node('src/client.ts')).toContain('blue')

  const guide = readFileSync(join(root, 'docs/guides/connect-an-application.md'), 'utf8')
  const block = (info: string) => guide.split(`\`\`\`${info}\n`)[1]!.split('```')[0]!
  for (const name of ['app.ts', 'listen.ts', 'once.ts', 'past.ts']) writeFileSync(join(folder.path, name), block(`ts ${name}`))
  expect(await node('app.ts')).toBe(block('text output of app.ts'))
  const listener = execFile(process.execPath, ['listen.ts'], { cwd: folder.path })
  const [printed] = await Promise.race([once(listener.stdout!, 'data'), once(listener, 'close')])
  listener.kill()
  expect(printed).toBe(block('text output of listen.ts'))
  for (const name of ['once.ts', 'past.ts']) expect(await node(name)).toBe(block(`text output of ${name}`))

  expect(await folder.heddle('query', 'assets', 'list', '--as-of-block', '0', '--json')).toContain('"[]"')

  using gateway = await connect(join(folder.path, '.heddle/dev'))
  const assets = gateway.contract('assets')
  await assets.submit('create', '{"id":"a","color":"red"}')
  const transfer = () => assets.submitAsync('transfer', '{"id":"a","to":"Org2MSP"}')
  const { transactionId } = await (await transfer()).getStatus()
  const trace = /at .*contract\.ts:23:[\s\S]+1\. getState\("·assets·a·"\) -> .*Org2MSP.*\n +from \S+contract\.ts:22:/
  expect((await transfer().catch((error) => error)).stack).toMatch(trace)
  await expect.poll(dev.stderr).toMatch(trace)

  const replay = () => folder.heddle('tx', 'replay', transactionId, '--chaincode', '.')
  expect(await replay()).toContain('The replay gave the committed result.')
  const source = join(folder.path, 'src/contract.ts')
  writeFileSync(source, readFileSync(source, 'utf8').replace('owner = to', 'owner = to.toUpperCase()'))
  await expect(replay()).rejects.toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/write assets \[assets a\]\n.*Org2MSP.*\n.*ORG2MSP/),
  })
  writeFileSync(join(folder.path, 'package.json'), '{ "main": "dist/contract.js", "scripts": { "build": "tsc" } }')
  await expect(replay()).rejects.toThrow('newer than their build')
  dev.stop()
  await dev.ended
})
