import type { IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import type { TLSSocket } from 'node:tls'
import { readAtMost } from '@heddle/api/utilities'
import { createToken } from '@heddle/ca'
import { presentedCertificate, signerOfKey } from '@heddle/identity-x509'
import { CommandError } from '../errors.ts'
import { CA_MAX_RESPONSE_BYTES, CA_TIMEOUT_MS } from '../limits.ts'

/** The connection details of a Fabric CA-compatible service. */
export interface CaService {
  readonly url: string
  /** PEM. */
  readonly tlsRoot: string | undefined
  /** The caller's certificate and key (PEM). */
  readonly identity: { readonly certificate: string; readonly key: string } | undefined
}

/** How a request is authenticated. */
export type Authentication = { readonly basic: readonly [name: string, secret: string] } | 'token' | 'none'

/** @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_UNREACHABLE, COMMAND_REFUSED */
export async function callService(
  service: CaService,
  method: 'GET' | 'POST',
  path: string,
  authentication: Authentication,
  body?: object,
): Promise<Record<string, unknown>> {
  let url: URL
  try {
    url = new URL(`/api/v1/${path}`, service.url)
    if (url.protocol !== 'https:') throw new Error('expected an https URL')
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--url ${service.url}: ${(cause as Error).message}`, {}, { cause })
  }
  const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body))
  const authorization = authorizationOf(service, method, url, bytes, authentication)
  let response: IncomingMessage
  let text: string
  try {
    response = await new Promise<IncomingMessage>((resolve, reject) => {
      const { tlsRoot, identity } = service
      const call = httpsRequest(url, {
        method,
        agent: false,
        signal: AbortSignal.timeout(CA_TIMEOUT_MS),
        ...(tlsRoot === undefined ? {} : { ca: tlsRoot }),
        ...(identity !== undefined &&
          presentedCertificate(identity.certificate).suitsTls && { cert: identity.certificate, key: identity.key }),
        headers: {
          ...(authorization === undefined ? {} : { authorization }),
          'content-type': 'application/json',
          'content-length': bytes.length,
        },
      })
      call.on('response', resolve)
      call.on('error', (error) => {
        const isUntrusted = Boolean((call.socket as TLSSocket | null)?.authorizationError)
        reject(isUntrusted ? untrusted(service, error) : error)
      })
      call.end(bytes)
    })
    text = String(await readAtMost(response, CA_MAX_RESPONSE_BYTES, () => new Error('the response is too large')))
  } catch (cause) {
    if (cause instanceof CommandError) throw cause
    throw new CommandError('COMMAND_UNREACHABLE', `${service.url}: ${(cause as Error).message}`, {}, { cause })
  }
  let parsed: ResponseBody
  try {
    parsed = JSON.parse(text) as ResponseBody
  } catch (cause) {
    const message = `${service.url} responded with ${response.statusCode} and a body that is not JSON; check that it is a CA`
    throw new CommandError('COMMAND_REFUSED', message, {}, { cause })
  }
  if (parsed.success === true) return parsed.result ?? {}
  const [first] = parsed.errors ?? []
  throw new CommandError('COMMAND_REFUSED', first?.message ?? `${service.url} responded with ${response.statusCode}`, {
    status: response.statusCode,
    code: first?.code,
  })
}

/** An untrusted certificate is an argument error. The service did respond, so starting a node or retrying would not help. */
function untrusted({ url, tlsRoot }: CaService, cause: Error): CommandError {
  const [why] = cause.message.split('; ')
  const what =
    tlsRoot === undefined
      ? 'Pass its root certificate (PEM) with --tls-root FILE'
      : 'Check that --tls-root is its root certificate'
  return new CommandError('COMMAND_BAD_ARGUMENT', `the certificate of ${url} is not trusted: ${why}. ${what}`, {}, { cause })
}

interface ResponseBody {
  readonly success?: boolean
  readonly result?: Record<string, unknown>
  readonly errors?: readonly { readonly code?: number; readonly message?: string }[]
}

function authorizationOf(
  service: CaService,
  method: string,
  url: URL,
  body: Buffer,
  authentication: Authentication,
): string | undefined {
  if (authentication === 'none') return undefined
  if (authentication !== 'token') return `Basic ${Buffer.from(authentication.basic.join(':')).toString('base64')}`
  const { identity } = service
  if (identity === undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', '--identity is required: the MSP folder of a registrar')
  const sign = signerOfKey(identity.key)
  return createToken(identity.certificate, { method, uri: `${url.pathname}${url.search}`, body }, sign)
}
