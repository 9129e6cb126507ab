import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { stripVTControlCharacters } from 'node:util'
import { atExit } from '../support/at-exit.ts'
import { applyDiff, findOutput, type Step } from './steps.ts'

/** It only catches a line that never comes. */
const OUTPUT_TIMEOUT_MS = 240_000
const POLL_INTERVAL_MS = 50

/** A bash script in a process group of its own, so that a signal reaches all of it, as Ctrl+C does. */
class Terminal {
  /** The exit status, once the script and its children have closed their output. */
  readonly status: Promise<number | null>
  /** The folder and the exported variables at the end of the script. */
  finalEnvironment = ''
  /** What was printed after the last line that a page has shown. */
  unread = ''
  private readonly pid: number
  private hasEnded = false

  constructor(script: string, env: NodeJS.ProcessEnv) {
    const args = ['-ec', `exec 2>&1\ntrap 'env -0 >&3' EXIT\n{\n${script}\n} 3>&-`]
    const child = spawn('bash', args, { cwd: env.PWD, env, detached: true, stdio: ['ignore', 'pipe', 'ignore', 'pipe'] })
    this.pid = child.pid!
    child.stdout!.setEncoding('utf8').on('data', (text: string) => {
      this.unread += stripVTControlCharacters(text)
    })
    child.stdio[3]!.on('data', (data: Buffer) => {
      this.finalEnvironment += data
    })
    this.status = once(child, 'close').then(([code]) => {
      this.hasEnded = true
      return code
    })
    atExit(() => this.signal('SIGKILL'))
  }

  async waitFor(shown: string): Promise<void> {
    const deadline = performance.now() + OUTPUT_TIMEOUT_MS
    let found = findOutput(this.unread, shown)
    while ('missing' in found) {
      if (this.hasEnded || performance.now() > deadline)
        throw new Error(`the page shows the line\n${found.missing}\nbut the output is\n${this.unread}`)
      await sleep(POLL_INTERVAL_MS)
      found = findOutput(this.unread, shown)
    }
    this.unread = found.rest
  }

  async stop(): Promise<void> {
    this.signal('SIGINT')
    await this.status
  }

  private signal(signal: NodeJS.Signals): void {
    try {
      if (!this.hasEnded) process.kill(-this.pid, signal)
    } catch {
      // The last process of the group has just exited.
    }
  }
}

/** Does what a tutorial tells its reader to do, and throws if a result is not the one that the page shows. */
export class Reader {
  private readonly terminals = new Map<string, Terminal>()
  private env: NodeJS.ProcessEnv

  constructor(folder: string, env: NodeJS.ProcessEnv) {
    this.env = { ...env, PWD: folder }
  }

  async follow(step: Step): Promise<void> {
    switch (step.kind) {
      case 'write':
        return this.write(step.path, step.code)
      case 'edit':
        return this.write(step.path, applyDiff(this.read(step.path), step.code))
      case 'excerpt':
        if (!this.read(step.path).includes(step.code)) throw new Error(`${step.path} does not contain\n${step.code}`)
        return
      case 'run':
        return this.run(step)
      case 'start':
        await this.terminals.get(step.terminal)?.stop()
        this.terminals.set(step.terminal, new Terminal(step.code, this.env))
        return
      case 'watch':
        return this.terminals.get(step.terminal)!.waitFor(step.code)
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.terminals.values()].map((terminal) => terminal.stop()))
  }

  private async run({ code, output, fails }: Extract<Step, { kind: 'run' }>): Promise<void> {
    const terminal = new Terminal(code, this.env)
    const status = await terminal.status
    if ((status !== 0) !== fails) throw new Error(`${code}exited with status ${status}:\n${terminal.unread}`)
    const variables = terminal.finalEnvironment.matchAll(/([^=\0]+)=([^\0]*)/g)
    this.env = Object.fromEntries([...variables].map(([, name, value]) => [name, value]))
    await terminal.waitFor(output)
  }

  private read(path: string): string {
    return readFileSync(join(this.env.PWD!, path), 'utf8')
  }

  private write(path: string, text: string): void {
    const file = join(this.env.PWD!, path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
  }
}
