import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const program = join(root, 'packages/cli/dist/main.js')

/** The ready event of `heddle dev --json`. */
export interface Ready {
  readonly identities: string
  readonly endpoints: readonly {
    readonly node: string
    readonly address: string
    readonly adminAddress?: string
    readonly tlsAuthority: string
  }[]
}

/** A temporary folder for a project and its network. Commands started in it are stopped with it. */
export class DevFolder implements AsyncDisposable {
  readonly path: string
  private readonly children: ChildProcess[] = []

  private constructor(path: string) {
    this.path = path
  }

  static async make(): Promise<DevFolder> {
    return new DevFolder(await mkdtemp(join(tmpdir(), 'heddle-dev-')))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.children) {
      if (child.exitCode !== null || child.signalCode !== null) continue
      const ended = new Promise((resolve) => child.on('exit', resolve))
      child.kill('SIGKILL')
      await ended
    }
    await rm(this.path, { recursive: true })
  }

  /** Creates a project with its dependencies installed. */
  async project(files: Readonly<Record<string, string>>, name = 'words'): Promise<string> {
    const path = join(this.path, name)
    for (const [name, content] of Object.entries(files)) {
      await mkdir(dirname(join(path, name)), { recursive: true })
      await writeFile(join(path, name), content)
    }
    const modules = join(path, 'node_modules')
    await mkdir(modules)
    const packageOf = (name: string, from: string): string =>
      dirname(createRequire(join(root, from, 'package.json')).resolve(`${name}/package.json`))
    // The project's own compiler, in a version that has an API.
    await symlink(packageOf('typescript', 'packages/cli'), join(modules, 'typescript'))
    for (const name of ['fabric-contract-api', 'fabric-shim'])
      await symlink(packageOf(name, 'packages/chaincode-node'), join(modules, name))
    return path
  }

  /** Starts `heddle dev` and returns its output lines as they arrive. */
  dev(...args: string[]): RunningDev {
    return this.start(['dev', '--any-ports', '--folder', join(this.path, 'network'), ...args])
  }

  /**
   * Runs a `heddle` command to its end and returns its output.
   *
   * @throws Error with its standard error if it fails
   */
  async heddle(...args: string[]): Promise<string> {
    return (await promisify(execFile)(process.execPath, [program, ...args], { cwd: this.path })).stdout.trim()
  }

  /** Starts a `heddle` command that runs until it is stopped. */
  start(args: readonly string[], env: NodeJS.ProcessEnv = {}): RunningDev {
    const started = spawn(process.execPath, [program, ...args, '--json'], {
      ...{ cwd: this.path, env: { ...process.env, ...env } },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    this.children.push(started)
    let output = ''
    started.stderr.on('data', (chunk) => (output += chunk))
    const ended = new Promise<number | null>((resolve) => started.on('close', resolve))
    const lines = createInterface({ input: started.stdout })[Symbol.asyncIterator]()
    return {
      async next(event) {
        for (;;) {
          const { value, done } = await lines.next()
          if (done === true) throw new Error(`the command ended before '${event}': ${output}`)
          const line = JSON.parse(value) as Record<string, unknown>
          if (line.event === event || (event === 'error' && line.error !== undefined)) return line
          if (line.error !== undefined) throw new Error(value)
        }
      },
      async rest() {
        for (let line = await lines.next(); line.done !== true; line = await lines.next()) JSON.parse(line.value)
      },
      stderr: () => output,
      ended,
      stop: (signal = 'SIGINT') => void started.kill(signal),
    }
  }
}

export interface RunningDev {
  next(event: string): Promise<Record<string, unknown>>
  /** Reads standard output to its end. */
  rest(): Promise<void>
  /** Returns the standard error output so far. */
  stderr(): string
  readonly ended: Promise<number | null>
  stop(signal?: NodeJS.Signals): void
}
