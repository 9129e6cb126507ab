import { once } from 'node:events'
import { get } from 'node:http'
import { noMetrics, silentLogger, systemClock } from '@heddle/api/utilities'
import { expect, it, onTestFinished } from 'vitest'
import { serveOperations } from './operations-server.ts'
import type { HealthProblem } from './problems.ts'

it.each([
  ['/readyz', ['no_orderer a'], 503],
  ['/readyz?channel=a', ['no_orderer a'], 503],
  ['/readyz?channel=b', ['no_orderer a'], 200],
  ['/readyz?channel=typo', ['no_orderer a'], 503],
  ['/readyz?channel=b', ['stopped'], 503],
  ['/readyz?partial', ['no_orderer a'], 200],
  ['/readyz?partial', ['no_orderer a', 'halted b'], 503],
  ['/readyz?partial', ['catching_up a'], 503],
  ['/readyz?partial', ['backend_unavailable'], 503],
  ['/readyz?partial&channel=a', ['no_orderer a'], 503],
  ['/healthz', ['halted a'], 503],
  ['/healthz?exclude=halted', ['halted a'], 200],
])('%s of a node on the channels a and b, with %j, is %i', async (path, problems, status) => {
  const check = () =>
    problems
      .map((each) => each.split(' '))
      .map(([kind, channel]) => ({ kind, channel, node: 'peer', reason: '' }) as HealthProblem)
  const deps = { clock: systemClock, logger: silentLogger, metrics: noMetrics, check, channels: () => ['a', 'b'] }
  const server = await serveOperations({ host: '127.0.0.1', port: 0 }, deps)
  onTestFinished(() => server.close())
  expect((await fetch(`http://127.0.0.1:${server.port}${path}`)).status).toBe(status)
})

it.each([
  ['127.0.0.1', '/metrics', { host: 'other.test' }, 403],
  ['127.0.0.1', '/healthz', { host: 'advertised.example.com:9443' }, 200],
  ['127.0.0.1', '/healthz', { origin: 'http://other.test' }, 403],
  ['0.0.0.0', '/healthz', { host: '10.42.0.7:9443' }, 200],
  ['0.0.0.0', '/readyz', { host: 'peer0.buyer.svc.cluster.local:9443' }, 200],
  ['0.0.0.0', '/readyz', { host: 'other.test', origin: 'http://other.test' }, 403],
  ['0.0.0.0', '/logspec', { host: 'other.test' }, 403],
])('on %s, %s with the headers %j is %i', async (host, path, headers, status) => {
  const deps = { clock: systemClock, logger: silentLogger, metrics: noMetrics, check: () => [], channels: () => [] }
  const server = await serveOperations({ host, port: 0 }, deps, ['advertised.example.com'])
  onTestFinished(() => server.close())
  const [response] = await once(get({ host: '127.0.0.1', port: server.port, path, headers, agent: false }), 'response')
  expect(response.resume().statusCode).toBe(status)
})
