import type { ProjectType } from '@heddle/api/chaincode-runtime'
import type { Confinement, NodePaths } from '@heddle/chaincode-node'
import type { ProcessOptions } from './options.ts'

/** A chaincode project and the folder that holds the results of its build. */
export interface Project {
  /** The chaincode name, or the label of an installed package. */
  readonly name: string
  /** The absolute path of the source. */
  readonly folder: string
  /** For an installed package, the `path` in its metadata.json. */
  readonly path?: string
  /** The absolute path of a folder that is empty before the build and belongs to this build alone. */
  readonly output: string
  /**
   * Whether `folder` is the peer's private copy of an installed package. Otherwise it belongs to the user, who may
   * edit it while this build is running.
   */
  readonly isInstalled: boolean
  readonly options: ProcessOptions
}

/** What a builder may do. */
export interface BuildContext extends Project {
  /**
   * Runs a build tool as the configured user, without a shell, and resolves to its standard output. The tool does not
   * outlive the peer.
   *
   * @param options `cwd` defaults to the project's folder; `env` is added to the build environment; `onLine` sees all output; `signal` ends the tool
   * @throws Error with the end of the tool's output if it fails, or with the remedy if it is not installed
   */
  run(
    command: string,
    args: readonly string[],
    options?: Pick<Partial<Launch>, 'cwd' | 'env'> & { onLine?(line: string): void; readonly signal?: AbortSignal },
  ): Promise<string>
  /**
   * Call this before a step that runs the project's own code without confinement.
   *
   * @param step completes the sentence "... runs unconfined", such as `the build script`
   * @throws Error unless the operator has opted in
   */
  requireUnconfined(step: string): void
}

/** How to start a chaincode process. */
export interface Launch {
  readonly command: string
  readonly args: readonly string[]
  readonly cwd: string
  /** Added to the clean environment, which has Fabric's `CORE_*` variables. */
  readonly env?: Readonly<Record<string, string>>
  /**
   * How the process speaks Fabric's chaincode protocol. In both cases it registers as `CORE_CHAINCODE_ID_NAME`.
   *
   * - `grpc`: it dials the address in the argument `--peer.address=HOST:PORT`, which the peer appends.
   * - `pipe`: file descriptor 3 is a duplex socket. Each ChaincodeMessage is framed as in gRPC: a zero byte, the length
   *   as a 32-bit big-endian integer, and the message.
   */
  readonly transport: 'grpc' | 'pipe'
  /** Serves the files of a confined Node.js process, whose transport is `pipe`. */
  readonly confinement?: Confinement
}

/** Turns the projects of one language into processes. The message of any error that it throws is shown to the user. */
export interface Builder {
  readonly type: ProjectType
  /** Restores dependencies and compiles. Peers in one process share the build of a configured project. */
  build(context: BuildContext): Promise<void>
  /** Describes the process of a finished build. It is called for every start, also after the peer has restarted. */
  launch(project: Project, node: NodePaths): Launch | Promise<Launch>
}
