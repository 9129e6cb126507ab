import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { Duplex } from 'node:stream'
import { clearTimeout, setTimeout } from 'node:timers'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { decodeText } from '@heddle/api/utilities'
import { threadOptions } from '../runtimes/worker/thread-options.ts'
import { TO_UNCONFINE } from '../shim/unconfine.ts'
import type { FileEntry, FileReply, FileRequest, ModuleFile, Resolution, ResolveRequest } from './file-requests.ts'
import { encodeFrame, FrameDecoder } from './frames.ts'
import { OUTSIDE, type ReadPolicy, realPathOf } from './read-policy.ts'

const MAX_REQUEST_BYTES = 64 * 1024
/** The peer reads a file whole, on its own thread. */
const MAX_FILE_BYTES = 64 * 1024 * 1024
/** The resolver's thread takes memory, and is rarely needed after a chaincode has loaded. */
const RESOLVER_LINGER_MS = 1000
/** The name of a package with an optional subpath, which cannot climb out of the package. */
const BARE_SPECIFIER = /^(?!.*(\.\.|%2e|\\))[@#\w][^:]*$/i

/** Finds and reads modules and files for one confined process, which cannot open any itself. */
export class FileServer {
  private readonly policy: ReadPolicy
  private readonly modules = new Set<string>()
  /** By folder, the `type` of its package. */
  private readonly types = new Map<string, unknown>()
  private resolver: Worker | undefined
  private lingerTimer: NodeJS.Timeout | undefined

  constructor(policy: ReadPolicy) {
    this.policy = policy
  }

  /** Answers requests until the socket closes. It closes the socket at a malformed one, and never rejects. */
  async serve(socket: Duplex): Promise<void> {
    const decoder = new FrameDecoder(MAX_REQUEST_BYTES)
    try {
      for await (const chunk of socket) {
        const requests: unknown[] = []
        decoder.push(chunk, (request) => requests.push(request))
        for (const request of requests) {
          const reply = await this.answer(request as FileRequest).then((value) => ({ value }), toReply)
          // Waiting keeps a process that does not read its replies from filling the peer's memory.
          await new Promise((resolve) => socket.write(encodeFrame(reply), resolve))
        }
      }
    } catch {
      // The process has ended, or fails at its next request.
    }
    this.stopResolver()
  }

  private async answer(request: FileRequest): Promise<unknown> {
    if (!request.every((part) => typeof part === 'string')) throw new TypeError('a request must consist of strings')
    if (request[0] === 'import' || request[0] === 'require') return this.resolve(request)
    if (request[0] === 'module') return this.module(request[1])
    const { path, entry } = this.admit(request[1])
    switch (request[0]) {
      case 'read':
        return this.read(path, entry)
      case 'list':
        return readdirSync(path).flatMap((name) => this.entryOf(join(path, name)) ?? [])
      case 'realpath':
        return path
      default:
        return entry
    }
  }

  /** @throws Error ERR_ACCESS_DENIED, as Node's permission model does; ENOENT only where the process may look */
  private admit(given: string): { path: string; entry: FileEntry } {
    const path = existingRealPath(given)
    if (path === undefined) {
      if (!this.policy.isInPackage(realPathOf(given))) throw denied(given, OUTSIDE)
      throw Object.assign(new Error(`ENOENT: no such file or directory, '${given}'`), { code: 'ENOENT' })
    }
    const stats = statSync(path)
    const isFolder = stats.isDirectory()
    const refusal = isFolder || stats.isFile() ? this.policy.refusalOfPath(path, isFolder) : 'it is not a regular file'
    if (refusal !== undefined) throw denied(given, refusal)
    return { path, entry: { name: basename(given), isFolder, size: stats.size } }
  }

  private entryOf(path: string): FileEntry | undefined {
    try {
      return this.admit(path).entry
    } catch {
      return undefined
    }
  }

  private module(given: string): ModuleFile {
    const { path, entry } = this.admit(given)
    this.modules.add(path)
    return { source: this.read(path, entry), type: this.typeOf(dirname(path)) }
  }

  private read(path: string, { size }: FileEntry): Uint8Array {
    if (size > MAX_FILE_BYTES) throw denied(path, `it exceeds ${MAX_FILE_BYTES / 2 ** 20} MiB`)
    const content = readFileSync(path)
    const refusal = this.policy.refusalOfContent(path, content)
    if (refusal !== undefined) throw denied(path, refusal)
    // A small buffer is a view of a pool, which may hold anything of the peer's, and which would be sent whole.
    return new Uint8Array(content)
  }

  private typeOf(folder: string): unknown {
    if (!this.types.has(folder)) {
      const manifest = join(folder, 'package.json')
      const isLast = dirname(folder) === folder || basename(folder) === 'node_modules'
      if (existsSync(manifest)) this.types.set(folder, typeIn(manifest))
      else this.types.set(folder, isLast ? undefined : this.typeOf(dirname(folder)))
    }
    return this.types.get(folder)
  }

  /** A large library has a thousand modules, and each request costs the process a wait for the peer, so a new module comes along. */
  private async resolve(request: ResolveRequest): Promise<Resolution> {
    const url = siblingOf(request) ?? (await this.search(request))
    try {
      const path = fileURLToPath(url)
      return { url, file: this.modules.has(path) ? undefined : this.module(path) }
    } catch {
      // The process gets the error if it loads the module.
      return { url, file: undefined }
    }
  }

  private async search(request: ResolveRequest): Promise<string> {
    const [, specifier, parent] = request
    const reply = await this.askResolver(request)
    if (reply.error !== undefined) throw reply.error
    const url = reply.value as string
    if (url.startsWith('file:') && parent.startsWith('file:') && BARE_SPECIFIER.test(specifier)) {
      // The process can claim any parent, and a foreign one would open the packages of another project.
      const importer = realPathOf(fileURLToPath(parent))
      if (this.modules.has(importer) || this.policy.isInPackage(importer))
        this.policy.addImport(realPathOf(fileURLToPath(url)), importer)
    }
    return url
  }

  private askResolver(request: ResolveRequest): Promise<FileReply> {
    clearTimeout(this.lingerTimer)
    const resolver = this.resolver ?? this.startResolver()
    return new Promise((resolve) => {
      const settle = (reply: FileReply): void => {
        resolver.off('message', settle).off('error', fail).unref()
        this.lingerTimer = setTimeout(() => this.stopResolver(), RESOLVER_LINGER_MS).unref()
        resolve(reply)
      }
      const fail = (error: Error): void => settle(toReply(error))
      resolver.on('message', settle).on('error', fail).postMessage(request)
    })
  }

  private startResolver(): Worker {
    const file = import.meta.url.endsWith('.ts') ? './resolver-thread.ts' : './resolver-thread.js'
    const resolver = new Worker(new URL(file, import.meta.url), threadOptions('chaincode resolver'))
    resolver.on('error', () => this.stopResolver())
    this.resolver = resolver
    return resolver
  }

  private stopResolver(): void {
    clearTimeout(this.lingerTimer)
    void this.resolver?.terminate()
    this.resolver = undefined
  }
}

/** Resolves most imports without the resolver's thread: those that name a file by a plain relative path. */
function siblingOf([kind, specifier, parent]: ResolveRequest): string | undefined {
  if (!/^\.\.?\/[\w./-]*\w$/.test(specifier) || !parent.startsWith('file:')) return undefined
  const path = fileURLToPath(new URL(specifier, parent))
  const file = (kind === 'require' ? [path, `${path}.js`] : [path]).find((each) =>
    statSync(each, { throwIfNoEntry: false })?.isFile(),
  )
  return file && pathToFileURL(realpathSync.native(file)).href
}

/** Only the operating system's own answer is sure to have no link left in it. */
function existingRealPath(path: string): string | undefined {
  try {
    return realpathSync.native(path)
  } catch {
    return undefined
  }
}

function typeIn(manifest: string): unknown {
  try {
    return JSON.parse(decodeText(readFileSync(manifest)))?.type
  } catch {
    throw new Error(`${manifest} is not JSON`)
  }
}

function denied(path: string, reason: string): Error {
  return Object.assign(new Error(`confined chaincode may not read ${path}: ${reason}. ${TO_UNCONFINE}`), {
    code: 'ERR_ACCESS_DENIED',
  })
}

function toReply(error: unknown): FileReply {
  const { code, message } = error as NodeJS.ErrnoException
  return { error: { code, message } }
}
