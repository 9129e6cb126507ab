import { BlockRefused } from '@heddle/api/dissemination'
import { RECOVERY_RETRY_INTERVAL_MS, RECOVERY_WARNING_INTERVAL_MS } from '@heddle/api/internal/ordering/limits'
import { Block } from '@heddle/api/ledger'
import type { Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { backoffDelay, sleep } from '@heddle/api/utilities'
import { checkBlockSignatures } from '../../../channel/block/block-acceptance.ts'
import { tipOf } from '../block-assembly.ts'
import { intactNodes, type LongestChainDeps, probeAll } from './longest-chain.ts'

export interface AbandonedChainDeps extends LongestChainDeps {
  /** Returns the channel's orderers. */
  readonly members: () => readonly string[]
  readonly consenter: Pick<Consenter, 'generationOf'>
}

/**
 * Halts a starting orderer whose last blocks a recovery has given up. The survivors have reused their numbers, so no peer may receive them.
 *
 * The evidence is the first block in which another chain differs. Unlike that chain's tip, it is in this orderer's format and has a signature
 * that it can check, whatever the channel has become since. Each node is asked until it answers or the chain grows.
 *
 * Such a block proves that a recovery took place, but the operators may have undone it since. Other organizations' peers can keep the block
 * forever, so only orderers and this organization's peers are asked.
 */
export async function haltIfAbandoned(deps: AbandonedChainDeps, signal: AbortSignal): Promise<void> {
  const { channel, chain, consenter, environment, members, mspIdOf, nodes } = deps
  const { tip, config } = chain
  if (consenter.generationOf?.(config.ordering, tip) === undefined) return
  const { self } = environment.transport
  const isOwn = (node: string): boolean => mspIdOf(node) === mspIdOf(self)
  let pending = [...new Set([...members(), ...nodes().filter(isOwn)])].filter((node) => node !== self)
  for (let retry = 0; !signal.aborted && chain.tip.number === tip.number; retry++) {
    const findings = await probeAll(deps, pending, signal)
    for (const [i, finding] of findings.entries()) {
      if (finding.kind !== 'contradicts' || finding.first === undefined || !(await replaces(deps, finding.first))) continue
      // An orderer that is still recovering may have fetched the block from such a peer.
      if ((await intactNodes(deps, [pending[i]!], signal)).length === 0) {
        findings[i] = { kind: 'silent' }
        continue
      }
      const { block } = finding
      const command = `heddle channel recover --channel ${channel}`
      const message =
        `channel ${channel} was recovered without this orderer, and ${pending[i]} has other blocks from ${block} on; ` +
        `if the organizations agree that its chain continues, stop this orderer and run \`${command} --node ${self} --set-aside ${block}\`; ` +
        'otherwise stop that node, and restart this orderer'
      return chain.halt(new OrderError('ORDER_CHAIN_DIVERGED', message, { channel, block }))
    }
    pending = pending.filter((_, i) => findings[i]!.kind === 'silent')
    if (pending.length === 0) return
    await sleep(environment.clock, backoffDelay(retry, RECOVERY_RETRY_INTERVAL_MS, RECOVERY_WARNING_INTERVAL_MS), signal)
  }
}

/** Returns whether another node's block comes from a later recovery than this orderer's tip. */
async function replaces({ chain, consenter, provider }: AbandonedChainDeps, theirs: Block): Promise<boolean> {
  const { config, epoch, tip } = chain
  if (theirs.number <= epoch.number) return false
  try {
    // The probe has checked the signature under the config of that time, but a key that was revoked since must not stop this orderer.
    const verified = await checkBlockSignatures(theirs, config, provider)
    const [own = 0, other = 0] = [tip, tipOf(verified)].map((each) => consenter.generationOf?.(config.ordering, each))
    return other > own
  } catch (error) {
    if (error instanceof BlockRefused) return false
    throw error
  }
}
