/** Options for `firstResponse`. */
export interface FailoverOptions<Node, Result> {
  /** The nodes, in the order in which they are tried. */
  readonly nodes: readonly Node[]
  /**
   * Sends the request to a node. It calls `onUnresponsive` if the node misses heartbeats; the node may still respond
   * afterward.
   */
  readonly request: (node: Node, onUnresponsive: () => void) => Promise<Result>
  /**
   * Handles a failure. Return to try further nodes, or throw to fail the entire call.
   *
   * @param othersInFlight whether the request to another node may still succeed
   */
  readonly failed: (error: unknown, node: Node, othersInFlight: boolean) => void
}

/**
 * Tries nodes in order, failing over as soon as one fails or becomes unresponsive. The first response wins, even if it
 * comes from a node that was unresponsive.
 *
 * @returns undefined if all nodes failed
 */
export function firstResponse<Node, Result extends object>(options: FailoverOptions<Node, Result>): Promise<Result | undefined> {
  const { nodes, request, failed } = options
  return new Promise((resolve, reject) => {
    let next = 0
    let inFlight = 0
    let isSettled = false
    const proceed = (): void => {
      if (isSettled) return
      if (next === nodes.length) {
        if (inFlight === 0) resolve(undefined)
        return
      }
      const node = nodes[next++]!
      let hasProceeded = false
      const failOver = (): void => {
        if (hasProceeded) return
        hasProceeded = true
        proceed()
      }
      inFlight++
      request(node, failOver).then(
        (result) => {
          isSettled = true
          resolve(result)
        },
        (error: unknown) => {
          inFlight--
          if (isSettled) return
          try {
            failed(error, node, inFlight > 0)
          } catch (outcome) {
            isSettled = true
            reject(outcome)
            return
          }
          if (hasProceeded) finish()
          else failOver()
        },
      )
    }
    /** Resolves if the last request in flight has failed and no nodes are left. */
    const finish = (): void => {
      if (inFlight === 0 && next === nodes.length) resolve(undefined)
    }
    proceed()
  })
}
