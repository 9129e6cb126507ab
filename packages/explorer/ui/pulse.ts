import { useEffect, useRef } from 'react'
import type { Pulse } from '../src/routes.ts'
import { ApiError, LIVE, queries, useApi, usePaths } from './api.ts'

/** Polls the channel, and reloads the page's data after a commit, an outage or a restart. */
export function usePulse() {
  const pulse = useApi<Pulse>(`${usePaths().root}/pulse`, LIVE)
  const { height, opening } = pulse.data ?? {}
  const outage = pulse.error && (pulse.error instanceof ApiError ? 'refused' : 'silent')
  const seen = useRef<string>(undefined)
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new height is a reason to reload.
  useEffect(() => {
    const before = seen.current
    seen.current = opening ?? before
    if (before === undefined || outage === 'silent') return
    if (seen.current !== before) {
      queries.removeQueries({ type: 'inactive' })
      void queries.resetQueries({ queryKey: ['immutable'] })
    }
    // Requests in flight are left to finish. On a busy channel, each would otherwise be canceled by the next block.
    void queries.invalidateQueries({ queryKey: ['on-commit'] }, { cancelRefetch: false })
  }, [height, opening, outage])
  return pulse
}
