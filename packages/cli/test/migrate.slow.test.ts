// @module-tag extended
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createNetworkFromFile, HeddleError } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../../testkit/src/child.ts'
import { commandOutput } from './run-command.fixture.ts'

const PROGRAM = new URL('../dist/main.js', import.meta.url)
const START_TIMEOUT_MS = 200_000
const CHAINCODE = `export default {
  async invoke(stub) {
    const { fcn, params: [key] } = stub.getFunctionAndParameters()
    return fcn === 'put' ? stub.putState(key, Buffer.from(key)) : stub.getState(key)
  },
}
`

/** A project folder, and the command line for it. */
async function project() {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-migrate-'))
  const file = join(folder, 'network.yaml')
  const children: Child[] = []
  onTestFinished(async () => {
    await Promise.all(children.map((child) => child.kill()))
    await rm(folder, { recursive: true })
  })
  await writeFile(join(folder, 'chaincode.mjs'), CHAINCODE)
  const spawn = (...args: string[]): Child => {
    children.push(Child.node(args.join(' '), PROGRAM, [...args, '--config', file], { cwd: folder }))
    return children.at(-1)!
  }
  const common = { organizations: ['Org1'], chaincodeRuntime: 'inline', chaincodes: { store: { module: './chaincode.mjs' } } }
  return {
    file,
    configure: (ordering: string, rest: object) =>
      writeFile(file, JSON.stringify({ ...common, ordering: `@heddle/consensus-${ordering}`, ...rest })),
    run: (...args: string[]): Promise<string> => commandOutput([...args, '--config', file], folder),
    async start(event: string, ...args: string[]): Promise<Child> {
      const child = spawn(...args, '--json')
      await child.waitForLine((line) => line.includes(`"event":"${event}"`), START_TIMEOUT_MS)
      return child
    },
  }
}

test('migrates a stopped data folder with signatures collected by file, and a network in one process', async () => {
  const { configure, run, start } = await project()
  await configure('solo', {})
  await (await start('ready', 'up')).kill()

  await configure('bft', { orderers: 4 })
  await expect(run('up')).rejects.toThrow(/CONFIG_DIFFERS_FROM_LEDGER.*heddle channel migrate/s)
  const plan = await run('channel', 'migrate', '--signed-by', 'Orderer', '--output', 'm.yaml')
  expect(plan).toMatch(/from {2}@heddle\/consensus-solo.*2\. hand over.*signed by OrdererMSP; nothing was sent/s)
  const send = () => run('channel', 'migrate', '--signed-by', 'Orderer', '--file', 'm.yaml', '--yes')
  await expect(send()).rejects.toThrow(/COMMAND_SIGNATURES_MISSING.*still needs Org1MSP.admin/s)
  const review = await run('channel', 'migrate', '--signed-by', 'Org1', '--file', 'm.yaml', '--output', 'm.yaml', '--yes')
  expect(review).toMatch(/type: BFT.*signed by OrdererMSP, Org1MSP/s)
  expect(await send()).toMatch(/channel main is ordered by @heddle\/consensus-bft; writes paused/)

  await configure('kafka', { orderers: 1 })
  await expect(run('channel', 'migrate', '--yes')).rejects.toThrow(/--allow-weaker/)
  await (await start('migrated', 'up', '--migrate', '--allow-weaker')).kill()
  expect(await run('channel', 'migrate', '--dry-run')).toMatch(/consensus-kafka: nothing to do/)
})

test('migrates nodes in separate processes from Raft to BFT under load, with kill -9 of all orderers at each step', {
  timeout: 900_000,
}, async () => {
  const { file, configure, run, start } = await project()
  const ports = await freePorts(7)
  const layout = (numbers: readonly number[]) => ({
    orderers: { nodes: numbers.map((i) => `orderer${i}`) },
    services: { 'peer0.org1': `127.0.0.1:${ports[6]}` },
    nodes: Object.fromEntries([
      ['peer0.org1', `127.0.0.1:${ports[5]}`],
      ...numbers.map((i) => [`orderer${i}.orderer`, `127.0.0.1:${ports[i]}`]),
    ]),
  })
  const startNode = (name: string) => start('ready', 'node', 'start', '--node', name)
  let orderers: Child[] = []
  const killOrderers = () => Promise.all(orderers.map((child) => child.kill()))
  const restartOrderers = async (numbers: readonly number[]): Promise<void> => {
    await killOrderers()
    orderers = await Promise.all(numbers.map((i) => startNode(`orderer${i}.orderer`)))
  }
  await configure('raft', layout([0, 1, 2]))
  await run('node', 'prepare')
  await Promise.all([startNode('peer0.org1'), restartOrderers([0, 1, 2])])

  // orderer0 retires, and two are new. The peer keeps running, and learns of them from the channel.
  await configure('bft', layout([1, 2, 3, 4]))
  await run('node', 'prepare')
  await restartOrderers([0, 1, 2, 3, 4])
  await using operator = await createNetworkFromFile(file, { only: [] })
  await operator.deploy()
  const contract = operator.gateway('Org1').contract('store')
  const read = async (key: string): Promise<string> => Buffer.from(await contract.evaluate('get', key)).toString()
  const acknowledged: string[] = []
  let isLoading = true
  const load = (async () => {
    for (let i = 0; isLoading; i++) {
      try {
        await contract.submit('put', `key${i}`)
        acknowledged.push(`key${i}`)
      } catch (error) {
        if (!(error instanceof HeddleError) || !['retry', 'ask-status'].includes(error.duty)) return error
      }
      await delay(20)
    }
    return undefined
  })()
  const progress = (goal = acknowledged.length + 5) =>
    expect.poll(() => acknowledged.length, { timeout: START_TIMEOUT_MS }).toBeGreaterThanOrEqual(goal)
  await progress()

  for (const at of ['enter-maintenance', 'hand-over', 'leave-maintenance']) {
    const onProgress = async (step: string): Promise<void> => {
      if (step !== at) return
      await killOrderers()
      throw new Error('killed')
    }
    await expect(operator.channel('main').migrate({ onProgress, timeout: START_TIMEOUT_MS })).rejects.toThrow('killed')
    expect(await read(acknowledged[0]!)).toBe(acknowledged[0])
    await restartOrderers([0, 1, 2, 3, 4])
  }
  expect(await run('channel', 'migrate', '--yes', '--timeout', '200')).toMatch(
    /1\. leave maintenance.*no longer needed: orderer0/s,
  )
  await restartOrderers([1, 2, 3, 4])
  await progress()
  isLoading = false
  expect(await load).toBeUndefined()
  expect(await Promise.all(acknowledged.map(read))).toEqual(acknowledged)
  await expect(startNode('orderer0.orderer')).rejects.toThrow(/exited with 2/)
})
