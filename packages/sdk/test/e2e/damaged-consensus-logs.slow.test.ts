import { existsSync } from 'node:fs'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import type { Disk } from '@heddle/api/utilities'
import { createNetwork, type Network, Tokens } from '@heddle/sdk'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { asset } from '../support/network/asset.fixture.ts'

const NODE = 'orderer0.orderer'
const SEGMENT = /\/(log|votes)-\d+$/

interface Fault {
  readonly operation: 'open' | 'read' | 'truncate' | 'datasync'
  readonly code: string
}

/** Returns a disk on which an operation on a segment of a consensus log fails, if `take` returns a system's error code for it. */
function failing(disk: Disk, take: (operation: Fault['operation']) => string | undefined): Disk {
  const check = (operation: Fault['operation'], path: string): void => {
    const code = take(operation)
    if (code !== undefined) throw diskError(Object.assign(new Error(`injected ${code}`), { code }), operation, path)
  }
  const open: Disk['open'] = async (path, options) => {
    if (!SEGMENT.test(path)) return disk.open(path, options)
    check('open', path)
    const file = await disk.open(path, options)
    for (const operation of ['read', 'truncate', 'datasync'] as const) {
      const original = file[operation].bind(file) as (...args: unknown[]) => Promise<unknown>
      const faulty = async (...args: unknown[]) => {
        check(operation, path)
        return original(...args)
      }
      Object.assign(file, { [operation]: faulty })
    }
    return file
  }
  return Object.create(disk, { open: { value: open } })
}

/** Returns the files of a log by their relative paths, without the markers that tell a copy. */
async function filesIn(folder: string): Promise<Map<string, Buffer>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const paths = entries.flatMap(({ name, parentPath }) => (/(log|votes)-\d+/.test(name) ? join(parentPath, name) : []))
  return new Map(await Promise.all(paths.map(async (path) => [relative(folder, path), await readFile(path)] as const)))
}

describe.each([
  ['raft', 3],
  ['bft', 4],
])('the log of a %s consenter', (ordering, orderers) => {
  let folder: string
  let network: Network
  /** It happens once. */
  let fault: Fault | undefined
  const take = (operation: Fault['operation']): string | undefined => {
    if (fault?.operation !== operation) return undefined
    const { code } = fault
    fault = undefined
    return code
  }
  const log = () => join(folder, 'nodes', NODE, ordering)
  const setAside = () => join(folder, 'nodes', NODE, 'set-aside', `_${ordering}`)

  async function put(...keys: string[]): Promise<void> {
    for (const key of keys) await network.gateway('Org1').contract('asset').submit('put', key, '1')
    await network.channel('main').synchronize()
  }

  async function expectReady(): Promise<void> {
    const ready = { height: network.channel('main').height, recovery: undefined, notReadyReason: undefined }
    await expect.poll(() => network.orderer(NODE).status().channels[0]).toMatchObject(ready)
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'heddle-consensus-logs-'))
    network = await createNetwork({
      organizations: ['Org1'],
      ordering,
      orderers,
      storage: { folder },
      log: { level: 'silent' },
      chaincodes: { asset: { chaincode: asset } },
      overrides: {
        node(container, { name }) {
          if (name === NODE) container.wrap(Tokens.Disk, (disk) => failing(disk, take))
        },
      },
    })
    await put('a')
  })
  beforeEach(expectReady)
  afterAll(async () => {
    await network.stop()
    await rm(folder, { recursive: true })
  })

  it.each<Fault>([
    { operation: 'open', code: 'EACCES' },
    { operation: 'open', code: 'EMFILE' },
    { operation: 'read', code: 'ENOMEM' },
    { operation: 'datasync', code: 'ENOSPC' },
    { operation: 'datasync', code: 'EIO' },
    { operation: 'truncate', code: 'EIO' },
  ])('stays in place after $code in $operation', async (injected) => {
    const orderer = network.orderer(NODE)
    await orderer.stop()
    await rm(setAside(), { recursive: true, force: true })
    fault = injected
    // Depending on the plugin, the node or only its channel fails to start.
    await orderer.start().catch(() => {})
    await expect.poll(() => fault).toBeUndefined()
    await orderer.stop()
    await orderer.start()
    await expectReady()
    expect(existsSync(setAside())).toBe(false)
  })

  it.each(['open', 'read', 'a flipped bit'] as const)('is set aside byte for byte after damage: %s', async (damage) => {
    const orderer = network.orderer(NODE)
    await orderer.stop()
    const files = await filesIn(log())
    const [name, bytes] = [...files].find(([path]) => SEGMENT.test(`/${path}`))!
    if (damage === 'a flipped bit') {
      bytes[bytes.length >> 1]! ^= 1
      await writeFile(join(log(), name), bytes)
    } else fault = { operation: damage, code: 'EIO' }
    await orderer.start()
    await expect.poll(() => filesIn(setAside()).catch(() => {})).toEqual(files)
    if (ordering === 'bft')
      await expect.poll(() => orderer.status().channels[0]!.notReadyReason).toContain('votes again from block')
    // Under BFT, it abstains for four blocks, and votes on the fifth.
    await put('b', 'c', 'd', 'e', 'f')
    await expectReady()
  })
})
