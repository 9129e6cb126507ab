import { posix } from 'node:path'
import { promisify } from 'node:util'
import { gunzip } from 'node:zlib'
import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { checkShape, pathText, type Schema } from '@heddle/api/internal/config/check-shape'
import { decodeText } from '@heddle/api/internal/files/text'
import { messageOf } from '@heddle/api/internal/model/errors'
import { asGoStruct } from '../../config/go-json.ts'
import { LifecycleRefusal } from '../system-chaincode/refusal.ts'
import { readTar, type TarEntry } from './tar.ts'

/** The largest package that a peer accepts, equal to Fabric's largest message. */
const MAX_PACKAGE_BYTES: number = 100 * 1024 * 1024
/** The largest unpacked size of a package or its code, which guards against decompression bombs. */
const MAX_UNPACKED_BYTES = 256 * 1024 * 1024
/** A new, smaller archive may grow by this factor, or to MIN_UNPACKED_BYTES. Source code grows by a factor of five to ten. */
const MAX_EXPANSION = 24
const MIN_UNPACKED_BYTES = 24 * 1024 * 1024
/** The size of a JSON file that describes a package. Parsing blocks the event loop, and the result can be twenty times as large. */
export const MAX_DESCRIPTION_BYTES: number = 1024 * 1024
/** The longest label. Fabric has no limit, but the label is part of every package ID. */
const MAX_LABEL_CHARS = 256
const LABEL = /^[a-zA-Z0-9][a-zA-Z0-9_.+-]*$/
const SYMBOLIC_LINK = '2'
/** The work of reading an entry and checking its path. */
const ENTRY_STEPS = 10
const EXTENSION_BYTES_PER_STEP = 16

const METADATA: Schema = {
  type: 'object',
  properties: { label: { type: 'string' }, type: { type: 'string' }, path: { type: 'string' } },
}

const unzip = promisify(gunzip)

/** A chaincode package in Fabric's format: a gzipped tar archive of metadata.json and code.tar.gz. */
export interface ChaincodePackage {
  readonly label: string
  /** The lowercase type, such as `node`, `golang`, `java` or `ccaas`. */
  readonly type: string
  /** The path in metadata.json, or an empty string. For Go, it is the import path of the main package. */
  readonly path: string
  /** The code, as a gzipped tar archive. */
  readonly code: Uint8Array
}

/**
 * Parses a package as Fabric's core/chaincode/persistence/chaincode_package.go does.
 *
 * @param isNew whether it is being installed. An installed package stays usable however much it expands, and whatever else its metadata has.
 * @throws LifecycleRefusal
 */
export async function parseChaincodePackage(bytes: Uint8Array, isNew = false): Promise<ChaincodePackage> {
  if (bytes.length > MAX_PACKAGE_BYTES) throw invalidPackage(`${bytes.length} bytes exceed the limit of ${MAX_PACKAGE_BYTES}`)
  let metadata: Uint8Array | undefined
  let code: Uint8Array | undefined
  for await (const { name, type, content } of entriesOf(await unpacked(bytes, isNew))) {
    if (type !== '0') throw invalidPackage(`tar entry ${name.slice(0, 100)} is not a regular file, type ${type.charCodeAt(0)}`)
    if (name === 'metadata.json') metadata = content
    if (name === 'code.tar.gz') code = content
  }
  if (code === undefined) throw invalidPackage('did not find a code package inside the package')
  if (metadata === undefined) throw invalidPackage('did not find any package metadata (missing metadata.json)')
  return { ...parsed(metadata, isNew), code: code.slice() }
}

/**
 * Returns the regular files of a package's code, by path. Links are never followed or created.
 *
 * @throws LifecycleRefusal if a path or a link leads outside the archive
 */
export async function codeFiles({ code }: ChaincodePackage, isNew = false): Promise<ReadonlyMap<string, Uint8Array>> {
  const files = new Map<string, Uint8Array>()
  for await (const { name, type, link, content } of entriesOf(await unpacked(code, isNew))) {
    // Old releases of Fabric begin each name with a slash.
    const path = name.replace(/^(\.\/)+|^\/(?=src\/|META-INF\/)/, '')
    const target = posix.normalize(type === SYMBOLIC_LINK && !link.startsWith('/') ? `${posix.dirname(path)}/${link}` : link)
    if (escapes(path) || escapes(target))
      throw new LifecycleRefusal(
        `the package has an entry '${name.slice(0, 200)}' that leads outside its folder; package it again`,
      )
    if (type === '0') files.set(posix.normalize(path), content)
  }
  return files
}

function escapes(path: string): boolean {
  return /^\/|[\\\0]/.test(path) || path.split('/').includes('..')
}

function parsed(metadata: Uint8Array, isNew: boolean): Omit<ChaincodePackage, 'code'> {
  if (metadata.length > MAX_DESCRIPTION_BYTES) throw invalidPackage(`metadata.json exceeds ${MAX_DESCRIPTION_BYTES} bytes`)
  let value: { label?: unknown; type?: unknown; path?: unknown } | null
  try {
    value = asGoStruct(METADATA, JSON.parse(decodeText(metadata, { fatal: isNew }))) as typeof value
  } catch (cause) {
    throw invalidPackage(`could not unmarshal metadata.json as json: ${messageOf(cause)}`)
  }
  const [problem] = isNew ? checkShape(METADATA, value ?? {}) : []
  if (problem !== undefined)
    throw invalidPackage(`could not unmarshal metadata.json as json: ${pathText(problem.path) || 'it'} ${problem.message}`)
  const { label, type, path } = value ?? {}
  if (typeof label !== 'string' || label.length > MAX_LABEL_CHARS || !LABEL.test(label)) {
    throw invalidPackage(
      `invalid label '${typeof label === 'string' ? label.slice(0, MAX_LABEL_CHARS) : ''}' in metadata.json. Label must be non-empty, can only consist of alphanumerics, symbols from '.+-_', and can only begin with alphanumerics`,
    )
  }
  return {
    label,
    type: typeof type === 'string' ? type.toLowerCase().slice(0, 100) : '',
    path: typeof path === 'string' ? path : '',
  }
}

async function* entriesOf(archive: Uint8Array): AsyncGenerator<TarEntry> {
  const slices = new WorkSlices()
  try {
    for (const entry of readTar(archive)) {
      await slices.spend(ENTRY_STEPS + entry.extensionBytes / EXTENSION_BYTES_PER_STEP)
      yield entry
    }
  } catch (cause) {
    if (cause instanceof LifecycleRefusal) throw cause
    throw invalidPackage(`error inspecting next tar header: ${(cause as Error).message}`)
  }
}

async function unpacked(bytes: Uint8Array, isNew: boolean): Promise<Uint8Array> {
  const allowed = isNew ? Math.max(MIN_UNPACKED_BYTES, MAX_EXPANSION * bytes.length) : MAX_UNPACKED_BYTES
  const maxOutputLength = Math.min(MAX_UNPACKED_BYTES, allowed)
  try {
    return await unzip(bytes, { maxOutputLength })
  } catch (cause) {
    throw invalidPackage(`error reading as gzip stream: ${(cause as Error).message}`)
  }
}

function invalidPackage(why: string): LifecycleRefusal {
  return new LifecycleRefusal(`could not parse as a chaincode install package: ${why}`)
}
