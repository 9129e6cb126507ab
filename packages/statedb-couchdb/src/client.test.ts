import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { CouchClient } from './client.ts'

it.each([
  ['a reason', 500, '{"error":"badmatch","reason":"{doc,hunter2}"}'],
  ['an Erlang term', 500, '{"error":"{badarg,<<\\"hunter2\\">>}"}'],
  ['a refusal', 400, '{"error":"bad_request","reason":"hunter2"}'],
  ['damaged JSON', 200, '{"text":hunter2}'],
  ['a broken stream of rows', 200, '{"rows":[],"error":"{exit,hunter2}"}'],
])('an error, which the peer logs, does not quote a value from %s', async (_name, status, body) => {
  const server = createServer((_request, response) => response.writeHead(status).end(body)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const client = new CouchClient({
    url,
    username: '',
    password: () => '',
    tls: undefined,
    prefix: 'heddle',
    connections: 1,
    timeoutMs: 30_000,
  })
  onTestFinished(() => {
    client.close()
    server.close()
  })
  const error = await client.request('GET', 'db').catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: expect.stringMatching(/^STATE_DB_/) })
  expect(inspect(error, { depth: 5 })).not.toContain('hunter2')
})
