import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { claimFolder } from './last-network.ts'

const ORG1 = 'organizations/peerOrganizations/org1.example.com'
const NETWORK = [ORG1, 'nodes/peer0.org1.example.com', 'channels/main.block']

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'heddle-claim-'))
  return () => rmSync(folder, { recursive: true })
})
const create = (...paths: string[]) => paths.map((path) => mkdirSync(join(folder, path), { recursive: true }))
const claim = (options = {}) => claimFolder(folder, { keep: false, reset: false, ...options })
const remaining = (...paths: string[]) => paths.filter((path) => existsSync(join(folder, path)))

it.each(NETWORK)('refuses an unmarked folder with %s, and changes nothing', async (path) => {
  create(path)
  const before = readdirSync(folder, { recursive: true })
  for (const keep of [true, false])
    await expect(claim({ keep, reset: !keep })).rejects.toMatchObject({ code: 'COMMAND_BAD_ARGUMENT' })
  expect(readdirSync(folder, { recursive: true })).toEqual(before)
})

it('removes only its own network, and only if that is not kept', async () => {
  expect(await claim()).toBe(false)
  create(...NETWORK, 'nodes/notes')
  expect([await claim({ keep: true }), remaining(...NETWORK)]).toEqual([false, NETWORK])
  expect(await claim()).toBe(true)
  expect(remaining(...NETWORK, 'nodes/notes')).toEqual(['nodes/notes'])
})

it('erases a ledger that was kept only on request', async () => {
  const kept = [...NETWORK, 'nodes/peer0.org1.example.com/ledgers/main/state']
  await claim({ keep: true })
  create(...kept)
  await expect(claim()).rejects.toThrow('pass --keep to continue it, or --reset to erase it')
  expect(remaining(...kept)).toEqual(kept)
  expect([await claim({ reset: true }), remaining(...kept)]).toEqual([true, []])
})

it('refuses its own folder once another network has moved in', async () => {
  await claim()
  create(...NETWORK, 'organizations/peerOrganizations/Bank/msp')
  await expect(claim()).rejects.toThrow('Bank belongs to a network')
  expect(remaining(...NETWORK)).toEqual(NETWORK)
})

it('refuses a network with the same names that has replaced its own', async () => {
  await claim()
  rmSync(join(folder, 'organizations/peerOrganizations'), { recursive: true })
  create(...NETWORK)
  await expect(claim()).rejects.toThrow('belongs to a network')
})
