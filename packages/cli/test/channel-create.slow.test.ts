import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { runCommand } from './run-command.fixture.ts'

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))
const NODES = ['orderer0.orderer', 'peer0.org1', 'peer0.org2']

let folder: string
const running: ChildProcess[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-create-'))
})
afterEach(async () => {
  await Promise.all(running.splice(0).map(stop))
  await rm(folder, { recursive: true })
})

async function stop(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const ended = new Promise((resolve) => child.on('exit', resolve))
  child.kill('SIGINT')
  await ended
}

async function heddle(...args: string[]): Promise<Record<string, unknown>> {
  return JSON.parse((await runCommand([...args, '--json'])).stdout)
}

async function start(config: string, node: string): Promise<ChildProcess> {
  const child = spawn(process.execPath, [program, 'node', 'start', '--node', node, '--config', config, '--json'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  running.push(child)
  const { value } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  expect(JSON.parse(value as string)).toMatchObject({ event: 'ready' })
  return child
}

it('creates a channel that running nodes join immediately and keep after a restart', async () => {
  const ports = await freePorts(7)
  const config = join(folder, 'network.yaml')
  await writeFile(join(folder, 'notes.mjs'), "export default { invoke: () => 'noted' }\n")
  const solo = JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-solo')))
  const nodes = NODES.map((name, i) => `  ${name}: 127.0.0.1:${ports[i]}\n`).join('')
  await writeFile(
    config,
    `organizations: [Org1, Org2]
ordering: ${solo}
chaincodes: { notes: { module: ./notes.mjs } }
storage: { folder: ./data }
nodes:
${nodes}services:
  orderer0.orderer: { address: 127.0.0.1:${ports[3]}, admin: { address: admin.invalid:443, listen: 0.0.0.0:${ports[4]} } }
  peer0.org1: 127.0.0.1:${ports[5]}
  peer0.org2: 127.0.0.1:${ports[6]}
`,
  )
  const at = ['--config', config]
  await heddle('node', 'prepare', ...at)
  const [, peer] = await Promise.all(NODES.map((node) => start(config, node)))

  const created = await heddle('channel', 'create', 'audit', '--organizations', 'Org1', ...at)
  expect(created).toMatchObject({ event: 'created', joined: [{ node: 'orderer0.orderer' }, { node: 'peer0.org1' }] })
  expect(created.joined).not.toContainEqual(expect.objectContaining({ refused: expect.anything() }))
  const channels = async () => ((await heddle('channel', 'list', ...at)).channels as { name: string }[]).map(({ name }) => name)
  expect((await channels()).sort()).toEqual(['audit', 'main'])
  // The transaction is ordered and committed, so both nodes have joined.
  const updated = await heddle(
    'channel',
    'update',
    '--channel',
    'audit',
    '--set',
    'Orderer/BatchTimeout=timeout:750ms',
    '--yes',
    ...at,
  )
  expect(updated).toMatchObject({ event: 'updated', blockNumber: 1 })

  expect(await heddle('chaincode', 'deploy', ...at)).toMatchObject({ event: 'deployed' })

  // Its running peer joins immediately.
  const joined = await heddle('channel', 'update', '--channel', 'audit', '--add', 'Org2', '--yes', ...at)
  expect(joined).toMatchObject({ event: 'updated', joined: [{ node: 'peer0.org2' }] })
  expect(joined.joined).not.toContainEqual(expect.objectContaining({ refused: expect.anything() }))

  // Both organizations must now endorse, but Org2 has not approved the definition.
  const asOrg2 = ['--channel', 'audit', '--organization', 'Org2', ...at]
  // Its peer may still be fetching the channel's blocks.
  await expect
    .poll(() => heddle('submit', 'notes', 'write', ...asOrg2))
    .toMatchObject({
      error: { hint: expect.stringContaining('Org2MSP must approve it: `heddle chaincode approve notes --channel audit') },
    })
  for (const _ of ['the first time', 'once more'])
    expect(await heddle('chaincode', 'approve', 'notes', ...asOrg2)).toMatchObject({ event: 'approved', sequence: 1 })
  expect(await heddle('submit', 'notes', 'write', ...asOrg2)).toMatchObject({ result: 'noted', status: 'VALID' })

  // The first package is added to the same definition. A different one requires the next.
  const packaged = (digit: string) =>
    heddle('chaincode', 'approve', 'notes', '--package-id', `notes:${digit.repeat(64)}`, ...asOrg2)
  for (const _ of ['the first time', 'once more']) expect(await packaged('1')).toMatchObject({ event: 'approved', sequence: 1 })
  expect(await packaged('2')).toMatchObject({ event: 'approved', sequence: 2 })

  await stop(peer!)
  await start(config, 'peer0.org1')
  expect((await channels()).sort()).toEqual(['audit', 'main'])
}, 240_000)

it('adds a channel to a file in UTF-16, and refuses one whose comment it would damage', async () => {
  const config = join(folder, 'network.yaml')
  const text = '# geprüft\norganizations: [Org1]\n'
  await writeFile(config, `\ufeff${text}`, 'utf16le')
  expect(await heddle('channel', 'create', 'more', '--config', config)).toMatchObject({ channel: 'more' })
  expect(await readFile(config, 'utf8')).toContain('# geprüft\n')
  await writeFile(config, text, 'latin1')
  const refused = await runCommand(['channel', 'create', 'more', '--config', config])
  expect(refused.stderr).toContain('save it as UTF-8')
  expect(await readFile(config, 'latin1')).toBe(text)
})
