import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { decodeText } from '@heddle/api/internal/files/text'
import type { NetworkConfig, NetworkDefinition } from '@heddle/core/internal/config/definition'
import { resolveConfig, throwIfAny } from './resolve-config.ts'
import { NETWORK_SCHEMA } from './schema.ts'
import { expandVariables } from './variables.ts'

/** The maximum size of a configuration file, far above any real one. */
const MAX_FILE_BYTES = 4 * 1024 * 1024

/** The character to which invalid bytes decode. */
const REPLACEMENT_CHARACTER = '\ufffd'

/**
 * Loads network.yaml or network.json. Paths and plugin names are relative to its folder, and `${NAME}` in a value stands for an environment
 * variable. Problems include line and column.
 *
 * @throws ConfigError
 */
export async function loadConfigFile(path: string): Promise<NetworkConfig> {
  const { definition, locate } = await readConfigFile(path)
  return resolveConfig(definition, { base: pathToFileURL(resolve(path)).href, from: 'file', locate })
}

/** Parses a config file and expands its variables, without validating it. `locate` returns the file position of a config path. */
export async function readConfigFile(
  path: string,
): Promise<{ definition: NetworkDefinition; locate: (path: readonly (string | number)[]) => string }> {
  let bytes: Buffer
  try {
    bytes = await readFile(path)
  } catch (error) {
    throw new ConfigError(
      'CONFIG_FILE_UNREADABLE',
      `cannot read ${path}: ${(error as NodeJS.ErrnoException).code === 'ENOENT' ? 'the file does not exist' : (error as Error).message}`,
      { path },
      { cause: error },
    )
  }
  if (bytes.length > MAX_FILE_BYTES)
    throw new ConfigError('CONFIG_FILE_UNREADABLE', `${path} is larger than ${MAX_FILE_BYTES} bytes`, { path })
  const text = decodeText(bytes, { fatal: false })
  const { LineCounter, parseDocument, isMap, isPair, isSeq, visit } = await import('yaml')
  const lines = new LineCounter()
  // JSON is valid YAML. YAML 1.2 keeps `yes` a string and `0777` a decimal number. Merge keys (`<<`) are from YAML 1.1,
  // but are enabled because users rely on them to share settings between organizations.
  const document = parseDocument(text, { lineCounter: lines, version: '1.2', merge: true, strict: true, prettyErrors: false })
  const at = (offset: number) => {
    const { line, col } = lines.linePos(offset)
    return `${path}:${line}:${col}`
  }
  const [error] = document.errors
  if (error !== undefined)
    throw new ConfigError('CONFIG_SYNTAX', `${at(error.pos[0])}: ${error.message}`, { path }, { cause: error })
  // Invalid bytes are harmless in comments, but would change a key or a value.
  visit(document, {
    Scalar(_, { source, range }) {
      if (!source?.includes(REPLACEMENT_CHARACTER)) return undefined
      try {
        decodeText(bytes)
        return visit.BREAK
      } catch (cause) {
        throw new ConfigError('CONFIG_SYNTAX', `${at(range?.[0] ?? 0)}: ${(cause as Error).message}`, { path }, { cause })
      }
    },
  })
  let definition: NetworkDefinition
  try {
    // The limit stops alias bombs. Unresolved aliases also throw here.
    definition = document.toJS({ maxAliasCount: 100 }) as NetworkDefinition
  } catch (error) {
    throw new ConfigError('CONFIG_SYNTAX', `${path}: ${(error as Error).message}`, { path }, { cause: error })
  }
  const locate = (parts: readonly (string | number)[]): string => {
    let node: unknown = document.contents
    let offset = 0
    for (const part of parts) {
      if (isMap(node)) {
        const pair = node.items.find(
          (item) => isPair(item) && String((item.key as { value?: unknown } | null)?.value) === String(part),
        )
        if (pair === undefined) break
        offset = (pair.key as { range?: [number, number, number] } | null)?.range?.[0] ?? offset
        node = pair.value
      } else if (isSeq(node)) {
        node = node.items[Number(part)]
        offset = (node as { range?: [number, number, number] } | undefined)?.range?.[0] ?? offset
      } else break
    }
    return at(offset)
  }
  if (definition === null || typeof definition !== 'object' || Array.isArray(definition))
    throw new ConfigError('CONFIG_SYNTAX', `${path}: expected a map of options`, { path })
  const { value, problems } = expandVariables(definition, NETWORK_SCHEMA)
  throwIfAny('CONFIG_INVALID', problems, { from: 'file', locate })
  return { definition: value, locate }
}
