import { readFile } from 'node:fs/promises'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { isLoopbackAddress } from '@heddle/api/internal/model/address'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { requestScheduler } from '@heddle/api/transport'
import type { Clock, Logger, Metrics } from '@heddle/api/utilities'
import { foreignSite, HttpListener, hostsOfListener } from '@heddle/api/utilities'
import {
  OPERATIONS_MAX_BODY_CHARS,
  OPERATIONS_MAX_CONNECTIONS,
  OPERATIONS_MAX_HEADER_BYTES,
  OPERATIONS_REQUEST_TIMEOUT_MS,
  OPERATIONS_SCRAPE_BYTES,
} from '../../../network/limits.ts'
import type { LogLevels } from '../../../observability/log-levels.ts'
import type { HealthProblem, ProblemKind } from './problems.ts'

/** The problems that fail `/healthz`, unless they would survive the restart that it asks for. */
const FATAL: ReadonlySet<ProblemKind> = new Set(['halted', 'authority_failed'])

/** The problems of one channel that fail `/readyz?partial` too, because they end by themselves while other nodes serve the channel. */
const PASSING: ReadonlySet<ProblemKind> = new Set(['starting', 'catching_up'])

/** Metrics that can be scraped, such as those of `prometheusMetrics`. */
interface Scrapable {
  text(): Promise<string>
  readonly contentType: string
}

/** A logger whose levels can be changed, such as core's own. */
interface WithLogLevels {
  readonly levels: LogLevels
}

/** A running HTTP server for operators: /metrics, /healthz, /readyz, /logspec, /version. */
export interface OperationsServer {
  readonly port: number
  close(): Promise<void>
}

export interface OperationsDeps {
  readonly metrics: Metrics
  readonly logger: Logger
  readonly clock: Clock
  /** Returns the current problems and updates their metric. */
  check(): readonly HealthProblem[]
  /** Returns the channels of the process's nodes. */
  channels(): readonly string[]
}

/**
 * Serves Fabric's operations API (core/operations): metrics, health, log levels and version.
 *
 * `/healthz` returns 200 unless a certificate authority has failed, or a channel has halted and a restart may help.
 * `/readyz`, which Fabric lacks, fails on every problem. Both take `?exclude=KIND` and `?channel=NAME`. The other
 * problems do not fail `/healthz`, because restarting the node would not solve them, and might remove what is left of a
 * quorum. etcd separates `/livez` and `/readyz` in the same way.
 *
 * The endpoint has no authentication, so log levels can be changed only from the local machine, and never by a web page.
 *
 * @param names the host names under which the endpoint is advertised
 * @throws NetworkError NETWORK_PORT_UNAVAILABLE
 */
export async function serveOperations(
  { port, host }: { readonly port: number; readonly host: string },
  deps: OperationsDeps,
  names: readonly string[] = [],
): Promise<OperationsServer> {
  const sites = { hosts: hostsOfListener(host, names), origins: 'none', hostSetting: 'operations.address' } as const
  const listener = new HttpListener({
    create: (options) => createServer(options),
    onError: (error) => deps.logger.error({ err: error }, 'the operations listener failed'),
    maxConnections: OPERATIONS_MAX_CONNECTIONS,
    maxHeaderBytes: OPERATIONS_MAX_HEADER_BYTES,
    requestTimeoutMs: OPERATIONS_REQUEST_TIMEOUT_MS,
    handle(request, response) {
      turnOf(response)
        .then(() => {
          // Probes and scrapes use any name. Log levels are changed from this machine, so a page there must not pass for the operator.
          const refusal = foreignSite(request, request.url?.startsWith('/logspec') ? { ...sites, hosts: names } : sites)
          return refusal === undefined ? handleRequest(request, deps) : json(403, { error: refusal })
        })
        .catch((error: unknown) => {
          deps.logger.error({ err: error, url: request.url }, 'operations request failed')
          return json(500, { error: 'internal error' })
        })
        .then(({ code, type, body }) => {
          // Closing the connection discards the unread part of the body.
          if (!request.complete) response.setHeader('connection', 'close')
          response.writeHead(code, type === undefined ? {} : { 'content-type': type }).end(body)
        })
        .catch(() => response.destroy())
    },
  })
  // The operations endpoint alone does not keep the process alive.
  listener.server.unref()
  try {
    await listener.listen({ host, port })
  } catch (cause) {
    const message = `cannot listen on ${host}:${port}: ${(cause as Error).message}`
    throw new NetworkError('NETWORK_PORT_UNAVAILABLE', message, { host, port }, { cause })
  }
  return { port: listener.port, close: () => listener.stop() }
}

/** Resolves in a request's turn, unless its client leaves first. Probes wait neither for scrapes nor for the callers of other listeners. */
function turnOf(response: ServerResponse): Promise<void> {
  const [mspId, bytes] = response.req.url?.startsWith('/metrics') ? ['(scrapes)', OPERATIONS_SCRAPE_BYTES] : ['(probes)', 0]
  return new Promise((resolve) => {
    const turn = requestScheduler.run({ mspId, id: response.req.socket.remoteAddress ?? '' }, bytes, resolve)
    response.once('close', () => requestScheduler.cancel(turn))
  })
}

async function handleRequest(
  request: IncomingMessage,
  { metrics, logger, clock, check, channels }: OperationsDeps,
): Promise<HttpResponse> {
  const [path, query] = request.url?.split('?', 2) ?? []
  const method = request.method ?? ''
  const isRead = method === 'GET' || method === 'HEAD'
  switch (path) {
    case '/healthz':
    case '/readyz': {
      if (!isRead) return { code: 405, type: undefined, body: '' }
      const parameters = new URLSearchParams(query)
      const all = check()
      // A misspelled name must not hide every problem.
      const isNarrowed = parameters
        .getAll('channel')
        .some((name) => channels().includes(name) || all.some(({ channel }) => channel === name))
      const problems = all
        .filter(({ kind }) => !parameters.has('exclude', kind))
        .filter(({ kind, survivesRestart }) => path === '/readyz' || (FATAL.has(kind) && survivesRestart !== true))
        .filter(({ channel }) => channel === undefined || !isNarrowed || parameters.has('channel', channel))
      const worksOnOne =
        parameters.has('partial') && !isNarrowed && channels().some((name) => !problems.some(({ channel }) => channel === name))
      const failed = problems
        .filter(({ kind, channel }) => !worksOnOne || channel === undefined || PASSING.has(kind))
        .map(failedCheck)
      const time = new Date(clock.now()).toISOString()
      if (failed.length === 0) return json(200, { status: 'OK', time })
      return json(503, { status: 'Service Unavailable', time, failed_checks: failed })
    }
    case '/metrics':
      if (!isRead) return json(405, { error: `invalid request method: ${method}` })
      if (!isScrapable(metrics)) return json(404, { error: 'this network exports its metrics elsewhere' })
      check()
      return { code: 200, type: metrics.contentType, body: await metrics.text() }
    case '/version':
      if (!isRead) return json(400, { Error: `invalid request method: ${method}` })
      return json(200, { Version: await version() })
    case '/logspec':
      if (!hasLogLevels(logger)) return json(404, { error: 'this network uses a custom logger without adjustable levels' })
      if (isRead) return json(200, { spec: logger.levels.spec })
      if (method === 'PUT') return setLevels(request, logger)
      return json(400, { error: `invalid request method: ${method}` })
    default:
      return json(404, { error: 'not found; the paths are /metrics, /healthz, /readyz, /logspec and /version' })
  }
}

async function setLevels(request: IncomingMessage, logger: Logger & WithLogLevels): Promise<HttpResponse> {
  if (!isLoopbackAddress(request.socket.remoteAddress ?? ''))
    return json(403, { error: "log levels can be changed only from the node's own machine" })
  try {
    let text = ''
    // An oversized request still gets a response before the connection closes.
    const chunks = request.setEncoding('utf8').iterator({ destroyOnReturn: false }) as AsyncIterable<string>
    for await (const chunk of chunks) {
      text += chunk
      if (text.length > OPERATIONS_MAX_BODY_CHARS)
        return json(400, { error: `the request is longer than ${OPERATIONS_MAX_BODY_CHARS} characters` })
    }
    const { spec = '' } = JSON.parse(text) as { spec?: unknown }
    if (typeof spec !== 'string') return json(400, { error: 'spec must be a string' })
    logger.levels.activate(spec)
  } catch (error) {
    return json(400, { error: (error as Error).message })
  }
  logger.warn({ spec: logger.levels.spec }, 'log levels changed')
  return { code: 204, type: undefined, body: '' }
}

async function version(): Promise<string> {
  const { version: found } = JSON.parse(await readFile(new URL('../../../../package.json', import.meta.url), 'utf8')) as {
    version: string
  }
  return found
}

interface HttpResponse {
  readonly code: number
  readonly type: string | undefined
  readonly body: string
}

function json(code: number, value: unknown): HttpResponse {
  return { code, type: 'application/json', body: `${JSON.stringify(value)}\n` }
}

/** Returns a problem in the format of Fabric's health checks. */
function failedCheck({ node, channel, reason }: HealthProblem): { readonly component: string; readonly reason: string } {
  return { component: channel === undefined ? node : `${node}/${channel}`, reason }
}

function isScrapable(metrics: Metrics): metrics is Metrics & Scrapable {
  return typeof (metrics as Partial<Scrapable>).text === 'function'
}

function hasLogLevels(logger: Logger): logger is Logger & WithLogLevels {
  return (logger as Partial<WithLogLevels>).levels !== undefined
}
