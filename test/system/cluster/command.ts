import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { Child, type ChildOptions } from '../../../packages/testkit/src/child.ts'

export type Spawn = (program: string, args: readonly string[], options?: ChildOptions) => Child

/** Runs a program. It resolves with the standard output, untrimmed, and rejects with the end of standard error unless the status is 0. */
export type Command = (args: readonly string[], input?: string) => Promise<string>

export const spawnLocally: Spawn = (program, args, options) => new Child(basename(program), program, args, options)

/** Returns the command for a program and its first arguments. */
export function command(spawn: Spawn, program: string, ...firstArgs: string[]): Command {
  return async (args, input = '') => {
    // Child drops a last line without a newline, which is what `kubectl -o jsonpath` prints, so the streams are files.
    const folder = mkdtempSync(join(tmpdir(), 'heddle-command-'))
    try {
      writeFileSync(join(folder, 'in'), input)
      const child = spawn('sh', ['-c', 'exec "$@" <"$0/in" >"$0/out"', folder, program, ...firstArgs, ...args])
      const status = await child.exited
      if (status !== 0) throw new Error(`${basename(program)} ${args.join(' ')} exited with ${status}:\n${child.stderr}`)
      return readFileSync(join(folder, 'out'), 'utf8')
    } finally {
      rmSync(folder, { recursive: true })
    }
  }
}

/** Returns the `env` option that keeps a child from inheriting the variables whose names match. */
export function unset(names: RegExp): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.keys(process.env).flatMap((name) => (names.test(name) ? [[name, undefined]] : [])))
}
