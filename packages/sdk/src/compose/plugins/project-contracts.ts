// A Node.js project with several contracts declares them once, in its package.json:
//   "heddle": { "contracts": { "cash": "src/cash.ts", "trades": "src/trades.ts" } }
// Whatever runs or packages the project selects a module by the name of the chaincode.

import { readFileSync } from 'node:fs'
import { join, posix, win32 } from 'node:path'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { decodeText } from '@heddle/api/internal/files/text'

/** Fabric's rule for the name of a chaincode. */
const CHAINCODE_NAME = /^[a-zA-Z0-9]+([-_][a-zA-Z0-9]+)*$/

/**
 * Returns the modules of a project's contracts by chaincode name, or undefined if it declares none. The paths are relative to the project,
 * with slashes.
 *
 * @throws ConfigError CONFIG_INVALID for a malformed declaration
 */
export function declaredContracts(folder: string): ReadonlyMap<string, string> | undefined {
  let settings: unknown
  try {
    settings = JSON.parse(decodeText(readFileSync(join(folder, 'package.json')))).heddle
  } catch {
    // Whatever goes on to look for `main` reports that.
    return undefined
  }
  if (settings === undefined) return undefined
  const { contracts, ...others } = { ...(settings as { contracts?: unknown }) }
  const entries = typeof contracts === 'object' && !Array.isArray(contracts) ? Object.entries(contracts ?? {}) : []
  if (entries.length === 0 || Object.keys(others).length > 0)
    throw invalid(folder, '"heddle" must have the form { "contracts": { "NAME": "src/MODULE.js" } }')
  return new Map(
    entries.map(([name, module]) => {
      if (!CHAINCODE_NAME.test(name))
        throw invalid(
          folder,
          `${JSON.stringify(name)} is no chaincode name; use letters and digits, with single - or _ between them`,
        )
      const path = typeof module === 'string' ? posix.normalize(module.replaceAll('\\', '/')) : ''
      if (win32.isAbsolute(path) || path.startsWith('../') || !/\.[cm]?[jt]s$/.test(path))
        throw invalid(
          folder,
          `contract ${name} must name a .js or .ts file within the project, and not ${JSON.stringify(module)}`,
        )
      return [name, path]
    }),
  )
}

/**
 * Returns the module of one contract, or undefined if the project declares no contracts and so runs its `main`.
 *
 * @throws ConfigError CONFIG_INVALID for a malformed declaration, or one that lacks the name
 */
export function declaredModule(folder: string, name: string): string | undefined {
  const contracts = declaredContracts(folder)
  if (contracts === undefined || contracts.has(name)) return contracts?.get(name)
  throw invalid(
    folder,
    `"heddle.contracts" has no contract ${JSON.stringify(name)}; add it, or use one of ${[...contracts.keys()].join(', ')}`,
  )
}

function invalid(folder: string, message: string): ConfigError {
  const path = join(folder, 'package.json')
  return new ConfigError('CONFIG_INVALID', `${path}: ${message}`, { problems: [{ path, message }] })
}
