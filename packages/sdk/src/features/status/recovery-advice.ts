// The advice for orderers that have lost data or are recovering. A recovery is advised only on evidence of a loss. Silence is none: the
// silent nodes may be ordering on the other side of a partition, and a recovery that only some orderers start keeps the channel down.

import type { Advice, ChannelNode, ChannelObservation, RemedyStep } from './channel-status.ts'
import { credible, cutOffFrom, differenceOf, isSilent, namesOf, orders, selfOf } from './channel-status.ts'
import { MAX_REPORTED_NAMES } from './limits.ts'
import { isPlainWord, REPORTED_PROBLEMS } from './node-progress.ts'
import { commandStep, whileStopped } from './remedy-steps.ts'

const LATER_MEMBER =
  'if a member was admitted in a block that these nodes lack, they cannot hear its peers; see "State the height of the peers" in the guide "Back up and recover"'
const PRUNED =
  'the nodes that are ahead have pruned the blocks that it lacks; start a node that still has them, or restore a newer backup'
const GUIDE = 'see "Recover from a lost majority" in the guide "Back up and recover"'

/** Returns how many consenters a block needs under BFT, or under a plugin with a majority rule. */
export function quorumOf({ nodes, bft }: ChannelObservation): number {
  return bft?.quorum ?? Math.floor(nodes.filter(orders).length / 2) + 1
}

/** Returns the consenters that say that they have lost blocks or votes, if the others are too few to order without them. */
export function lostQuorum(observation: ChannelObservation): readonly ChannelNode[] {
  const consenters = observation.nodes.filter(orders)
  const lost = consenters.filter(({ problem, hasLostState }) => hasLostState || problem === REPORTED_PROBLEMS.not_consenter)
  return lost.length > spareConsenters(observation) ? lost : []
}

/** Returns how many consenters the channel can do without. One that hides, or says that it only follows, does not lower that below f. */
function spareConsenters(observation: ChannelObservation): number {
  return Math.max(observation.nodes.filter(orders).length - quorumOf(observation), observation.bft?.faults ?? 0)
}

/** Whether the quorum is lost even if as many consenters lie as the channel tolerates. */
function isLossCertain(observation: ChannelObservation): boolean {
  return credible(lostQuorum(observation), observation).length > spareConsenters(observation)
}

/** Returns how to continue if too many consenters say that they have lost data. A recovery makes the others forget their votes too. */
export function lostQuorumAdvice(observation: ChannelObservation): Advice {
  const steps = lossSteps(observation)
  if (isLossCertain(observation)) return { steps }
  const foreign = namesOf(lostQuorum(observation).filter(({ mspId }) => mspId !== observation.mspId)).join(', ')
  return {
    steps: [{ note: `have the loss confirmed by the operators of ${foreign}, because a faulty consenter can claim one` }],
    alternative: [{ note: 'only if orderers have lost data as they say' }, ...steps],
  }
}

/**
 * Whether every consenter that responds lacks blocks that the observing peer has. It got them from one, and reads its height before it asks
 * for theirs.
 */
export function areOrderersBehind(observation: ChannelObservation): boolean {
  const self = selfOf(observation)
  const heard = observation.nodes.filter((node) => orders(node) && !isSilent(node))
  const lacks = (node: ChannelNode): boolean => node.height! < self!.height! && differenceOf(node) === undefined
  return self?.role === 'peer' && heard.length > 0 && heard.every(lacks)
}

/** Returns how the consenters continue after a loss of data. */
export function lossSteps(observation: ChannelObservation): RemedyStep[] {
  const consenters = observation.nodes.filter(orders)
  if (consenters.every(({ hasExternalLog }) => hasExternalLog))
    return [
      { note: "wait while the orderers read their log; if it has lost records, replace it as the plugin's documentation says" },
    ]
  const silent = namesOf(consenters.filter(isSilent))
  if (silent.length === 0) return recoverSteps(observation, namesOf(consenters))
  return [{ note: `${silent.join(', ')} must respond before the channel can be recovered; if their data is destroyed, ${GUIDE}` }]
}

/**
 * Returns the steps that make orderers recover. If the command needs the height of the peers and that is not known, a note replaces them.
 *
 * @param needsHeight whether the orderers cannot find that height out themselves
 */
export function recoverSteps(
  observation: ChannelObservation,
  orderers: readonly string[],
  options: { readonly lost?: readonly string[]; readonly 'set-aside'?: number; readonly 'peer-height'?: number | undefined } = {},
  needsHeight = observation.isSharedWithFabric === true,
): RemedyStep[] {
  const { channel } = observation
  const height = needsHeight ? peerHeight(observation) : options['peer-height']
  if (needsHeight && height === undefined) {
    const task = `find out the greatest height that any peer of any organization has, which the recovery of ${orderers.join(', ')} needs`
    return [
      { note: `${task}${options['set-aside'] ? ` to set the blocks from ${options['set-aside']} on aside` : ''}; ${GUIDE}` },
    ]
  }
  const commands = orderers.map((node) =>
    commandStep('channel recover', { channel, node, ...options, 'peer-height': height }, node),
  )
  const check = { note: `make sure that no peer that is not listed here has more than ${height} blocks; ${LATER_MEMBER}` }
  return [...(needsHeight ? [check] : []), ...whileStopped(orderers, ...commands)]
}

/** Returns the greatest height of the peers, if each member has some, all respond, and none claims more than the observer's organization has. */
function peerHeight({ nodes, mspId, members }: ChannelObservation): number | undefined {
  const peers = nodes.filter(({ role }) => role === 'peer')
  const height = Math.max(0, ...peers.map((peer) => (peer.mspId === mspId ? (peer.height ?? 0) : 0)))
  const isEachSeen = members?.every((member) => peers.some((peer) => peer.mspId === member))
  const claims = [...peers.map((peer) => peer.height ?? Infinity), ...nodes.map(({ recovery }) => recovery?.claim?.height ?? 0)]
  return isEachSeen && height > 0 && claims.every((claim) => claim <= height) ? height : undefined
}

/** Returns the config update that removes a consenter or adds one. Only its own organization has the certificate to add. */
export function consenterStep(channel: string, option: 'add' | 'remove', { name, isNameAmbiguous }: ChannelNode): RemedyStep {
  if (isNameAmbiguous)
    return { note: `to ${option} ${name}, its organization must first give it a name that no organization has` }
  return commandStep('channel update', { channel, [option]: name }, option === 'add' ? name : undefined)
}

/**
 * Returns the recovery that no longer waits for some silent nodes; undefined if the silent consenters are enough to be ordering elsewhere.
 * It gives up a whole organization if none of its nodes responds, or if a command cannot name the silent ones.
 */
function giveUpSteps(observation: ChannelObservation, awaited: readonly string[]): RemedyStep[] | undefined {
  const { nodes } = observation
  // An anchor peer that no list has appears as `ADDRESS@MSPID`, or without its organization if another's orderer reports it.
  const unlisted = awaited.filter((name) => !namesOf(nodes).includes(name))
  const lost = [...Map.groupBy(nodes, ({ mspId }) => mspId)].flatMap(([mspId, own]) => {
    const silent = namesOf(own.filter(isSilent))
    if (!silent.some((name) => awaited.includes(name))) return []
    const hasUnlisted = mspId !== observation.mspId && unlisted.some((name) => name.endsWith(`@${mspId}`) || !name.includes('@'))
    const canName = !hasUnlisted && awaited.length < MAX_REPORTED_NAMES && silent.every(isPlainWord)
    return canName && silent.length < own.length ? silent : `@${mspId}`
  })
  const consenters = nodes.filter(orders)
  if (consenters.filter(isSilent).length >= quorumOf(observation)) return undefined
  const remaining = namesOf(consenters.filter((node) => !isSilent(node) && !lost.includes(`@${node.mspId}`)))
  const note = `only if ${lost.join(', ').replace(/(^| )@/g, '$1the nodes of ')} are stopped for good, or never existed`
  return [{ note }, ...recoverSteps(observation, remaining, { lost })]
}

/** Some orderers that report the same verdict, with what all parts of their advice need. */
interface Waiting {
  readonly observation: ChannelObservation
  readonly orderers: readonly ChannelNode[]
  readonly recovery: NonNullable<ChannelNode['recovery']>
  readonly canOrder: boolean
  /** The consenters that the recovery has not given up. */
  readonly consenters: readonly ChannelNode[]
  /** The steps that withdraw the request, if there is one. */
  readonly cancel: readonly RemedyStep[] | undefined
}

/**
 * Returns how to end the recovery for which some orderers wait in the same way. Their verdict says what they need. This adds what they cannot
 * see: which of those nodes are down, whether the channel orders without them, and what the other consenters are doing.
 */
export function recoveryAdvice(observation: ChannelObservation, orderers: readonly ChannelNode[], canOrder: boolean): Advice {
  const { nodes } = observation
  const recovery = orderers[0]!.recovery!
  const { cause, lost, waitingFor, needsHeight, needsPrunedBlocks } = recovery
  const isLost = ({ name, mspId }: ChannelNode): boolean => lost.includes(name) || lost.includes(`@${mspId}`)
  const consenters = nodes.filter((node) => orders(node) && !isLost(node))
  const cancel = cause === 'requested' ? cancelSteps(observation, orderers) : undefined
  const waiting = { observation, orderers, recovery, canOrder, consenters, cancel }

  const alive = namesOf(nodes.filter((node) => orders(node) && isLost(node) && !isSilent(node)))
  if (cancel !== undefined && alive.length > 0)
    return { steps: cancel, alternative: [{ note: 'only if the nodes that it gives up must never run again' }, { stop: alive }] }
  // Once the rule is satisfied, the plugin waits for the other consenters.
  const awaited = waitingFor.length > 0 || needsHeight ? waitingFor : namesOf(consenters)
  const down = namesOf(nodes.filter((node) => isSilent(node) && awaited.includes(node.name)))
  if (cause === 'empty' && waitingFor.length > 0 && !needsHeight && nodes.every(({ height = 1 }) => height <= 1))
    return newChannelAdvice(waiting, down)
  if (down.length > 0) {
    const steps = [{ start: down }, reconnect(down), { note: `if their data is destroyed, ${GUIDE}` }]
    return { steps, alternative: cancel ?? (canOrder ? undefined : giveUpSteps(observation, awaited)) }
  }
  if (needsPrunedBlocks) return { steps: [{ note: PRUNED }], alternative: withoutPeers(waiting) }
  if (needsHeight) return heightAdvice(waiting)
  return waitingFor.length > 0 ? unreachedAdvice(waiting) : pluginAdvice(waiting)
}

function cancelSteps(observation: ChannelObservation, orderers: readonly ChannelNode[]): RemedyStep[] {
  const { channel, nodes } = observation
  const concerned = credible(orderers, observation).length > 0 ? nodes : orderers
  const requested = namesOf(concerned.filter(({ recovery }) => recovery?.cause === 'requested'))
  const withdraw = requested.map((node) => commandStep('channel recover', { channel, node, cancel: true }, node))
  // At the end of a recovery, the orderers that have just finished it look like ones that have never started it.
  return [
    { note: 'cancel the recovery if status still shows it a few seconds from now' },
    ...whileStopped(requested, ...withdraw),
  ]
}

function reconnect(nodes: readonly string[]): RemedyStep {
  return { note: `make sure that ${nodes.join(', ')} can be reached from the orderers` }
}

/** For empty orderers, when no node that responds has a block. */
function newChannelAdvice({ observation: { channel }, orderers, recovery }: Waiting, down: readonly string[]): Advice {
  const begin = namesOf(orderers).map((node) => commandStep('channel recover', { channel, node, 'peer-height': 1 }, node))
  const condition = { note: 'only if the channel is new, so that no node has a block after the genesis block' }
  const steps = down.length > 0 ? [{ start: down }, reconnect(down)] : [reconnect(recovery.waitingFor)]
  return { steps, alternative: [condition, ...begin] }
}

/** A peer can respond to status and still give the orderers no blocks, or have only those of an abandoned chain. */
function withoutPeers({ observation, recovery, consenters, canOrder, cancel }: Waiting): RemedyStep[] | undefined {
  const peers = namesOf(observation.nodes.filter(({ role, name }) => role === 'peer' && recovery.waitingFor.includes(name)))
  if (canOrder || cancel !== undefined || peers.length === 0) return undefined
  const note = `only if the organizations agree to give up the blocks that only ${peers.join(', ')} may have`
  return [{ note }, ...recoverSteps(observation, namesOf(consenters), { lost: peers })]
}

function heightSteps({ observation, orderers, recovery: { lost } }: Waiting): RemedyStep[] {
  return recoverSteps(observation, namesOf(orderers), { lost }, true)
}

/** For the verdict that asks the operator for the peers' height. */
function heightAdvice(waiting: Waiting): Advice {
  const { observation, orderers, recovery, cancel } = waiting
  const { statedHeight = 0 } = recovery
  // No figure helps an orderer before it has the blocks, and a restart would only interrupt its search for them.
  const self = selfOf(observation)
  if (self?.role === 'peer' && orderers.some(({ height }) => height! < self.height!)) {
    const note = `make sure that ${self.name} can be reached from the orderers, and wait until they have its blocks`
    return { steps: [{ note }], alternative: cancel }
  }
  if (statedHeight === 0) return { steps: heightSteps(waiting), alternative: cancel }
  const named = namesOf(observation.nodes.filter(({ role, height = 0 }) => role === 'peer' && height >= statedHeight))
  const find = { note: `find the peer with ${statedHeight} blocks, and let it connect to the orderers; ${LATER_MEMBER}` }
  return {
    steps: [named.length > 0 ? reconnect(named) : find],
    alternative: [{ note: 'only if no peer has that many' }, ...heightSteps(waiting)],
  }
}

/** For the verdict to wait for nodes of which none is known to be down. */
function unreachedAdvice(waiting: Waiting): Advice {
  const { waitingFor } = waiting.recovery
  if (waiting.observation.nodes.some(({ name }) => waitingFor.includes(name)))
    return { steps: [reconnect(waitingFor)], alternative: withoutPeers(waiting) ?? waiting.cancel }
  // A config may name an anchor peer at which nothing has ever listened. During a migration, the peers do not know the new consenters yet.
  return {
    steps: [reconnect(waitingFor), { note: 'its /readyz has the names of the nodes that it waits for' }],
    alternative: [{ note: 'only if no peer runs there any more' }, ...heightSteps(waiting)],
  }
}

/** For orderers whose plugin has started, and waits for consenters that all respond. */
function pluginAdvice({ observation, orderers, recovery: { lost }, consenters, canOrder, cancel }: Waiting): Advice {
  const finish = (...steps: RemedyStep[]): Advice => ({ steps, alternative: cancel })
  const hasJoined = ({ recovery }: ChannelNode): boolean => recovery?.cause === 'requested' && `${recovery.lost}` === `${lost}`
  const others = namesOf(consenters.filter((node) => !hasJoined(node)))
  if (cancel !== undefined && !canOrder && others.length > 0) {
    const join = [{ note: `let ${others.join(', ')} start the same recovery` }, ...recoverSteps(observation, others, { lost })]
    const hasEvidence = isLossCertain(observation) || areOrderersBehind(observation)
    if (hasEvidence && lost.length === 0) return finish(...join)
    const condition = lost.length === 0 ? 'orderers have lost data' : `${lost.join(', ')} will never run again`
    return { steps: cancel, alternative: [{ note: `only if ${condition}, finish it` }, ...join] }
  }
  const cutOff = cutOffFrom(orderers, consenters)
  if (cutOff.length > 0) return finish({ note: `restore its connection to ${cutOff.join(', ')}` })
  // Restored Raft consenters wait for each other, which ends when all but one have left the channel.
  const restored = consenters.filter(({ recovery, hasLostState }) => hasLostState && recovery?.waitingFor.length === 0)
  const [first, ...rest] = restored
  if (!canOrder || credible(restored, observation).length < 2)
    return finish({ note: 'wait; it continues by itself once the other consenters have no problem' })
  const update = (option: 'add' | 'remove') => rest.map((node) => consenterStep(observation.channel, option, node))
  return finish(...update('remove'), { note: `wait until ${first!.name} is ready` }, ...update('add'))
}
