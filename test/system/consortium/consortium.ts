import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import type { ChildOptions } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { freePortRange } from '../support/ports.ts'
import { HEDDLE, Processes } from '../support/processes.ts'
import { readGuide, type Step } from './guide.ts'

const GUIDE = new URL('../../../docs/guides/deploy-a-consortium.md', import.meta.url)
/** The guide gives organization N the ports 7N00 to 7N09. */
const GUIDE_PORT = /\b7([1-5])0(\d)\b/g
const PORTS = 50
/** These report how far a node has caught up, so an operator repeats them too. No command that changes anything is repeated. */
const REPEATABLE = /^heddle (status|query) ?/

export const ORGANIZATIONS = ['buyer', 'seller', 'bank', 'notary', 'carrier'] as const

/** The folders of the guide's organizations, and the processes that its commands have started. */
export class Consortium {
  readonly root: string
  /** The sections of the guide that have not been run. */
  readonly remaining: Map<string, readonly Step[]>
  /** A server is named after the node that its command selects, or else after its organization. */
  readonly processes: Processes

  private constructor(root: string, sections: Map<string, readonly Step[]>) {
    this.root = root
    this.remaining = sections
    this.processes = new Processes(join(root, 'logs'))
  }

  static async create(): Promise<Consortium> {
    const root = await mkdtemp(join(tmpdir(), 'heddle-guide-'))
    for (const name of [...ORGANIZATIONS, 'exchange', 'logs', 'bin', 'impostor']) await mkdir(join(root, name))
    await writeFile(join(root, 'bin', 'heddle'), `#!/bin/sh\nexec '${process.execPath}' '${HEDDLE}' "$@"\n`, { mode: 0o755 })
    await writeFile(join(root, 'package.json'), '{ "type": "module" }')
    await symlink(new URL('../../../node_modules', import.meta.url), join(root, 'node_modules'))
    const first = await freePortRange(PORTS)
    const rewrite = (code: string) =>
      code.replace(GUIDE_PORT, (_, organization, port) => `${first + (organization - 1) * 10 + Number(port)}`)
    return new Consortium(root, await readGuide(GUIDE, rewrite))
  }

  path(...parts: readonly string[]): string {
    return join(this.root, ...parts)
  }

  /** Runs the next section of the guide, and returns the output of its commands. Organizations under one comment work concurrently. */
  async run(heading: string): Promise<string> {
    const [[next, steps] = []] = this.remaining
    if (next !== heading) throw new Error(`the guide continues with '${next}', not '${heading}'`)
    this.remaining.delete(heading)
    const outputs: string[] = []
    for (const step of steps!) {
      if ('path' in step) await writeFile(this.path(step.path), step.content)
      else
        await Promise.all(
          step.organizations.map(async (organization) => {
            for (const action of step.actions) {
              if ('stop' in action)
                await this.processes.stop(this.processes.servers.has(action.stop) ? action.stop : organization)
              else outputs.push(await this.perform(organization, action.command))
            }
          }),
        )
    }
    assert.deepEqual(this.processes.unexpectedExits, [])
    return outputs.join('\n')
  }

  /**
   * Runs a shell command in an organization's folder, and returns its output.
   *
   * @throws Error with that output if it fails
   */
  shell(organization: string, command: string): Promise<string> {
    return this.processes.run(['sh', '-c', command], this.optionsAt(organization))
  }

  /** Runs a `heddle` command with `--json`, and returns the objects that it prints. */
  async json<T>(organization: string, args: string): Promise<T[]> {
    const lines = (await this.shell(organization, `heddle ${args} --json`)).split('\n')
    return lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line) as T)
  }

  /** Runs a shell command that starts nodes in an organization's folder, and waits until they are up. */
  async serve(organization: string, command: string, setup = ''): Promise<void> {
    const name = /--node (\S+)/.exec(command)?.[1] ?? organization
    // With `exec`, signals reach the command instead of a shell.
    await this.processes.serve(name, ['sh', '-ec', `${setup}\nexec ${command}`], this.optionsAt(organization))
  }

  stopAll(): Promise<void> {
    return this.processes.stop(...this.processes.servers.keys())
  }

  async close(keep: boolean): Promise<void> {
    await this.processes[Symbol.asyncDispose]()
    if (keep) process.stdout.write(`the folders and logs are in ${this.root}\n`)
    else await rm(this.root, { recursive: true, force: true })
  }

  private async perform(organization: string, command: string): Promise<string> {
    if (REPEATABLE.test(command)) return eventually(`\`${command}\` succeeds`, () => this.shell(organization, command))
    if (!command.startsWith('heddle node start')) return this.shell(organization, command)
    await this.serve(organization, command)
    return ''
  }

  private optionsAt(organization: string): ChildOptions {
    return { cwd: this.path(organization), env: { PATH: `${this.path('bin')}${delimiter}${process.env.PATH}` } }
  }
}
