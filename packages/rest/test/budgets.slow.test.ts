import { connect } from 'node:net'
import { noMetrics, silentLogger } from '@heddle/api/utilities'
import { Transaction } from '@heddle/client'
import { createNetwork, monitorOverload } from '@heddle/sdk'
import { afterAll, expect, it, vi } from 'vitest'
import { call, definition, hooks, tokenOf } from './network.fixture.ts'

const BLOB = '/channels/main/chaincodes/counter/evaluate/blob'

// Networks share this monitor. It has the real memory limit, so the limits that tests pretend to have shrink only the budgets.
const monitor = monitorOverload(silentLogger, noMetrics)
afterAll(() => monitor[Symbol.dispose]())

it("refuses a caller whose unread responses fill its share, serves another organization, and frees a closed connection's", async () => {
  await using network = await createNetwork(definition())
  const url = new URL(`${network.peer('peer0.org1').status().services[0]!.details.url}`)
  const body = JSON.stringify({ args: [`${8 << 20}`] })
  const head = `POST ${BLOB} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer ${tokenOf('client')}\r\ncontent-type: application/json`
  const sockets = Array.from({ length: 20 }, () => connect(Number(url.port), url.hostname).pause())
  for (const socket of sockets) socket.write(`${head}\r\ncontent-length: ${body.length}\r\n\r\n${body}`)
  const fetchBlob = (as: string) => call(`${url.origin}${BLOB}`, { as, body: JSON.parse(body) })
  const codeFor = async (as: string) => (await fetchBlob(as)).body.code

  await expect.poll(() => codeFor('client'), { timeout: 30_000 }).toBe('REST_OVERLOADED')
  expect((await fetchBlob('Org2/client')).status).toBe(200)
  for (const socket of sockets) socket.destroy()
  await expect.poll(() => codeFor('client'), { timeout: 30_000 }).toBeUndefined()

  const many = await call(`${url.origin}${BLOB}`, { body: { args: Array(10_001).fill('') } })
  expect(many.body).toMatchObject({ code: 'REST_BAD_REQUEST', detail: expect.stringContaining('10000') })
})

it('counts the body of a request until its handler ends, even if the client has left', async () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '512MiB')
  await using network = await createNetwork(definition()).finally(() => vi.unstubAllEnvs())
  const url = `${network.peer('peer0.org1').status().services[0]!.details.url}/channels/main/chaincodes/counter/evaluate/add`
  const body = { args: ['key', '1', 'x'.repeat(1_000_000)] }
  const held = Promise.withResolvers<void>()
  // The budget of 16 MiB holds 16 of these.
  for (let i = 0; i < 16; i++) {
    const leave = new AbortController()
    hooks.afterRead = () => {
      leave.abort()
      return held.promise
    }
    await expect(call(url, { body, signal: leave.signal })).rejects.toThrow('aborted')
  }
  delete hooks.afterRead
  expect((await call(url, { body })).body.code).toBe('REST_OVERLOADED')
  held.resolve()
  await expect.poll(async () => (await call(url, { body })).status, { timeout: 30_000 }).toBe(200)
})

it('counts the transactions of small requests until they have committed, and submits none that it refuses', async () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '512MiB')
  await using network = await createNetwork(definition()).finally(() => vi.unstubAllEnvs())
  const url = `${network.peer('peer0.org1').status().services[0]!.details.url}${BLOB.replace('evaluate', 'submit')}`
  const submit = async () => (await call(url, { body: { args: [`${6 << 20}`] } })).body.code
  const held = Promise.withResolvers<void>()
  const { submit: send } = Transaction.prototype
  using sent = vi.spyOn(Transaction.prototype, 'submit').mockImplementation(function (this: Transaction) {
    return held.promise.then(() => send.call(this))
  })
  // The budget of 16 MiB holds two of these.
  const calls = [submit(), submit(), submit()]
  expect(await Promise.race(calls)).toBe('REST_OVERLOADED')
  expect(sent).toHaveBeenCalledTimes(2)
  held.resolve()
  expect((await Promise.all(calls)).sort()).toEqual(['REST_OVERLOADED', undefined, undefined])
  expect(await submit()).toBeUndefined()
})
