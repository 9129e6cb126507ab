import type { Membership } from '@heddle/api/identity'
import { SerializedIdentity } from '@heddle/api/model'
import type { RemoteNode } from '@heddle/api/transport'
import { systemClock } from '@heddle/api/utilities'
import { serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import type { KnownNode, MspAdmissionDeps } from '@heddle/sdk/testing'
import { MspAdmission } from '@heddle/sdk/testing'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { RawClient } from '../test/support/raw-client.fixture.ts'
import { type TestIdentity, TestNetwork } from '../test/support/tcp.fixture.ts'
import { FrameType } from './frame.ts'
import { MAX_CONNECTIONS_PER_NODE_LANE } from './limits.ts'
import type { TcpTransport } from './tcp-transport.ts'

const EMPTY = new Uint8Array(0)
const SERVER: KnownNode = { name: 'server', mspId: 'HostMSP', role: 'peer' }

let network: TestNetwork
beforeEach(() => {
  network = new TestNetwork(['HostMSP', 'VictimMSP', 'MalloryMSP'])
})
afterEach(() => network.stop())

/** Returns a membership in which each MSP trusts the CAs of the given organizations. */
function trusting(roots: Record<string, readonly string[]>): Membership {
  return network.provider.createMembership(
    Object.entries({ ...roots, HostMSP: ['HostMSP'] }).map(([mspId, owners]) =>
      mspConfig({ mspId, roots: owners.map((owner) => network.authority(owner).certificate) }),
    ),
  )
}

/** Returns the admission of a node whose data folder has only its own organization. */
function admissionOf(
  channels: Record<string, Membership>,
  nodes: Record<string, readonly KnownNode[]>,
  rest: Partial<MspAdmissionDeps> = {},
): MspAdmission {
  const all = { server: [SERVER], ...nodes } as typeof nodes
  const admission = new MspAdmission({ clock: systemClock, base: trusting({}), nodes: (name) => all[name] ?? [], ...rest })
  for (const [channel, membership] of Object.entries(channels)) admission.setChannel(channel, membership)
  return admission
}

const describeCaller = ({ name, identity }: RemoteNode): string => `${name} of ${SerializedIdentity.decode(identity).mspid}`

/** Starts a node that answers with who the caller is. */
async function serve(admission: MspAdmission): Promise<TcpTransport> {
  const server = await network.node('server', { mspId: 'HostMSP', admission })
  for (const channel of ['shared', 'private']) server.onRequest('who', channel, async (from) => Buffer.from(describeCaller(from)))
  return server
}

/** Calls as a given identity, and states its MSP unless `mspId` is undefined. */
async function callAs({ credentials }: TestIdentity, mspId: string | undefined, channel: string): Promise<string> {
  const raw = await RawClient.connect(network.nodes.get('server')!.address!, credentials)
  raw.hello('server', { mspId: mspId! })
  if (!(await raw.handshakeSucceeded())) return `${await raw.byeReason()}`
  raw.route('who', channel)
  const response = await raw.request(1)
  raw.socket.destroy()
  return /NO_MEMBER/.exec(response)?.[0] ?? response
}

describe("when a member adds another's CA to its MSP and lists that organization's names", () => {
  const claim = (name: string): KnownNode => ({ name, mspId: 'MalloryMSP', role: 'peer' })
  const attacked = () => ({
    shared: trusting({ MalloryMSP: ['MalloryMSP', 'VictimMSP'], VictimMSP: ['VictimMSP'] }),
    private: trusting({ VictimMSP: ['VictimMSP'] }),
  })
  const lists = { alice: [claim('alice')], a: [claim('a'), { name: 'a@VictimMSP', mspId: 'VictimMSP', role: 'peer' } as const] }

  it.each(['shared', 'private'])('callers keep the MSP that they state on channel %s', async (channel) => {
    await serve(admissionOf(attacked(), lists))
    expect(await callAs(network.enroll('VictimMSP', 'alice', 'client'), 'VictimMSP', channel)).toBe(
      'VictimMSP/alice of VictimMSP',
    )
    expect(await callAs(network.enroll('VictimMSP', 'a'), 'VictimMSP', channel)).toBe('a@VictimMSP of VictimMSP')
  })

  it('a transport states its MSP', async () => {
    await serve(admissionOf(attacked(), lists))
    const a = await network.node('a', { mspId: 'VictimMSP' })
    const response = await a.request({ to: 'server', service: 'who', channel: 'shared' }, EMPTY)
    expect(Buffer.from(response).toString()).toBe('a@VictimMSP of VictimMSP')
  })

  it('a caller that states no MSP is refused', async () => {
    await serve(admissionOf(attacked(), lists))
    expect(await callAs(network.enroll('VictimMSP', 'a'), undefined, 'private')).toBe('PROTOCOL')
  })

  it('it cannot state the MSP of the other, nor call on a channel that it is not in', async () => {
    await serve(admissionOf(attacked(), lists))
    const mallory = network.enroll('MalloryMSP', 'a')
    expect(await callAs(mallory, 'VictimMSP', 'shared')).toBe('IDENTITY_NOT_TRUSTED')
    expect(await callAs(mallory, 'UnknownMSP', 'shared')).toBe('IDENTITY_UNKNOWN_MSP')
    expect(await callAs(mallory, 'MalloryMSP', 'private')).toBe('NO_MEMBER')
  })

  it("a call to its entry does not reach the other's node", async () => {
    const membership = trusting({ MalloryMSP: ['MalloryMSP', 'HostMSP'], VictimMSP: ['VictimMSP'] })
    const nodes = { server: [SERVER, claim('server@MalloryMSP')] }
    const server = await network.node('server', {
      mspId: 'HostMSP',
      admission: admissionOf({ shared: membership }, nodes),
    })
    server.onRequest('who', 'shared', async () => EMPTY)
    const caller = await network.node('a', {
      mspId: 'VictimMSP',
      admission: admissionOf({ shared: membership }, nodes),
      addressesOf: () => [server.endpoint!],
      limits: { initialBackoff: 0, maxBackoff: 0 },
    })
    const route = { service: 'who', channel: 'shared' }
    for (let i = 0; i < 3; i++)
      await expect(caller.request({ ...route, to: 'server@MalloryMSP' }, EMPTY)).rejects.toMatchObject({
        data: { reason: 'WRONG_NAME' },
      })
    expect(await caller.request({ ...route, to: 'server' }, EMPTY)).toHaveLength(0)
  })
})

describe('organizations that share a CA', () => {
  it('keep their own nodes', async () => {
    const shared = trusting({ FirstMSP: ['VictimMSP'], SecondMSP: ['VictimMSP'] })
    const nodes = {
      first: [{ name: 'first', mspId: 'FirstMSP', role: 'peer' } as const],
      second: [{ name: 'second', mspId: 'SecondMSP', role: 'peer' } as const],
    }
    await serve(admissionOf({ shared }, nodes))
    for (const [{ name, mspId }] of Object.values(nodes) as [KnownNode][])
      expect(await callAs(network.enroll('VictimMSP', name), mspId, 'shared')).toBe(`${name} of ${mspId}`)
  })
})

describe("when another channel gives an organization's MSP ID to an impostor", () => {
  const nodes = { a: [{ name: 'a', mspId: 'VictimMSP', role: 'peer' } as const] }
  const channels = () => ({ shared: trusting({ VictimMSP: ['MalloryMSP'] }), private: trusting({ VictimMSP: ['VictimMSP'] }) })

  /** Starts a node named `a` with a certificate from the given CA. It records the channels on which it receives anything. */
  async function nodeA(issuer: string) {
    const enrolled = network.enroll(issuer, 'a')
    const who = { ...enrolled, identity: serializeIdentity('VictimMSP', enrolled.certificate) }
    const transport = network.transport('a', who, { listen: { host: '127.0.0.1', port: 0 } })
    const heard: string[] = []
    for (const channel of ['shared', 'private']) {
      transport.onMessage('echo', channel, () => void heard.push(channel))
      transport.onRequest('echo', channel, async () => Buffer.from(issuer))
    }
    await transport.start()
    return { address: transport.endpoint!, heard }
  }

  it("each channel's calls and messages reach the node that this channel accepts", async () => {
    const [impostor, real] = [await nodeA('MalloryMSP'), await nodeA('VictimMSP')]
    const caller = await network.node('server', {
      mspId: 'HostMSP',
      admission: admissionOf(channels(), nodes),
      addressesOf: () => [impostor.address, real.address],
    })
    const route = (channel: string) => ({ to: 'a', service: 'echo', channel })
    // This message is queued while the connection to the impostor is made.
    caller.send(route('private'), EMPTY)
    const responses = await Promise.all(['private', 'shared'].map((channel) => caller.request(route(channel), EMPTY)))
    expect(responses.map((each) => Buffer.from(each).toString())).toEqual(['VictimMSP', 'MalloryMSP'])
    for (const channel of ['private', 'shared']) caller.send(route(channel), EMPTY)
    await vi.waitFor(() => expect([impostor.heard, real.heard]).toEqual([['shared'], ['private']]), { timeout: 60_000 })
  })

  it('the channels share a connection again once they agree', async () => {
    const [impostor, real] = [await nodeA('MalloryMSP'), await nodeA('VictimMSP')]
    const admission = admissionOf(channels(), nodes)
    const addressesOf = () => [impostor.address, real.address]
    const caller = await network.node('server', { mspId: 'HostMSP', admission, addressesOf })
    const call = async () => Buffer.from(await caller.request({ to: 'a', service: 'echo', channel: 'private' }, EMPTY)).toString()
    expect(await call()).toBe('VictimMSP')
    admission.setChannel('private', trusting({ VictimMSP: ['VictimMSP', 'MalloryMSP'] }))
    expect(await call()).toBe('MalloryMSP')
  })

  it("the impostor's connections do not evict those of the real node", async () => {
    const server = await serve(admissionOf(channels(), nodes))
    const connect = async (issuer: string): Promise<RawClient> => {
      const raw = await RawClient.connect(server.endpoint!, network.enroll(issuer, 'a').credentials)
      raw.hello('server', { mspId: 'VictimMSP' })
      await raw.handshakeSucceeded()
      return raw
    }
    const real = await connect('VictimMSP')
    for (let i = 0; i <= MAX_CONNECTIONS_PER_NODE_LANE; i++) await connect('MalloryMSP')
    real.send(FrameType.PING, 0, 1)
    expect(await real.frame(FrameType.PONG)).toBeDefined()
  })
})
