import { readFileSync } from 'node:fs'
import Module from 'node:module'
import { join } from 'node:path'
import process from 'node:process'
import type { Duplex } from 'node:stream'
import { messageOf, writeLogLine } from '@heddle/api/utilities'
import { FileServer } from './file-server.ts'
import { type NodePaths, ReadPolicy, realPathOf } from './read-policy.ts'

/** The Node.js program that a confined process runs. */
export interface ConfinedProgram {
  /** The URL of a module that the process imports first. */
  readonly launcher: URL
  /** The path of the chaincode's main module. */
  readonly module: string
  /** Modules of other packages that the process runs without importing them by name. */
  readonly tools?: readonly string[]
  /** The chaincode's project. Default: the package of `module`. */
  readonly project?: string
  /**
   * Whether the process may also open the files of `project` itself. Set it only for a folder of the peer's own, without links to
   * folders: the permission model cancels `link/..` without resolving the link, so one link would open every file.
   */
  readonly ownsProject?: boolean
}

/** How to start a confined process. */
export interface Confinement {
  /** The arguments for Node, whose standard input must be empty. The path and the arguments of a main program may follow them. */
  readonly args: readonly string[]
  /** Variables that the process needs in its environment. */
  readonly env: Readonly<Record<string, string>>
  /** Call this with the peer's end of a duplex socket that the process has as file descriptor 4. */
  serve(socket: Duplex): void
}

/**
 * Confines a process with Node's permission model. It can open no file, start no process or thread, and load no addon. It gets its
 * modules and their files from the peer, which decides by their real paths.
 */
export function confine({ launcher, module, tools = [], project, ownsProject }: ConfinedProgram, node: NodePaths): Confinement {
  const serve = async (socket: Duplex): Promise<void> => {
    const policy = await ReadPolicy.of(node)
    policy.addPackage(realPathOf(module), project && realPathOf(project))
    for (const tool of tools) policy.addPackage(realPathOf(tool))
    await new FileServer(policy).serve(socket)
  }
  return {
    args: [
      '--permission',
      ...(ownsProject && project !== undefined ? [`--allow-fs-read=${join(realPathOf(project), '*')}`] : []),
      // From version 25 on, Node would also refuse the socket to the peer.
      ...(process.allowedNodeEnvironmentFlags.has('--allow-net') ? ['--allow-net'] : []),
      // SQLite opens files without asking the permission model.
      '--no-experimental-sqlite',
      '--disable-warning=ExperimentalWarning',
      // The main program is the empty standard input.
      ...['--input-type=module', '--import=data:text/javascript,await import(process.env.HEDDLE_BOOT)', '-', launcher.href],
    ],
    env: { HEDDLE_BOOT: bootUrl() },
    serve: (socket) =>
      void serve(socket.on('error', () => {})).catch((error: unknown) => {
        // Without a policy the process gets no file, and so fails to load.
        writeLogLine(`cannot tell which files ${module} may read: ${messageOf(error)}`)
        socket.destroy()
      }),
  }
}

/** Returns the code of the first module as a URL. The process can open no file, and under Yarn's Plug'n'Play this one is in an archive. */
function bootUrl(): string {
  const isSource = import.meta.url.endsWith('.ts')
  const text = readFileSync(new URL(isSource ? './boot.ts' : './boot.js', import.meta.url), 'utf8')
  const code = (isSource ? Module.stripTypeScriptTypes(text) : text).replace(/^\/\/# sourceMappingURL=.*/m, '')
  // Stack traces then show its frames as those of Node, and not as the chaincode's.
  return `data:text/javascript;base64,${Buffer.from(`${code}\n//# sourceURL=node:heddle/boot`).toString('base64')}`
}
