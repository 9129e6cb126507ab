import process from 'node:process'
import type { TestApi } from '../../../packages/testkit/src/test-api.ts'

/** The default timeout of a check. */
const CHECK_TIMEOUT_MS = 180_000
const MAX_FAILURE_LINES = 25

/** The result of a check that ran elsewhere. It passes if there are no complaints. */
export interface CheckResult {
  readonly name: string
  readonly complaints: readonly string[]
}

/** The report of a `test:*` script: one `ok` or `FAIL` line per check, and a final line that `.ci/run` adds up. */
export class Checks {
  passed = 0
  failed = 0
  private readonly only: RegExp | undefined

  /** @param only Runs only the checks whose names match. Default: all. */
  constructor(only?: RegExp) {
    this.only = only
  }

  wants(name: string): boolean {
    return this.only === undefined || this.only.test(name)
  }

  /** Runs a check that throws on failure. The check may return a remark for its line. */
  async check(
    name: string,
    body: () => Promise<string | undefined> | Promise<void>,
    timeoutMs = CHECK_TIMEOUT_MS,
  ): Promise<void> {
    if (!this.wants(name)) return
    const startedAt = performance.now()
    let timer: NodeJS.Timeout | undefined
    try {
      const late = new Promise<never>((_resolve, reject) => {
        timer = setTimeout(() => reject(new Error(`timed out after ${timeoutMs / 1000} s`)), timeoutMs)
      })
      const remark = await Promise.race([body(), late])
      const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
      this.record({ name: `${name}${remark === undefined ? '' : `: ${remark}`} (${seconds} s)`, complaints: [] })
    } catch (error) {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
      this.record({ name, complaints: text.split('\n') })
    } finally {
      clearTimeout(timer)
    }
  }

  record({ name, complaints }: CheckResult): void {
    const holds = complaints.length === 0
    if (holds) this.passed++
    else this.failed++
    process.stdout.write(`${holds ? 'ok  ' : 'FAIL'} ${name}\n`)
    for (const line of complaints.slice(0, MAX_FAILURE_LINES)) process.stdout.write(`       ${line}\n`)
  }

  /** Lets a conformance suite register its tests, and returns a function that runs them as checks. */
  suite(register: (api: TestApi) => void): () => Promise<void> {
    const tests: [string, () => Promise<void> | void][] = []
    let suite = ''
    register({
      describe: (name, body) => {
        suite = name
        body()
      },
      it: (name, body) => void tests.push([`${suite}: ${name}`, body]),
    })
    return async () => {
      for (const [name, body] of tests) await this.check(name, async () => void (await body()))
    }
  }

  /** Prints the totals and sets the exit status. Running no checks is a failure too. */
  end(): void {
    process.stdout.write(`${this.passed} passed, ${this.failed} failed\n`)
    process.exitCode = this.failed === 0 && this.passed > 0 ? 0 : 1
  }
}
