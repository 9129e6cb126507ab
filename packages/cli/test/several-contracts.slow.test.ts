// One project with two contracts, in each way to run or package it.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import sandbox from '@heddle/chaincode-sandbox'
import { connect } from '@heddle/client'
import processes from '@heddle/fabric/processes'
import { createNetwork, type Network } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { DevFolder } from './dev.fixture.ts'
import { commandOutput } from './run-command.fixture.ts'

const MODULES = join(import.meta.dirname, '../../../node_modules')
const timeouts = { evaluate: 120_000, endorse: 120_000 }
/** A confined process could not read the packages that this workspace links. */
const NETWORK = { base: import.meta.url, organizations: ['Org1'], processChaincode: processes({ development: true }) }
const DECLARED = { heddle: { contracts: { cash: 'src/cash.js', trades: 'src/trades.js' } } }
const ON_FABRIC = { scripts: { start: 'node src/start.js' }, dependencies: { 'fabric-shim': '2.5.8' } }

const cash = (currency: string) => `import { defineContract } from '@heddle/contract'
import * as z from 'zod'
import { scale } from './shared.js'
export const currency = '${currency}'
const value = z.object({ id: z.string(), currency: z.string().default(currency), n: z.number().transform((n) => Math.min(n, 1000) * scale) })
export default defineContract({ name: 'cash', tables: { accounts: { key: ['id'], value } }, functions: {
  who: { returns: z.string(), run: () => 'cash' },
  open: { run: (ctx) => ctx.tables.accounts.put({ id: 'a', n: 1 }) },
} })`
const trades = (answer: string) => `import { defineContract } from '@heddle/contract'
import * as z from 'zod'
import './shared.js'
export default defineContract({ name: 'trades', functions: {
  who: { returns: z.string(), run: () => '${answer}' },
  ask: { returns: z.string(), run: async (ctx) => JSON.parse(Buffer.from((await ctx.stub.invokeChaincode('cash', ['who'])).payload)) },
} })`

async function settlement(folder: DevFolder, manifest: object): Promise<string> {
  const project = await folder.project({
    'package.json': JSON.stringify({ name: 'settlement', version: '1.0.0', type: 'module', main: 'src/trades.js', ...manifest }),
    'src/cash.js': cash('EUR'),
    'src/trades.js': trades('trades'),
    'src/shared.js': 'export const scale = 1',
    'src/start.js': "import shim from 'fabric-shim'\nimport contract from './trades.js'\nshim.start(contract)",
  })
  // The sandbox follows no link out of a project's own node_modules.
  await symlink(MODULES, join(folder.path, 'node_modules'))
  return project
}

const who = async (network: Network, name: string) =>
  JSON.parse(String(await network.gateway('Org1', { timeouts }).contract(name).evaluate('who')))

/** Packages a project, and unpacks the code into a folder beside it. */
async function packaged(project: string, ...flags: string[]) {
  const { file, label } = JSON.parse(await commandOutput(['chaincode', 'package', '.', '--force', '--json', ...flags], project))
  const unpacked = join(project, '..', label)
  await mkdir(unpacked, { recursive: true })
  execFileSync('tar', ['xz', '-C', unpacked], { input: execFileSync('tar', ['xzOf', file, 'code.tar.gz']) })
  const { info } = JSON.parse(await readFile(join(unpacked, 'src/contract-metadata/metadata.json'), 'utf8'))
  return { label, code: join(unpacked, 'src'), describes: info.title }
}

it('`heddle dev` serves all contracts, redeploys those that a change concerns, and guards their data once they have any', async () => {
  await using folder = await DevFolder.make()
  const project = await settlement(folder, DECLARED)
  const running = folder.dev(project, '--no-explorer', '--organizations', '1')
  expect(await running.next('ready')).toMatchObject({ chaincodes: ['cash', 'trades'] })
  using gateway = await connect(join(folder.path, 'network'), { timeouts })
  const save = (name: string, text: string) => writeFile(join(project, 'src', name), text)
  expect(String(await gateway.contract('trades').evaluate('ask'))).toBe('"cash"')

  await save('cash.js', cash('USD'))
  expect(await running.next('deployed')).toMatchObject({ chaincode: 'cash' })
  await save('trades.js', trades('second'))
  expect(await running.next('deployed')).toMatchObject({ chaincode: 'trades' })
  expect(String(await gateway.contract('trades').evaluate('who'))).toBe('"second"')

  await gateway.contract('cash').submit('open')
  await save('shared.js', 'export const scale = 1 // for both')
  const both = [await running.next('deployed'), await running.next('deployed')]
  expect(both.map(({ chaincode }) => chaincode).sort()).toEqual(['cash', 'trades'])
  await save('cash.js', cash('CHF'))
  expect((await running.next('failed')).message).toMatch(/field currency has another default.*restart `heddle dev`/s)
})

it('a network selects each contract by its name, and every runtime describes its schemas alike', async () => {
  await using folder = await DevFolder.make()
  const project = await settlement(folder, { ...DECLARED, ...ON_FABRIC })
  await using network = await createNetwork(NETWORK)
  const channel = network.channel('main')
  const places = [{ project }, { project, runtime: sandbox }, { module: project, runtime: 'worker' }, { module: project }]
  for (const [i, place] of places.entries()) {
    await channel.deploy('cash', { ...place, version: `${i}` })
    expect(await who(network, 'cash')).toBe('cash')
  }
  for (const place of [{ project }, { module: project }])
    await expect(channel.deploy('bonds', place)).rejects.toThrow('has no contract "bonds"; add it, or use one of cash, trades')
})

it('a package runs and describes the selected contract, on a peer and with `npm start`', async () => {
  await using folder = await DevFolder.make()
  const project = await settlement(folder, { ...DECLARED, ...ON_FABRIC, files: ['src/shared.js'] })
  await expect(packaged(project)).rejects.toThrow('pass --contract with one of cash, trades')
  const { label, code, describes } = await packaged(project, '--contract', 'cash')
  expect([label, describes]).toEqual(['cash_1.0.0', 'cash'])

  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const address = `127.0.0.1:${(probe.address() as { port: number }).port}`
  await once(probe.close(), 'close')
  const chaincodes = {
    process: { project: code },
    main: { module: code },
    shim: { server: { listen: { 'peer0.org1': address } } },
  }
  await using network = await createNetwork({ ...NETWORK, chaincodes })
  const env = { ...process.env, CORE_CHAINCODE_ID_NAME: 'shim' }
  const npm = spawn('npm', ['start', '--', '--peer.address', address], { cwd: code, env, detached: true, stdio: 'ignore' })
  try {
    for (const name of Object.keys(chaincodes)) await expect.poll(() => who(network, name)).toBe('cash')
  } finally {
    if (npm.exitCode === null) process.kill(-npm.pid!, 'SIGKILL')
  }
})

it.each([
  [{}, String.raw`\"main\"`],
  [{ ...ON_FABRIC, main: 'src/cash.js' }, 'the start script'],
])('a project that declares no contracts is described only by the one that it runs (%#)', async (manifest, source) => {
  await using folder = await DevFolder.make()
  const project = await settlement(folder, manifest)
  await expect(packaged(project, '--contract', 'src/cash.js')).rejects.toThrow(`would run, which comes from ${source}`)
  const correct = { type: 'module', ...manifest, main: 'src/trades.js' }
  await writeFile(join(project, 'package.json'), JSON.stringify(correct))
  expect(await packaged(project, '--contract', 'src/trades.js')).toMatchObject({ describes: 'trades' })
})
