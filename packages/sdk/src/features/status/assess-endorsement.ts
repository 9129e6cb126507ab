import type { ChaincodeStatus, ChannelFinding, ChannelObservation, EndorsementForecast, RemedyStep } from './channel-status.ts'
import { describeAdvice } from './remedy-steps.ts'

/** Returns the answer for each chaincode. Nothing commits unless the gateway can get transactions ordered and committed. */
export function chaincodeStatuses(forecasts: readonly EndorsementForecast[], canSubmit: boolean): ChaincodeStatus[] {
  return [...Map.groupBy(forecasts, ({ chaincode }) => chaincode)].map(([name, [own, ...collections]]) => ({
    name,
    canCommit: canSubmit && own!.canEndorse,
    collections: collections.map(({ collection, canEndorse }) => ({ name: collection!, canCommit: canSubmit && canEndorse })),
  }))
}

/** Returns one finding for all chaincodes and collections that cannot be endorsed for the same reason. */
export function endorsementFindings(
  forecasts: readonly EndorsementForecast[],
  { observer = '', nodes: all }: ChannelObservation,
): ChannelFinding[] {
  const failing = forecasts.filter(({ canEndorse }) => !canEndorse)
  const broken = new Set(failing.flatMap(({ chaincode, collection }) => (collection === undefined ? chaincode : [])))
  const shown = failing.filter(({ chaincode, collection }) => collection === undefined || !broken.has(chaincode))
  const alike = Map.groupBy(shown, ({ peers, lackCode, codeDown, requiredPeerCount, missingCopies }) =>
    JSON.stringify([peers, lackCode, codeDown, requiredPeerCount, missingCopies]),
  )
  return [...alike.values()].map((same) => {
    const { peers } = same[0]!
    const names = same.map(({ chaincode, collection }) => (collection === undefined ? chaincode : `${chaincode}/${collection}`))
    const [reason, note] = explain(same[0]!, all)
    const steps: RemedyStep[] = [{ note }]
    const nodes = peers.length === 0 ? [observer] : peers
    const problem = `cannot endorse ${names.join(', ')}`
    return { kind: 'cannot_endorse', nodes, problem, reason, steps, remedy: describeAdvice({ steps }), isClaim: false }
  })
}

/** Returns the reason, and what to do. */
function explain(
  { peers, lackCode, codeDown, requiredPeerCount, missingCopies }: EndorsementForecast,
  nodes: ChannelObservation['nodes'],
): [string, string] {
  if (peers.length === 0)
    return [
      'the known peers with valid certificates do not satisfy the endorsement policy',
      'list a peer of each organization that the policy needs, or change the definition',
    ]
  if (lackCode.length > 0)
    return [
      'not installed or not approved',
      `install the package on ${lackCode.join(', ')}, and approve the definition for its organization`,
    ]
  if (codeDown.length > 0)
    return [
      nodes.find(({ name, problem, reason }) => codeDown.includes(name) && !problem && reason)?.reason ?? 'the chaincode is down',
      `start the chaincode's server, or fix the cause in the log of ${codeDown.join(', ')}; code that has failed to load is tried again at its next call`,
    ]
  if (requiredPeerCount !== undefined)
    return [
      `each endorser must send the private data to other member peers, and requiredPeerCount is ${requiredPeerCount}`,
      "start the collection's other peers or restore the connections to them, or lower that number in the definition",
    ]
  if (missingCopies !== undefined)
    return [
      `two member peers must store each private value, and ${missingCopies.join(', ')} cannot`,
      `start ${missingCopies.join(', ')} or restore the connections, or set requireTwoPrivateCopies: false on ${peers.join(', ')}`,
    ]
  return ['the endorsement policy or the gateway needs it', `solve the problem of ${peers.join(', ')}`]
}
