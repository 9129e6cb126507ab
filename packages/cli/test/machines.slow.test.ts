// @module-tag extended
import { type ChildProcess, spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { runCommand } from './run-command.fixture.ts'

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))

let folder: string
const running = new Map<string, ChildProcess>()
async function stop(node: string): Promise<void> {
  const child = running.get(node)!
  running.delete(node)
  const ended = new Promise((resolve) => child.on('exit', resolve))
  child.kill('SIGINT')
  await ended
}
async function stopAll(): Promise<void> {
  for (const node of [...running.keys()]) await stop(node)
}
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle machines-'))
})
afterEach(async () => {
  await stopAll()
  await rm(folder, { recursive: true })
})

/** Runs a command, and returns its last event. */
async function heddle(...args: string[]): Promise<Record<string, unknown>> {
  const { stdout } = await runCommand([...args, '--json'], folder)
  return JSON.parse(stdout.trimEnd().split('\n').at(-1)!)
}

/** Runs a node as if on its own machine, with only the public folder and its own folder. */
async function startElsewhere(node: string): Promise<void> {
  const machine = join(folder, `machine of ${node}`)
  for (const path of ['network.yaml', 'notes.mjs', 'data/public', `data/nodes/${node}`])
    await cp(join(folder, path), join(machine, path), { recursive: true })
  const args = [program, 'node', 'start', '--node', node, '--json']
  const child = spawn(process.execPath, args, { cwd: machine, stdio: ['ignore', 'pipe', 'inherit'] })
  running.set(node, child)
  const { value } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  expect(JSON.parse(value as string)).toMatchObject({ event: 'ready' })
}

it('lets a remote operator deploy chaincode, change the channel and its members, and move a node', async () => {
  const ports = await freePorts(4)
  const config = (peer: string): string => `organizations: [Org1, { name: Org2, peers: 0 }]
channels: { main: { organizations: [Org1] } }
ordering: ${JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-solo')))}
chaincodes: { notes: { module: ./notes.mjs } }
storage: { folder: ./data }
nodes: { orderer0.orderer: '127.0.0.1:${ports[0]}', peer0.org1: '127.0.0.1:${ports[1]}' }
services: { orderer0.orderer: '127.0.0.1:${ports[2]}', peer0.org1: '${peer}:${ports[3]}' }
`
  await writeFile(join(folder, 'notes.mjs'), "export default { invoke: () => 'noted' }\n")
  await writeFile(join(folder, 'network.yaml'), config('127.0.0.1'))
  await heddle('node', 'prepare')
  await startElsewhere('orderer0.orderer')
  await startElsewhere('peer0.org1')
  expect(await heddle('channel', 'update', '--set', 'Orderer/BatchTimeout=timeout:1s', '--yes')).toMatchObject({
    event: 'updated',
    blockNumber: 1,
  })

  expect(await heddle('chaincode', 'deploy')).toMatchObject({
    event: 'deployed',
    chaincodes: [{ name: 'notes', version: '1.0', channels: ['main'], unchanged: [] }],
  })
  expect(await heddle('chaincode', 'deploy')).toMatchObject({ chaincodes: [{ name: 'notes', unchanged: ['main'] }] })
  expect(await heddle('submit', 'notes', 'write')).toMatchObject({ result: 'noted', blockNumber: 4 })

  const members = async (): Promise<string[]> => {
    const { config: found } = (await heddle('channel', 'inspect')) as { config: { groups: Record<string, { groups: object }> } }
    return Object.keys(found.groups.Application!.groups)
  }
  expect(await heddle('channel', 'update', '--add', 'Org2', '--yes')).toMatchObject({ event: 'updated', blockNumber: 5 })
  expect(await members()).toEqual(['Org1', 'Org2'])
  expect(await heddle('channel', 'update', '--remove', 'Org2', '--yes')).toMatchObject({ event: 'updated', blockNumber: 6 })
  expect(await members()).toEqual(['Org1'])
  expect(await heddle('channel', 'update', '--add', 'orderer0.orderer')).toMatchObject({
    error: { code: 'ORDER_CONFIG_REFUSED' },
  })

  // The peer, through which the command reads the channel, does not get this block.
  expect(await heddle('channel', 'update', '--set', 'Orderer/ConsensusType=state:1', '--yes')).toMatchObject({
    event: 'updated',
    blockNumber: null,
  })
  expect(await heddle('channel', 'update', '--set', 'Orderer/BatchTimeout=timeout:3s', '--yes')).toMatchObject({
    blockNumber: null,
  })
  expect(await heddle('channel', 'migrate', '--abort', '--yes')).not.toHaveProperty('error')
  expect(await heddle('submit', 'notes', 'write')).toMatchObject({ result: 'noted', blockNumber: 10 })

  const certificate = async (): Promise<X509Certificate> =>
    new X509Certificate(await readFile(join(folder, 'data/nodes/peer0.org1/tls/server.crt')))
  const before = await certificate()
  await heddle('node', 'prepare')
  expect((await certificate()).raw).toEqual(before.raw)
  await writeFile(join(folder, 'network.yaml'), config('peer.example.com'))
  await heddle('node', 'prepare')
  expect((await certificate()).checkHost('peer.example.com')).toBe('peer.example.com')
})

it('replaces and revokes a leaked node key, even that of the only Raft consenter', async () => {
  const ports = await freePorts(4)
  const nodes = ['orderer0.orderer', 'peer0.org1'] as const
  await writeFile(join(folder, 'notes.mjs'), "export default { invoke: () => 'noted' }\n")
  await writeFile(
    join(folder, 'network.yaml'),
    `organizations: [Org1]
ordering: ${JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-raft')))}
chaincodes: { notes: { module: ./notes.mjs } }
storage: { folder: ./data }
nodes: { orderer0.orderer: '127.0.0.1:${ports[0]}', peer0.org1: '127.0.0.1:${ports[1]}' }
services: { orderer0.orderer: '127.0.0.1:${ports[2]}', peer0.org1: '127.0.0.1:${ports[3]}' }
`,
  )
  await heddle('node', 'prepare')
  for (const node of nodes) await startElsewhere(node)
  await heddle('chaincode', 'deploy')
  // Unchanged, the consenter would keep its Raft ID.
  expect(await heddle('channel', 'update', '--remove', nodes[0], '--add', nodes[0], '--yes')).toMatchObject({
    error: { code: 'COMMAND_BAD_ARGUMENT', message: expect.stringContaining('in another update') },
  })
  const own = (node: string) => join(folder, 'data/nodes', node, 'msp')
  const keys = () => Promise.all(nodes.map((node) => readdir(join(own(node), 'keystore'))))
  const before = await keys()

  for (const [i, organization] of ['Orderer', 'Org1'].entries()) {
    await heddle('ca', 'revoke', nodes[i]!, '--organization', organization)
    expect(await heddle('ca', 'renew', nodes[i]!, '--organization', organization)).toMatchObject({ event: 'renewed' })
  }
  // The nodes keep their old keys until their folders are distributed.
  expect(await keys()).toEqual(before)
  expect(await heddle('submit', 'notes', 'write')).toMatchObject({ result: 'noted' })
  const replaced = ['--remove', 'orderer0.orderer', '--add', 'orderer0.orderer']
  expect(await heddle('channel', 'update', ...replaced, '--yes')).toMatchObject({ event: 'updated' })
  await heddle('node', 'prepare')
  const now = await keys()
  for (const [i, files] of now.entries()) {
    expect(files).toHaveLength(1)
    expect(files).not.toEqual(before[i])
  }
  await stopAll()
  for (const node of nodes) await startElsewhere(node)
  expect(await heddle('channel', 'update', '--crl', 'Orderer', '--crl', 'Org1', '--yes')).toMatchObject({ event: 'updated' })
  expect(await heddle('submit', 'notes', 'write')).toMatchObject({ result: 'noted' })
})

it('replaces the key of a BFT consenter, then removes another one and adds it again', { timeout: 300_000 }, async () => {
  const ports = await freePorts(12)
  const orderers = [0, 1, 2, 3, 4].map((i) => `orderer${i}.orderer`)
  const nodes = [...orderers, 'peer0.org1']
  const addresses = (first: number) =>
    JSON.stringify(Object.fromEntries(nodes.map((node, i) => [node, `127.0.0.1:${ports[first + i]}`])))
  await writeFile(join(folder, 'notes.mjs'), "export default { invoke: () => 'noted' }\n")
  await writeFile(
    join(folder, 'network.yaml'),
    `organizations: [Org1]
orderers: 5
ordering: ${JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-bft')))}
storage: { folder: ./data }
nodes: ${addresses(0)}
services: ${addresses(6)}
`,
  )
  const update = async (...options: string[]) =>
    expect(await heddle('channel', 'update', ...options, '--yes')).toMatchObject({ event: 'updated' })
  await heddle('node', 'prepare')
  await Promise.all(nodes.map(startElsewhere))

  await heddle('ca', 'revoke', orderers[2]!, '--organization', 'Orderer')
  await heddle('ca', 'renew', orderers[2]!, '--organization', 'Orderer')
  await update('--recertify', orderers[2]!)
  await heddle('node', 'prepare')
  await stop(orderers[2]!)
  await startElsewhere(orderers[2]!)
  await update('--crl', 'Orderer')

  // Four of five must sign, so with one stopped this block needs the new key.
  await stop(orderers[4]!)
  await update('--remove', orderers[4]!)
  await startElsewhere(orderers[4]!)
  await update('--add', orderers[4]!)
  // Likewise, this block needs the consenter that was just added.
  await stop(orderers[3]!)
  await update('--set', 'Orderer/BatchTimeout=timeout:1s')
})
