// How a benchmark controls its load generators, which are processes of their own.

import type { ClientRequest } from './client-load.ts'
import type { LoadCommand, LoadRequest, LoadResult } from './load-process.ts'
import { MeasuredProcess } from './measured-process.ts'

const RUN_TIMEOUT_MS = 600_000

/** Starts a thin client of Fabric's gRPC services. */
export async function startLoad(request: LoadRequest): Promise<MeasuredProcess> {
  const load = MeasuredProcess.script('load', './load-process.ts')
  await instruct(load, request)
  return load
}

/** Starts an application that calls `connect()`. It gets none of the benchmark's V8 options, because an application has none either. */
export function startClient(name: string): MeasuredProcess {
  return MeasuredProcess.script(name, './client-load.ts', [])
}

export function instruct(load: MeasuredProcess, request: LoadRequest | ClientRequest): Promise<true> {
  return load.ask(request, (answer) => ('ready' in answer ? true : undefined))
}

export function runLoad(load: MeasuredProcess, order: LoadCommand): Promise<LoadResult> {
  return load.ask({ order }, (answer) => ('result' in answer ? (answer.result as LoadResult) : undefined), RUN_TIMEOUT_MS)
}
