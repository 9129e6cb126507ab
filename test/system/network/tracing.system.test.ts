// Finds a paused endorser among separate processes: in a client's error, with `heddle tx trace`, and in the spans that reach a collector.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { connect } from '@heddle/client'
import { type Gateway, networkFile } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'
import { HEDDLE } from '../support/processes.ts'
import { keepsFolders } from '../support/settings.ts'

const [ORDERER, GATEWAY, PAUSED] = ['orderer0.orderer', 'peer0.org1', 'peer0.org2']

type Attribute = { key: string; value: { stringValue?: string } }
type Exported = { resourceSpans: { scopeSpans: { spans: { attributes: Attribute[] }[] }[] }[] }

const spans: Record<string, string | undefined>[] = []
const collector = createServer(async (request, response) => {
  for (const { scopeSpans } of ((await json(request)) as Exported).resourceSpans)
    for (const { attributes, ...span } of scopeSpans.flatMap((each) => each.spans))
      spans.push({ ...span, ...Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue])) })
  response.end('{}')
})
const exporting = () => ({
  env: {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    OTEL_BSP_SCHEDULE_DELAY: '100',
  },
})

class TracedNetwork extends NodeProcesses {
  async open(): Promise<void> {
    const module = fileURLToPath(new URL('../support/faults/chaincode.ts', import.meta.url))
    const chaincodes = { kv: { module, version: '1' } }
    await this.define({
      organizations: ['Org1', 'Org2'],
      chaincodeRuntime: 'inline',
      chaincodes,
      ...(await this.assignAddresses()),
    })
    await this.start(ORDERER, ...this.peers)
    await (await this.deployChaincodes()).stop()
  }

  protected override optionsOf() {
    return exporting()
  }
}

let network: TracedNetwork
let gateway: Gateway
const heddle = (args: readonly string[], options?: object) =>
  network.run([process.execPath, HEDDLE, ...args, '--config', network.config], options)
const spanOf = (id: string, name: string, node?: string) =>
  eventually(`the span ${name} of ${node}`, async () => {
    return (
      spans.find((span) => span.name === name && span['heddle.transaction.id'] === id && span['heddle.node'] === node) ?? false
    )
  })

beforeAll(async () => {
  await once(collector.listen(0, '127.0.0.1'), 'listening')
  network = new TracedNetwork(await createNetworkFolder('tracing'), [ORDERER], [GATEWAY, PAUSED])
  await network.open()
  gateway = await connect(networkFile(network.config), { organization: 'Org1', timeouts: { endorse: 4_000 } })
})
afterAll(async () => {
  await gateway?.close()
  await network?.close(keepsFolders)
  collector.close()
})

it("joins the spans of the command and of each peer in one trace, and gives the orderer's span the ID", async () => {
  const { transactionId: id } = JSON.parse(await heddle(['submit', 'kv', 'put', 'key', 'value', '--json'], exporting()))
  const { traceId } = await spanOf(id, 'client endorse')
  for (const peer of [GATEWAY, PAUSED])
    for (const name of ['endorse', 'commit']) expect((await spanOf(id, name, peer)).traceId).toBe(traceId)
  await spanOf(id, 'order', ORDERER)
  expect(await heddle(['tx', 'trace', id])).toMatch(
    /VALID in block \d+\n[\s\S]*peer0.org2 +chaincode kv [\s\S]*orderer0.orderer +order /,
  )
})

it('names a paused endorser', async () => {
  const contract = gateway.contract('kv')
  await eventually('a transaction commits', () => contract.submit('put', 'key', 'value'))
  network.suspend(PAUSED)
  const error = await contract.submit('put', 'key', 'value').catch((error) => error)
  const id = error.data.transactionId
  const printed = await heddle(['tx', 'trace', id]).finally(() => network.resume(PAUSED))
  expect(error.message).toContain(PAUSED)
  expect(printed).toMatch(/peer0.org1 +call endorser peer0.org2 .*\| +(running|[A-Z_]+)\n[\s\S]*no answer from .*peer0.org2/)

  const { spanId } = await spanOf(id, 'gateway endorse', GATEWAY)
  const lastCall = await eventually('both calls are exported', async () => {
    const calls = spans.filter((span) => span.parentSpanId === spanId && span.name === 'call endorser')
    return calls.length >= 2 && calls.at(-1)!
  })
  expect(lastCall['heddle.callee']).toBe(PAUSED)
})

it('says that an ID is unknown', async () => {
  await expect(heddle(['tx', 'trace', '0'.repeat(64)])).rejects.toThrow('is unknown')
})

it('commits while the collector hangs', async () => {
  collector.removeAllListeners('request')
  await eventually('a transaction commits', () => gateway.contract('kv').submit('put', 'key', 'value'))
  expect(await heddle(['submit', 'kv', 'put', 'key', 'value'], exporting())).toContain('did not take the last spans')
  await network.stop(GATEWAY, PAUSED, ORDERER)
  collector.closeAllConnections()
})
