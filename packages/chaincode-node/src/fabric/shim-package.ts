import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'

/** The versions of fabric-shim that have a chaincode server, through which the peer connects to them, and are tested. */
const SUPPORTED = /^2\.[2-5]\./

/** A copy of fabric-shim. */
export interface ShimPackage {
  /** Resolves specifiers as the package's own files do. */
  readonly require: NodeJS.Require
}

/**
 * Finds the fabric-shim of a chaincode, without loading it.
 *
 * @param base the file URL from which packages are resolved; by default the working directory
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED if its version is not supported
 */
export function findShim(name: string, base: string | undefined): ShimPackage | undefined {
  // Use a file in the directory, which need not exist. Given the directory itself, Jest would search its parent.
  const from = base?.startsWith('file:') === true ? base : pathToFileURL(join(process.cwd(), 'contracts.js'))
  let manifest: string
  try {
    manifest = createRequire(from).resolve('fabric-shim/package.json')
  } catch {
    return undefined
  }
  const require = createRequire(manifest)
  const { version } = require(manifest) as { version: string }
  if (SUPPORTED.test(version)) return { require }
  const message = `chaincode ${name} uses fabric-shim ${version}, and only versions 2.2 to 2.5 are supported: depend on one of those, or start the chaincode yourself and configure it with 'server'`
  throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name, version })
}

/** fabric-shim logs every refused transaction at its default level, and reads the variable when it creates a logger. */
export function setDefaultLogLevel(): void {
  process.env.CORE_CHAINCODE_LOGGING_LEVEL ??= 'critical'
}

/** The names of the loggers of fabric-shim itself. */
const LOGGERS = [
  ...['handler', 'stub', 'chaincode', 'iterators', 'server'].map((file) => `lib/${file}.js`),
  ...['bootstrap', 'chaincodefromcontract', 'datamarshall'].map((file) => `contracts-spi/${file}.js`),
  'fabric-shim/cli',
]

type WinstonLogger = Record<'debug' | 'info', (...args: unknown[]) => unknown> & { isLevelEnabled(level: string): boolean }

/**
 * Silences fabric-shim's own progress messages unless the level is `debug`. It logs every transaction at `info`, and
 * winston formats even the messages that it drops. The chaincode's loggers are not affected.
 */
export function silenceShim({ require }: ShimPackage): void {
  const { getLogger } = require('./lib/logger.js') as { getLogger(name: string): WinstonLogger }
  for (const logger of LOGGERS.map((name) => getLogger(name))) {
    const original = Object.getPrototypeOf(logger) as WinstonLogger
    for (const level of ['debug', 'info'] as const)
      logger[level] = (...args) => (logger.isLevelEnabled('debug') ? original[level].apply(logger, args) : logger)
  }
}
