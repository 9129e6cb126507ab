// Brings the network back to health by doing only what its status says, and checks that the status is true.
import { setTimeout as pause } from 'node:timers/promises'
import type { ChannelFinding, ChannelStatus } from '@heddle/sdk/types'
import { HALT_TIMEOUT_MS, Halt } from '../support/halt.ts'
import { checkAdvice, follow } from './advice.ts'
import { summaryOf, TARGETS } from './compare-verdict.ts'
import { isRunning, type Node } from './layout.ts'
import type { OperatorLoad } from './load.ts'
import type { World } from './world.ts'

const POLL_INTERVAL_MS = 200
/** How long the operator takes to read advice that stops a node or runs a command. It follows the advice if that is still the same. */
const READING_TIME_MS = 600
/** How long the operator waits for the effect of advice before it follows the same again, and for nodes to catch up. */
const GRACE_MS = 4_000
/** A status without findings must be followed by commits within this many attempts. */
const COMMIT_ATTEMPTS = 10

/**
 * @throws Halt if the remedies do not lead to a status without findings, or if transactions fail or nodes differ in spite of one
 */
export async function settle(world: World, load: OperatorLoad): Promise<void> {
  const dueAt = new Map<string, number>()
  let failedCommits = 0
  let last = 'no status'
  for (const end = performance.now() + HALT_TIMEOUT_MS; performance.now() < end; await pause(POLL_INTERVAL_MS)) {
    const observer = world.peers[0]!
    if (world.isBusy(observer.name)) continue
    if (!isRunning(observer)) await world.startNodes([observer])
    const status = await world.statusOf(observer)
    if (status === undefined) continue
    if (summaryOf(status) !== last) world.log(`status: ${summaryOf(status)}`)
    last = summaryOf(status)
    if (status.findings.length > 0) failedCommits = 0
    await followFirst(world, status, dueAt)
    if (status.findings.length > 0 || !world.isIdle) continue
    // The admission of an organization may have been lost or set aside.
    await world.retire(world.peers.filter((peer) => world.guests.includes(peer.organization) && !isMember(world, peer)))
    const failures = await Promise.all(TARGETS.map((target) => load.attempt(observer, target)))
    const failure = failures.find((each) => each !== undefined) ?? disagreement(world)
    if (failure === undefined && (await isLevel(world))) {
      world.settled()
      return world.count('settled')
    }
    if (failure === undefined) continue
    if (++failedCommits >= COMMIT_ATTEMPTS) throw new Halt('status', `status has no findings, but: ${failure}`)
    await pause(failedCommits * POLL_INTERVAL_MS)
  }
  const heights = world.nodes.map(({ name }) => `${name} ${world.record.height(name)}`).join(', ')
  const faults = `cut links: ${world.links}; wrong clocks: ${[...world.skews.keys()]}; heights: ${heights}`
  throw new Halt('remedy', `the remedies do not lead to a working channel: ${last}; ${faults}`)
}

/**
 * Follows the first advice that gives the operator something to do.
 *
 * @param dueAt the time from which to follow each piece of advice that status has been giving
 */
async function followFirst(world: World, { findings }: ChannelStatus, dueAt: Map<string, number>): Promise<void> {
  // A height in a command grows with the chain.
  const keyOf = ({ nodes, remedy }: ChannelFinding): string => `${nodes}: ${remedy.replace(/ \d+/g, '')}`
  for (const key of dueAt.keys()) if (!findings.map(keyOf).includes(key)) dueAt.delete(key)
  for (const finding of findings) {
    checkAdvice(world, finding)
    const isQuick = finding.steps.every((step) => 'start' in step || 'note' in step) && finding.kind !== 'recovering'
    if (!dueAt.has(keyOf(finding))) dueAt.set(keyOf(finding), performance.now() + (isQuick ? 0 : READING_TIME_MS))
  }
  for (const finding of findings.filter((each) => dueAt.get(keyOf(each))! <= performance.now())) {
    // A command may wait for a node that is down, and the operator then goes on.
    let isInVain = false
    const following = follow(world, finding).then((hasActed) => {
      isInVain = !hasActed
      if (isInVain) return
      world.log(`followed: ${finding.nodes}: ${finding.remedy}`)
      world.count('advice followed')
      world.count(`advice: ${finding.kind}`)
    })
    await Promise.race([world.track(following), pause(GRACE_MS)])
    if (isInVain) continue
    dueAt.set(keyOf(finding), performance.now() + GRACE_MS)
    return
  }
}

function isMember({ channel }: World, { organization }: Node): boolean {
  return channel.config.membership.mspIds.includes(`${organization}MSP`)
}

/** Compares what the nodes have stored, at the last block of each. */
function disagreement({ record, nodes }: World): string | undefined {
  for (const { name } of nodes) {
    const last = record.height(name) - 1
    const other = nodes.find(
      (each) => (record.hashAt(each.name, last) ?? record.hashAt(name, last)) !== record.hashAt(name, last),
    )
    if (last >= 0 && other !== undefined) return `${name} and ${other.name} have different blocks ${last}`
  }
  return undefined
}

/** Returns whether all nodes reach the height that the first peer has now, within a moment. */
async function isLevel({ record, nodes, peers }: World): Promise<boolean> {
  const height = record.height(peers[0]!.name)
  for (let waited = 0; waited < GRACE_MS; waited += 50) {
    if (nodes.every(({ name }) => record.height(name) >= height)) return true
    await pause(50)
  }
  return false
}
