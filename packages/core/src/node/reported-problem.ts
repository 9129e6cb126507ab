/** The parts of a channel's status that can show a problem, on a peer or an orderer. */
interface ChannelCondition {
  readonly halted: { readonly code: string } | undefined
  readonly damage: string | undefined
  readonly notReadyReason?: string | undefined
  readonly catchingUp?: object | undefined
}

/** Returns what a node tells other members about its worst problem. Error messages stay private, since they name paths and backends. */
export function reportedProblem({ halted, damage, notReadyReason, catchingUp }: ChannelCondition): string | undefined {
  if (halted !== undefined) return `halted (${halted.code})`
  if (damage !== undefined) return 'damaged block'
  if (notReadyReason !== undefined) return 'cannot order'
  return catchingUp === undefined ? undefined : 'catching up'
}
