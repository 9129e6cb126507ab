// Follows docs/guides/run-in-containers.md on a Docker engine.
import { copyFileSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect } from 'vitest'
import { dockerCompose } from '../support/install.ts'
import { HEDDLE } from '../support/processes.ts'
import { sequence } from '../support/sequence.ts'
import { type DockerEngine, startDockerEngine } from './docker-engine.ts'
import { currentImage } from './images.ts'

const REPOSITORY = resolve(import.meta.dirname, '../../..')
const GUIDE = readFileSync(join(REPOSITORY, 'docs/guides/run-in-containers.md'), 'utf8')
const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8')) as { version: string }
const POLLING = { interval: 1_000, timeout: 240_000 }

let engine: DockerEngine
beforeAll(async () => {
  const { archive, reference } = await currentImage()
  engine = await startDockerEngine()
  await engine.docker('load', '-i', archive)
  await engine.docker('tag', reference, `heddle:${version}`)
})
afterAll(() => engine?.[Symbol.asyncDispose]())

const inspect = (container: string, field: string) => engine.docker('inspect', `--format={{.${field}}}`, container)

async function untilHealthy(container: string): Promise<void> {
  await expect.poll(() => inspect(container, 'State.Health.Status'), POLLING).toBe('healthy')
}

/** Runs the guide's command that starts with these words. */
function runFromGuide(start: string): Promise<string> {
  const line = GUIDE.split(/[\n`]/).find((each) => each.startsWith(start))
  if (line === undefined) throw new Error(`the guide has no command that starts with "${start}"`)
  return engine.spawn('sh', ['-c', line], { cwd: engine.folder }).output()
}

describe('docker run', () => {
  const step = sequence()
  const query = () => runFromGuide('docker exec heddle heddle query')
  // The Compose projects publish the same port.
  afterAll(() => engine.docker('rm', '--force', 'heddle'))

  step('becomes healthy and commits a transaction', async () => {
    await runFromGuide('docker run -d')
    await untilHealthy('heddle')
    await runFromGuide('docker exec heddle heddle submit')
    expect(await query()).toBe('blue')
  })

  step('has identities for a client outside', async () => {
    await runFromGuide('docker cp')
    expect(globSync('organizations/**/signcerts/*', { cwd: engine.folder })).not.toEqual([])
  })

  step('keeps its ledger when it is killed', async () => {
    await engine.docker('kill', 'heddle')
    expect(await engine.docker('wait', 'heddle')).toBe('137')
    await engine.docker('start', 'heddle')
    await untilHealthy('heddle')
    expect(await query()).toBe('blue')
  })

  step('stops with status 0', async () => {
    await engine.docker('stop', 'heddle')
    expect(await inspect('heddle', 'State.ExitCode')).toBe('0')
  })
})

describe('a Compose project with Raft', () => {
  const { step, compose, commit } = composeSteps('raft', 'organizations: [Buyer, Seller]\nordering: raft\norderers: 3')

  step('restarts an orderer that has crashed', async () => {
    const orderer = await compose('ps', '--quiet', 'orderer0.orderer')
    // After `docker kill`, the restart policy does not apply. Process 1 is Docker's init, whose child is the node.
    await engine.docker(
      'exec',
      '--detach',
      orderer,
      'sh',
      '-c',
      `kill -KILL $(grep -lx 'PPid:.1' /proc/[0-9]*/status | cut -d/ -f3)`,
    )
    await expect.poll(() => inspect(orderer, 'RestartCount'), POLLING).toBe('1')
    await untilHealthy(orderer)
    await commit('red')
  })
})

describe('a Compose project with gossip and a CA', () => {
  const { step, folder } = composeSteps(
    'gossip',
    "organizations: [{ name: Buyer, peers: 2, ca: '127.0.0.1:7054' }, Seller]\nordering: raft\norderers: 1\ndissemination: gossip",
  )

  step('serves the CA on its published port', async () => {
    const [tlsRoot] = globSync(join(folder(), 'compose/data/organizations/*/buyer/msp/tlscacerts/*'))
    const args = ['ca', 'show', '--url=https://127.0.0.1:7054', `--tls-root=${tlsRoot}`]
    expect(await engine.spawn(process.execPath, [HEDDLE, ...args]).output()).toContain('BEGIN CERTIFICATE')
  })
})

/** Registers the steps that every project of Buyer and Seller must pass. They leave it running for further steps. */
function composeSteps(name: string, network: string) {
  const step = sequence()
  const folder = () => join(engine.folder, name)
  const run = (program: string, ...args: string[]) => engine.spawn(program, args, { cwd: folder() }).output()
  const compose = (...args: string[]) => run(dockerCompose(), ...args)
  const heddle = (...args: string[]) => run(process.execPath, HEDDLE, ...args, '-c', 'network.compose.yaml')

  async function up(): Promise<void> {
    await compose('up', '-d')
    for (const service of ['deploy.buyer', 'deploy.seller']) {
      const status = await engine.docker('wait', await compose('ps', '--all', '--quiet', service))
      expect(status, await compose('logs', '--tail=20')).toBe('0')
    }
  }

  async function expectColor(color: string): Promise<void> {
    for (const organization of ['Buyer', 'Seller'])
      await expect.poll(() => heddle('query', 'kv', 'get', 'color', '--organization', organization), POLLING).toBe(color)
  }

  async function commit(color: string): Promise<void> {
    expect(await heddle('submit', 'kv', 'put', 'color', color, '--json')).toContain('"VALID"')
    await expectColor(color)
  }

  beforeAll(async () => {
    mkdirSync(folder())
    copyFileSync(join(REPOSITORY, 'docker/kv.mjs'), join(folder(), 'kv.mjs'))
    writeFileSync(join(folder(), 'network.yaml'), `${network}\nchaincodes: { kv: { module: ./kv.mjs } }\n`)
    await run(process.execPath, HEDDLE, 'deploy', 'compose')
    return () => compose('down')
  })

  step('deploys its chaincode and commits a transaction from the host', async () => {
    await up()
    await commit('blue')
    expect(await heddle('status')).toContain('peer0.seller')
  })

  step('continues its ledger after down and up', async () => {
    await compose('down')
    await up()
    await expectColor('blue')
    await commit('green')
  })

  return { step, folder, compose, commit }
}
