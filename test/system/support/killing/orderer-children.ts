import { Child } from '../../../../packages/testkit/src/child.ts'

const PROGRAM = new URL('./orderer-process.ts', import.meta.url)

/** The orderer processes of the network under test. */
export class OrdererChildren {
  private readonly file: string
  private readonly ignoreSync: boolean
  private readonly running = new Map<string, { readonly child: Child; readonly ready: Promise<boolean>; isKilled: boolean }>()
  /** Descriptions of the processes that failed without being killed. */
  readonly faults: string[] = []

  constructor(file: string, ignoreSync: boolean) {
    this.file = file
    this.ignoreSync = ignoreSync
  }

  /** Resolves with true when the orderer serves, or with false if it exits first. */
  start(name: string): Promise<boolean> {
    const child = Child.node(name, PROGRAM, [this.file, name], { env: { HEDDLE_TEST_IGNORE_SYNC: this.ignoreSync ? '1' : '' } })
    const ready = child.waitForLine(undefined, Infinity).then(
      () => true,
      () => false,
    )
    const entry = { child, ready, isKilled: false }
    void child.exited.then((status) => {
      if (!entry.isKilled && status !== 0) this.faults.push(child.describeExit())
    })
    this.running.set(name, entry)
    return ready
  }

  /** The names of the running orderers. */
  get up(): readonly string[] {
    return [...this.running].filter(([, { child }]) => child.isRunning).map(([name]) => name)
  }

  /** Returns whether the orderer has started serving. */
  async isServing(name: string): Promise<boolean> {
    return (await Promise.race([this.running.get(name)?.ready, Promise.resolve(false)])) === true
  }

  /** Kills the orderers and waits for their exit. */
  async kill(names: readonly string[]): Promise<void> {
    await Promise.all(
      names.map((name) => {
        const entry = this.running.get(name)!
        entry.isKilled = true
        return entry.child.kill()
      }),
    )
  }

  /** Stops all orderers gracefully. */
  async stop(): Promise<void> {
    await Promise.all([...this.running.values()].map(({ child }) => child.stop('close-stdin')))
  }
}
