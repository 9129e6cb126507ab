import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { BlockchainInfo } from '@heddle/api/model'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { commandOutput, runCommand } from './run-command.fixture.ts'

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))

describe.each([
  ['one process', 'data', ['up']],
  ['separate processes', '.', ['node', 'start']],
])('a network in %s, with the data folder %s', (_, data, command) => {
  let folder: string
  let stop: () => Promise<unknown>
  const heddle = (...args: string[]) => commandOutput(args, folder)
  const git = (...args: string[]) => execFileSync('git', args, { cwd: folder, encoding: 'utf8' })
  const isAccepted = async (user: string, channel: string) =>
    (await runCommand(['blocks', 'list', '--as', user, '--channel', channel], folder)).status === 0

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'heddle-mistakes-'))
    const [a, b, c, d] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`)
    const file = { organizations: ['Org1'], channels: { main: {}, other: {} }, storage: { folder: data } }
    const addresses =
      command.length === 1
        ? { services: { 'peer0.org1': a } }
        : { services: { 'peer0.org1': a, 'orderer0.orderer': b }, nodes: { 'peer0.org1': c, 'orderer0.orderer': d } }
    await writeFile(join(folder, 'network.yaml'), JSON.stringify({ ...file, ...addresses }))
    await writeFile(join(folder, '.gitignore'), 'node_modules\r\ndist')
    git('init', '--quiet')
    if (command.length > 1) await heddle('node', 'prepare')
    const child = spawn(process.execPath, [program, ...command, '--json'], { cwd: folder, stdio: ['ignore', 'pipe', 'ignore'] })
    const ended = once(child, 'exit')
    stop = () => (child.kill(), ended)
    await once(createInterface({ input: child.stdout }), 'line')
  })
  afterAll(async () => {
    await stop()
    await rm(folder, { recursive: true })
  })

  it('keeps keys, ledgers and backups out of Git', async () => {
    await heddle('ca', 'enroll', 'shop', '-o', 'shop')
    await heddle('backup', '--node', 'peer0.org1', '-o', 'peer [1].tar')
    await writeFile(join(folder, 'dist'), '')
    git('add', '-A')
    const staged = git('ls-files').trimEnd().split('\n')
    expect(staged.filter((path) => !/^shop\/(cacerts|signcerts|tlscacerts|config)/.test(path))).toEqual([
      '.gitignore',
      'network.yaml',
    ])
  })

  it('pipes the exact bytes of a binary result', async () => {
    const query = ['query', 'qscc', 'GetChainInfo', 'main']
    const piped = execFileSync(process.execPath, [program, ...query], { cwd: folder })
    expect(BlockchainInfo.decode(piped).currentBlockHash).toHaveLength(32)
    expect(JSON.parse(await heddle(...query, '--json')).resultBase64).toBe(piped.toString('base64'))
  })

  it.each([
    ['submit qscc GetChainInfo main --endorser NopeMSP', /--endorser: NopeMSP is not an MSP of channel main; .*Org1MSP/],
    ['chaincode approve shop --endorsement AND(', /--endorsement is not a valid policy/],
    ["chaincode approve shop --endorsement OR('Nope.peer')", /--endorsement names the MSP 'Nope'/],
    ['chaincode commit shop --endorsement /Channel/Nope', /--endorsement refers to/],
    [
      'dev --chaincode-server shop=localhost:1 --any-ports --folder node_modules/dev --endorsement Nope',
      /--endorsement is not a valid policy/,
    ],
    ['backup --node peer0.org1 -o absent/peer.tar', /the folder absent does not exist/],
    ['backup --node peer0.org1 -o network.yaml/peer.tar', /the folder network.yaml does not exist/],
    ['channel fetch config -o absent/config.block', /the folder absent does not exist/],
  ])('names the argument that is wrong in `%s`', async (line, message) => {
    const { stderr } = await runCommand(line.split(' '), folder)
    expect(stderr).toMatch(message)
    expect(stderr).not.toMatch(/hint:|ENOENT/)
  })

  it("replaces neither another user's certificate nor a file of another kind", async () => {
    const files = () =>
      Promise.all(['shop/signcerts/cert.pem', 'network.yaml'].map((path) => readFile(join(folder, path), 'utf8')))
    const before = await files()
    const update = (file: string) => heddle('channel', 'update', '--set', 'Orderer/BatchTimeout=timeout:1s', '-o', file)
    await expect(heddle('ca', 'enroll', 'mill', '-o', 'shop')).rejects.toThrow('is the certificate of shop')
    await expect(update('network.yaml')).rejects.toThrow('COMMAND_FILE_EXISTS')
    expect(await files()).toEqual(before)
    await update('change.yaml')
    await update('change.yaml')
  })

  it('refuses a revoked user on every channel', async () => {
    await heddle('ca', 'enroll', 'bob')
    expect(await isAccepted('bob', 'other')).toBe(true)
    for (const _attempt of ['first', 'repeated'])
      expect(await heddle('ca', 'revoke', 'bob')).toBe('channel main refuses bob\nchannel other refuses bob')
    expect([await isAccepted('bob', 'main'), await isAccepted('bob', 'other'), await isAccepted('shop', 'main')]).toEqual([
      false,
      false,
      true,
    ])
  })

  it('leaves the channels of a revoked node to its operator', async () => {
    expect(await heddle('ca', 'revoke', 'peer0.org1')).toContain('once it has a new key')
    expect(await isAccepted('shop', 'main')).toBe(true)
  })

  it('says that a user can still transact if no channel could be told', async () => {
    await stop()
    expect(await runCommand(['ca', 'revoke', 'shop'], folder)).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/shop, who can STILL TRANSACT on [^:]+:\n {2}channel main: .*\n {2}channel other: /),
    })
  })
})
