import { DEFAULT_IN_FLIGHT_CAPACITY } from '@heddle/api/internal/ordering/limits'
import { EnvelopeView } from '@heddle/api/ledger'
import { Envelope } from '@heddle/api/model'
import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { InFlightEnvelopes } from './in-flight-envelopes.ts'

const signature = Buffer.alloc(70, 7)
const view = (payload: string) => new EnvelopeView(Envelope.encode({ payload: Buffer.from(payload), signature }))

describe('envelopes in flight', () => {
  it('finds a duplicate only if all bytes match, not just length and signature', () => {
    const inFlight = new InFlightEnvelopes(DEFAULT_IN_FLIGHT_CAPACITY, manualClock())
    const first = inFlight.add(view('pay 10 to Ann'))
    void first.wait(undefined)
    expect(inFlight.findDuplicate(view('pay 10 to Ann'))).toBe(first)
    expect(inFlight.findDuplicate(view('pay 10 to Bob'))).toBeUndefined()
  })

  it('tracks and removes envelopes with colliding lookup keys separately', () => {
    const inFlight = new InFlightEnvelopes(DEFAULT_IN_FLIGHT_CAPACITY, manualClock())
    const [ann, bob] = [inFlight.add(view('pay 10 to Ann')), inFlight.add(view('pay 10 to Bob'))]
    for (const each of [ann, bob]) void each.wait(undefined)
    inFlight.remove(bob)
    expect(inFlight.findDuplicate(view('pay 10 to Ann'))).toBe(ann)
    inFlight.remove(ann)
    expect([inFlight.count, inFlight.bytes]).toEqual([0, 0])
  })
})
