import { expect, it } from 'vitest'
import { measureLinkCut } from '../../testkit/test/link-cut.fixture.ts'
import subject from '../sim/subject.ts'
import { DEFAULTS } from '../src/options.ts'

// The times are virtual, so the result does not depend on the machine.
it.each([
  { nodes: 3, direction: 'both', follower: 0 },
  { nodes: 3, direction: 'from the leader', follower: 1 },
  { nodes: 3, direction: 'to the leader', follower: 0 },
  { nodes: 5, direction: 'both', follower: 3 },
] as const)('no client waits two election timeouts when a link of the leader breaks: %o', async (cut) => {
  const longest = await measureLinkCut(subject, { ...cut, options: {}, duration: 5 * DEFAULTS.electionTimeout })
  expect(longest).toBeGreaterThan(DEFAULTS.heartbeat)
  expect(longest).toBeLessThan(2 * DEFAULTS.electionTimeout)
})
