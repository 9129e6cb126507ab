import { createRequire } from 'node:module'
import process from 'node:process'
import type * as Program from '../src/program.ts'

// Node loads the build itself, so that the command and the plugins that it finds share one copy of each package.
const { run } = createRequire(import.meta.url)('../dist/program.js') as typeof Program

const home = process.cwd()
let inFlight = 0

export interface Ran {
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

/**
 * Runs a `heddle` command in this process. A new process would spend more than a second on loading modules, which is most of a
 * command's time. Start one for a command that serves, or to test signals, pipes or the exit of the process.
 *
 * @param cwd must be the same for commands that run at the same time
 */
export async function runCommand(args: readonly string[], cwd = home): Promise<Ran> {
  const stdout: Uint8Array[] = []
  const stderr: string[] = []
  const print = (text: string | Uint8Array): void => void stdout.push(Buffer.from(text))
  process.chdir(cwd)
  inFlight++
  try {
    const status = await run(args, {
      print,
      json: (value) => print(`${JSON.stringify(value)}\n`),
      log: (line) => void stderr.push(`heddle: ${line}\n`),
    })
    return { status: status || Number(process.exitCode ?? 0), stdout: Buffer.concat(stdout).toString(), stderr: stderr.join('') }
  } finally {
    process.exitCode = undefined
    if (--inFlight === 0) process.chdir(home)
  }
}

/**
 * Like {@link runCommand}, but returns only the standard output.
 *
 * @throws Error with all output if the command fails
 */
export async function commandOutput(args: readonly string[], cwd?: string): Promise<string> {
  const { status, stdout, stderr } = await runCommand(args, cwd)
  if (status !== 0) throw new Error(`heddle ${args.join(' ')} exited with ${status}\n${stderr}${stdout}`)
  return stdout.trimEnd()
}
