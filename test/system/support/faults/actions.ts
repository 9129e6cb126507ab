import { setTimeout as pause } from 'node:timers/promises'
import type { NodeProcesses } from '../node-processes.ts'
import type { Load } from './load.ts'

/** One move of a scenario. */
export type Action<Network = NodeProcesses> =
  /** Calls this method of {@link NodeProcesses} with these nodes. */
  | readonly ['kill' | 'stop' | 'start' | 'launch' | 'ready' | 'suspend' | 'resume', ...string[]]
  /** Waits for this many more acknowledgments, or milliseconds. */
  | readonly ['acknowledge' | 'pause', number]
  /** Anything else, such as a fault of another system. */
  | ((network: Network) => Promise<unknown>)

/** Performs actions one after the other. */
export async function perform<Network extends NodeProcesses>(
  actions: readonly Action<Network>[],
  network: Network,
  load?: Load,
): Promise<void> {
  for (const action of actions) {
    if (typeof action === 'function') await action(network)
    else if (isWait(action)) await (action[0] === 'pause' ? pause(action[1]) : load!.more(action[1]))
    else await network[action[0]](...(action.slice(1) as string[]))
  }
}

const isWait = (action: readonly unknown[]): action is readonly ['acknowledge' | 'pause', number] => typeof action[1] === 'number'
