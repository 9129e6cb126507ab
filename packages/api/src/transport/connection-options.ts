import { readFileSync } from 'node:fs'
import type { ConnectionOptions } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { decodePem, decodeText } from '../files/text.ts'
import { type ErrorData, messageOf } from '../model/errors.ts'

/** A password or token: the text itself, or the file or environment variable that contains it. */
export type Secret = string | { readonly file: string } | { readonly env: string }

/** TLS to a server. Certificates and keys are PEM text, or paths of PEM files relative to the config file. */
export interface TlsOptions {
  readonly ca?: string
  readonly certificate?: string
  readonly key?: string
  readonly passphrase?: string
  readonly serverName?: string
}

/** The JSON Schema of a {@link Secret}. */
export const secretSchema = {
  oneOf: [
    { type: 'string' },
    { type: 'object', additionalProperties: false, required: ['file'], properties: { file: { type: 'string' } } },
    { type: 'object', additionalProperties: false, required: ['env'], properties: { env: { type: 'string' } } },
  ],
} as const

/** The JSON Schema of {@link TlsOptions} or a boolean. */
export const tlsSchema = {
  oneOf: [
    { type: 'boolean' },
    {
      type: 'object',
      additionalProperties: false,
      properties: {
        ca: { type: 'string', description: 'CA certificates for verifying the server. Default: the system trust store.' },
        certificate: { type: 'string', description: 'Client certificate, for a server that requires one.' },
        key: { type: 'string', description: 'Private key of the client certificate.' },
        passphrase: { type: 'string', description: 'Passphrase of that key.' },
        serverName: {
          type: 'string',
          description: "Name expected in the server's certificate. Default: the host of the address.",
        },
      },
    },
  ],
  description:
    'TLS: true, or PEM files relative to the config file (or PEM text). Certificate verification cannot be disabled. Beyond loopback, plain text needs false.',
} as const

/** Resolves the options with which a plugin connects to a server, which may refer to files and environment variables. */
export class ConnectionOptionReader {
  private readonly base: string | undefined
  private readonly invalid: (message: string, data?: ErrorData) => Error

  /**
   * @param base `PluginContext.base`
   * @param invalid creates the error for an option that is wrong or cannot be read. `data.missing` names the file or variable in that case.
   */
  constructor(base: string | undefined, invalid: (message: string, data?: ErrorData) => Error) {
    this.base = base
    this.invalid = invalid
  }

  /**
   * Returns a function that reads a secret. Call it for each connection, so that the secret can be rotated without a
   * restart. It is also read once now, so that a mistake fails at startup.
   */
  secret(given: Secret, option: string): () => string {
    const get = (): string => {
      if (typeof given === 'string') return given
      if ('file' in given) return this.read(given.file, option, decodeText).replace(/\r?\n$/, '')
      const value = process.env[given.env]
      if (value === undefined)
        throw this.invalid(`${option}: the environment variable ${given.env} is not set`, { missing: given.env })
      return value
    }
    get()
    return get
  }

  /** Returns the options for `tls.connect`, or undefined if TLS is off. */
  tls(tls: TlsOptions | boolean | undefined): ConnectionOptions | undefined {
    if (tls === undefined || tls === false) return undefined
    if (tls === true) return {}
    if ((tls.certificate === undefined) !== (tls.key === undefined))
      throw this.invalid('tls.certificate and tls.key must be set together')
    const pem = (given: string, option: string): string =>
      given.includes('-----BEGIN') ? given : this.read(given, option, decodePem)
    return {
      ...(tls.ca === undefined ? {} : { ca: pem(tls.ca, 'tls.ca') }),
      ...(tls.certificate === undefined ? {} : { cert: pem(tls.certificate, 'tls.certificate') }),
      ...(tls.key === undefined ? {} : { key: pem(tls.key, 'tls.key') }),
      ...(tls.passphrase === undefined ? {} : { passphrase: tls.passphrase }),
      ...(tls.serverName === undefined ? {} : { servername: tls.serverName }),
    }
  }

  private read(path: string, option: string, decode: (bytes: Uint8Array) => string): string {
    const file = this.base === undefined ? path : fileURLToPath(new URL(path, this.base))
    try {
      return decode(readFileSync(file))
    } catch (error) {
      throw this.invalid(`${option}: ${file} cannot be read: ${messageOf(error)}`, { missing: file })
    }
  }
}
