/** `npm run test:gossip`: ten peers in three organizations; leaders are killed, peers restarted, one added. */
import { Checks } from '../support/checks.ts'
import { leaderCrash } from './leader-crash.ts'
import { tenPeers } from './ten-peers.ts'

const checks = new Checks()
await tenPeers(checks)
await leaderCrash(checks)
checks.end()
