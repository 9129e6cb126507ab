import type { FuzzRun } from '@heddle/testkit/simulator'
import { runTool, type ToolOptions } from '../plugin/run-tool.ts'
import { integer, jsonObject } from '../plugin/tools.ts'
import { readTextInput } from '../read-input.ts'

export interface FuzzOptions extends ToolOptions {
  readonly seconds: string
  readonly seed: string
  readonly consenters?: string
  readonly replay?: string
}

/** `heddle plugin fuzz` */
export async function fuzzPlugin(specifier: string, given: FuzzOptions): Promise<void> {
  const search = {
    seconds: integer('--seconds', given.seconds, 1),
    seed: integer('--seed', given.seed, 0),
    consenters: given.consenters === undefined ? undefined : integer('--consenters', given.consenters, 4),
    replayFile: given.replay,
    replay:
      given.replay === undefined
        ? undefined
        : (jsonObject(given.replay, readTextInput(given.replay)) as unknown as FuzzRun['replay']),
  }
  await runTool(specifier, given, (testkit, run, commandOf) =>
    testkit.runFuzzer({ ...run, ...search, command: commandOf('fuzz') }),
  )
}
