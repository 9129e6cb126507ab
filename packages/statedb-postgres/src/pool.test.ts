import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { inspect } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { Pool } from './pool.ts'

/** Encodes a message of PostgreSQL's protocol. */
function message(type: string, content: string): Buffer {
  const bytes = Buffer.from(`${type}....${content}`)
  bytes.writeInt32BE(bytes.length - 1, 1)
  return bytes
}

/** Returns the error from a server that accepts any user and fails the first statement. */
async function errorFor(state: string, text: string): Promise<unknown> {
  const ready = message('Z', 'I')
  const replies = [
    [message('R', '\0\0\0\0'), ready],
    [message('E', `SERROR\0C${state}\0M${text}\0DFailing row contains (hunter2)\0WJSON data: hunter2\0\0`), ready],
  ]
  const server = createServer((socket) =>
    socket.on('data', () => socket.write(Buffer.concat(replies.shift() ?? []))).on('error', () => {}),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = new URL(`postgres://127.0.0.1:${(server.address() as AddressInfo).port}/ledger`)
  const pool = new Pool({
    url,
    username: 'heddle',
    password: () => '',
    tls: undefined,
    prefix: 'heddle',
    connections: 1,
    timeoutMs: 30_000,
  })
  onTestFinished(async () => {
    await pool.close()
    server.close()
  })
  return pool.use((session) => session.query('SELECT 1')).catch((error: unknown) => error)
}

it.each([
  ['a data exception', '22P02'],
  ['a constraint', '23514'],
  ['a trigger', 'P0001'],
  ['an internal error', 'XX000'],
])('an error, which the peer logs, does not quote a value from %s', async (_name, state) => {
  const error = await errorFor(state, 'invalid input: "hunter2"')
  expect(error).toMatchObject({ code: 'STATE_DB_FAILED', message: expect.stringContaining(`SQLSTATE ${state}`) })
  expect(inspect(error, { depth: 5 })).not.toContain('hunter2')
})

it.each([
  ['25P04', 'STATE_DB_UNAVAILABLE'],
  ['42P01', 'STATE_DB_DIVERGED'],
  ['XX001', 'STATE_DB_CORRUPT'],
])('SQLSTATE %s is %s', async (state, code) => {
  expect(await errorFor(state, 'failed')).toMatchObject({ code })
})

it('any other error keeps its message, but not its details', async () => {
  const error = await errorFor('53100', 'the disk is full')
  expect(error).toMatchObject({ code: 'STATE_DB_UNAVAILABLE', message: expect.stringContaining('the disk is full') })
  expect(inspect(error, { depth: 5 })).not.toContain('hunter2')
})
