import { expect, it } from 'vitest'
import { measureLinkCut } from '../../testkit/test/link-cut.fixture.ts'
import subject from '../sim/subject.ts'
import { DEFAULT_TIMEOUTS } from '../src/index.ts'

const { roundTimeout } = DEFAULT_TIMEOUTS

// The times are virtual, so the result does not depend on the machine.
it.each(['both', 'from the leader'] as const)(
  'no client waits three round timeouts when a link of the leader breaks: %s',
  async (direction) => {
    const longest = await measureLinkCut(subject, { nodes: 4, direction, follower: 1, options: {}, duration: 4 * roundTimeout })
    expect(longest).toBeLessThan(3 * roundTimeout)
  },
)
