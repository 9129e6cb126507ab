import fs from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { SPACE_PROBE_FILE } from '@heddle/api/internal/files/data-folder'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import type { Disk, DiskFile, OpenOptions } from '@heddle/api/utilities'
import { DiskError } from '@heddle/api/utilities'
import { createNetwork, type Network, Tokens } from '@heddle/sdk'
import { MemoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { expect, it, onTestFinished, vi } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

const [ORDERER, PEER] = ['orderer0.orderer', 'peer0.org1']
const common = {
  organizations: ['Org1'],
  base: import.meta.url,
  log: { level: 'silent' as const },
  chaincodes: { asset: { chaincode: asset } },
}

/** A disk that refuses every append while it is full, as under a quota. */
class FillingDisk extends MemoryDisk {
  isFull = false
  /** The code of another error of the system, with which every append fails. */
  failure: string | undefined

  override async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await super.open(path, options)
    const append = file.append.bind(file)
    file.append = (chunks) => {
      if (this.isFull) throw new DiskError('DISK_FULL', `cannot write ${path}`)
      if (this.failure !== undefined)
        throw diskError(Object.assign(new Error(this.failure), { code: this.failure }), 'write', path)
      return append(chunks)
    }
    return file
  }
}

const withDisk = (name: string, disk: Disk): Parameters<typeof createNetwork>[0]['overrides'] & object => ({
  node(container, node) {
    if (node.name === name) container.registerInstance(Tokens.Disk, disk)
  },
})
const probe = async (network: Network, path: string): Promise<string> => {
  const response = await fetch(`${network.operationsUrl}${path}`)
  return `${response.status} ${await response.text()}`
}

it.each([
  { node: PEER, ordering: 'solo', orderers: 1 },
  { node: ORDERER, ordering: 'solo', orderers: 1 },
  { node: ORDERER, ordering: 'raft', orderers: 1 },
  { node: ORDERER, ordering: 'kafka', orderers: 1 },
  { node: ORDERER, ordering: 'bft', orderers: 4 },
] as const)('$node is not ready while its disk is full, and then resumes, under $ordering', async ({ node, ...ordering }) => {
  const disk = new FillingDisk()
  await using network = await createNetwork({ ...common, ...ordering, operations: { port: 0 }, overrides: withDisk(node, disk) })
  const contract = network.gateway('Org1').contract('asset')
  await contract.submit('put', 'before', '1')
  disk.isFull = true
  contract.submit('put', 'during', '1').catch(() => {})
  await expect.poll(() => probe(network, '/readyz')).toMatch(new RegExp(`^503 .*the disk of ${node} is full`))
  expect(await probe(network, '/healthz')).toMatch(/^200/)

  disk.isFull = false
  await expect.poll(() => probe(network, '/readyz')).toMatch(/^200/)
  await contract.submit('put', 'after', '1')
  expect(text(await contract.evaluate('get', 'before'))).toBe('1')
  // The transaction that was sent while the disk was full may still be ordered, so both heights can grow.
  await expect.poll(() => network.orderer(ORDERER).height('main')! - network.peer(PEER).height('main')!).toBe(0)
})

it.each([
  { node: PEER, ordering: 'solo', orderers: 1, code: 'EMFILE' },
  { node: PEER, ordering: 'solo', orderers: 1, code: 'EROFS' },
  { node: ORDERER, ordering: 'solo', orderers: 1, code: 'EIO' },
  { node: ORDERER, ordering: 'raft', orderers: 1, code: 'EIO' },
  { node: ORDERER, ordering: 'kafka', orderers: 1, code: 'ENOMEM' },
  { node: ORDERER, ordering: 'bft', orderers: 4, code: 'ENFILE' },
] as const)('$node halts at $code, and resumes when that has passed, under $ordering', async ({ node, code, ...ordering }) => {
  const disk = new FillingDisk()
  await using network = await createNetwork({ ...common, ...ordering, operations: { port: 0 }, overrides: withDisk(node, disk) })
  const contract = network.gateway('Org1').contract('asset')
  await contract.submit('put', 'before', '1')
  disk.failure = code
  contract.submit('put', 'during', '1').catch(() => {})
  await expect.poll(() => probe(network, '/readyz')).toMatch(/^503 .*channel main halted/)

  disk.failure = undefined
  await expect.poll(() => probe(network, '/readyz')).toMatch(/^200/)
  await contract.submit('put', 'after', '1')
  expect(text(await contract.evaluate('get', 'before'))).toBe('1')
})

it('a node is not restarted while its disk keeps failing, because it could not start', async () => {
  const [disk, clock] = [new FillingDisk(), new ManualClock()]
  await using network = await createNetwork({ ...common, clock, overrides: withDisk(PEER, disk) })
  disk.failure = 'EIO'
  await expect(network.gateway('Org1').contract('asset').submit('put', 'a', '1')).rejects.toThrow()
  const open = vi.spyOn(disk, 'open')
  await clock.advance(5_000)
  expect([new Set(open.mock.calls.map(([path]) => path)), network.peer(PEER).running]).toEqual([
    new Set([SPACE_PROBE_FILE]),
    true,
  ])
})

it('a node that is stopped while it waits for room stays stopped', async () => {
  const [disk, clock] = [new FillingDisk(), new ManualClock()]
  await using network = await createNetwork({ ...common, clock, overrides: withDisk(PEER, disk) })
  const peer = network.peer(PEER)
  disk.isFull = true
  await expect(network.gateway('Org1').contract('asset').submit('put', 'a', '1')).rejects.toThrow()
  expect(peer.status().isDiskFull).toBe(true)
  await peer.stop()
  disk.isFull = false
  const open = vi.spyOn(disk, 'open')
  await clock.advance(60_000)
  expect([open.mock.calls, peer.running, peer.status().isDiskFull]).toEqual([[], false, undefined])
})

it.each(['probe', 'restart'])('a stop waits for the %s that the node has begun by itself', async (step) => {
  const disk = new FillingDisk()
  await using network = await createNetwork({ ...common, overrides: withDisk(PEER, disk) })
  disk.isFull = true
  await expect(network.gateway('Org1').contract('asset').submit('put', 'a', '1')).rejects.toThrow()
  disk.isFull = false
  const [begun, proceed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const open = disk.open.bind(disk)
  disk.open = async (path, options) => {
    if ((path === SPACE_PROBE_FILE) === (step === 'probe')) {
      begun.resolve()
      await proceed.promise
    }
    return open(path, options)
  }
  await begun.promise
  const stopped = network.peer(PEER).stop()
  const first = await Promise.race([stopped.then(() => 'stopped'), setImmediate('waiting')])
  proceed.resolve()
  await stopped
  expect([first, network.peer(PEER).running]).toEqual(['waiting', false])
})

it('exports the free space and the size of each ledger, and reports a full file system before a write fails', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-full-disk-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await using network = await createNetwork({ ...common, storage: { folder }, operations: { port: 0 } })
  const peer = network.peer(PEER)
  const metric = async (series: string) => Number((await probe(network, '/metrics')).split(`${series} `)[1]?.split('\n')[0])
  await network.gateway('Org1').contract('asset').submit('put', 'a', 'x'.repeat(1_000_000))
  for (const node of [PEER, ORDERER])
    await expect.poll(() => metric(`heddle_ledger_size_bytes{node="${node}",channel="main"}`)).toBeGreaterThan(1_000_000)

  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue({ bsize: 512, blocks: 1000, bfree: 2, bavail: 2 } as fs.StatsFs)
  onTestFinished(() => statfs.mockRestore())
  expect(await metric(`heddle_disk_free_bytes{node="${PEER}"}`)).toBe(1024)
  expect(await metric(`heddle_disk_size_bytes{node="${PEER}"}`)).toBe(512_000)
  expect(await metric(`heddle_node_problem{node="${PEER}",channel="",problem="disk_full"}`)).toBe(1)
  expect(await peer.host.status('main')).toMatchObject({
    canCommit: false,
    findings: [{ kind: 'disk_full', nodes: expect.arrayContaining([PEER, ORDERER]) }, { kind: 'cannot_endorse' }],
  })

  await peer.stop()
  const started = peer.start()
  await expect.poll(() => peer.status()).toMatchObject({ starting: 'waiting for disk space', freeBytes: 1024 })
  statfs.mockRestore()
  await started
  await expect.poll(() => probe(network, '/readyz')).toMatch(/^200/)
})
