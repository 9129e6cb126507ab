import type { FromWorker, ToWorker, WorkerSetup } from './protocol.ts'

/** The thread or process in which a chaincode runs, as the peer sees it. */
export interface Isolate {
  /** Whether `progress` was current when the isolate ended. A process that is killed cannot report it. */
  readonly hasReportedProgress: boolean
  post(messages: readonly ToWorker[]): void
  /** Answers the message `blocked`. */
  unblock(): void
  /** Returns the megabytes that count against the memory limit. It rejects after the end. */
  usedMegabytes(): Promise<number>
  /** Sets whether the isolate keeps the peer's process alive. */
  keepAlive(isKept: boolean): void
  /** Resolves when the isolate has ended. */
  terminate(): Promise<unknown>
}

/** What an isolate tells its owner. */
export interface IsolateEvents {
  /** The chaincode can forge any message. */
  message(message: FromWorker): void
  line(line: string): void
  /** @param cause why it ended, if the exit code does not say */
  exit(code: number | undefined, cause: unknown): void
}

/** Starts the isolates of a runtime. */
export interface IsolateKind {
  /** The name of the runtime, and of an isolate in messages. */
  readonly name: 'worker' | 'process'
  /** @param memoryLimit in megabytes */
  start(setup: WorkerSetup, memoryLimit: number, events: IsolateEvents): Isolate
}
