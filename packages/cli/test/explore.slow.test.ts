import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { expect, it, onTestFinished } from 'vitest'
import { run } from '../src/program.ts'

const FABRIC_LEDGER = fileURLToPath(new URL('../../core/test/vectors/fabric-bft-ledger', import.meta.url))
const PROGRAM = fileURLToPath(new URL('../dist/main.js', import.meta.url))

/** Starts a command for the rest of the test, and returns its first line of JSON. */
async function start(...args: string[]) {
  const child = spawn(process.execPath, [PROGRAM, ...args, '--json'], { stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGINT')
    expect(await exited).toEqual([0, null])
  })
  return JSON.parse((await Promise.race([once(createInterface({ input: child.stdout }), 'line'), exited]))[0])
}

async function explain(...args: string[]): Promise<string> {
  const printed: unknown[] = []
  const add = (line: unknown) => void printed.push(line)
  await run(['tx', 'explain', ...args], { print: add, json: add, log: add })
  process.exitCode = undefined
  return printed.join('')
}

// biome-ignore lint/suspicious/noExplicitAny: the tests check the shape.
const json = async (url: string, init?: RequestInit): Promise<any> => (await fetch(url, init)).json()

it('explores a Fabric ledger, and explains its failures in the terminal', async () => {
  const { url, blocks } = await start('explore', FABRIC_LEDGER, '--port', '0')
  expect(blocks).toBe(63)
  expect(await (await fetch(url)).text()).toContain('<title>Heddle explorer')
  const explainAt = async ({ blockNumber, txNumber }: Record<string, number>) => {
    const view = await json(`${url}/api/channels/ch1/blocks/${blockNumber}/transactions/${txNumber}`)
    return { view, text: await explain(view.transactionId, '--ledger', FABRIC_LEDGER) }
  }
  expect((await explainAt({ blockNumber: 5, txNumber: 1 })).text).toMatch(/Org1MSP.peer: endorsed\n +Org2MSP.peer: MISSING/)
  const { view, text } = await explainAt((await json(`${url}/api/channels/ch1/conflicts`)).keys[0].latest)
  expect(text).toMatch(new RegExp(`version read .*\nversion now .*\nwinner +${view.failure.conflict.winner.transactionId}\n`))
  expect(await explain('absent', '--ledger', FABRIC_LEDGER)).toContain('has no transaction absent')
})

it('serves the REST gateway and the explorer from network.yaml, and asks the running peer for an explanation', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-explore-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const [port] = await freePorts(1)
  const config = join(folder, 'network.yaml')
  await writeFile(join(folder, 'notes.mjs'), `export default (stub) => stub.putState('\\x1b[2J', 'text')`)
  await writeFile(
    config,
    `organizations: [Org1, Org2]
chaincodes: { notes: { module: ./notes.mjs } }
storage: { folder: ./data }
services: { peer0.org1: '127.0.0.1:${port}' }
peerServices:
  explorer: explorer
  rest: { use: rest, peers: [peer0.org1], options: { anonymous: client } }
`,
  )
  const { urls } = await start('up', '--config', config)
  const [ofOrg1, rest, ofOrg2] = (urls as { url: string }[]).map(({ url }) => url)
  expect([(await json(`${ofOrg1}/api/session`)).node, (await json(`${ofOrg2}/api/session`)).node]).toEqual([
    'peer0.org1',
    'peer0.org2',
  ])
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"endorsingOrganizations":["Org2MSP"]}',
  }
  const { transactionId } = await json(`${rest}/channels/main/chaincodes/notes/submit/write`, request)
  const text = await explain(transactionId, '--config', config)
  expect(text).toContain('Org1MSP.peer: MISSING')
  expect(text).toContain('put notes \\x1b[2J')
})
