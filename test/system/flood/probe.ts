import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../support/halt.ts'
import { type Approach, type Attack, POLITE, SERVED } from './attack.ts'

/** How long a call that is never answered is watched for a refusal. */
const SILENCE_MS = 300

/**
 * Makes one ordinary call of an attack. With a wrong path, message or certificate, the attack would look like one that the node withstands.
 *
 * @throws Halt unless the node serves or refuses the call as the role deserves
 */
export function probe(attack: Attack, approach: Omit<Approach, 'shape'>): Promise<void> {
  const { listener, role, key } = approach
  const isServed = attack.serves.includes(role)
  return eventually('attacker', `${attack.name} does not reach ${listener} as ${role}`, async () => {
    const connection = await attack.connect({ ...approach, shape: POLITE })
    try {
      const call = await connection.send(attack.request(key, POLITE.bytes))
      const outcome = await (isServed && attack.isNeverAnswered
        ? Promise.race([call.outcome, sleep(SILENCE_MS, SERVED)])
        : call.outcome)
      if (isServed ? outcome !== SERVED : !attack.refusal?.test(outcome)) throw new Error(`the outcome is "${outcome}"`)
    } finally {
      connection.close()
    }
  })
}
