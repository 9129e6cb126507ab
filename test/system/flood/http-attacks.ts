// These write HTTP/1.1 by hand, because Node's client cannot pipeline requests.
import { signLow } from '../../../bench/gateway/transaction-bytes.ts'
import { createToken } from '../../../packages/ca/src/identity/token.ts'
import {
  type Approach,
  type Attack,
  CHAINCODE,
  CHANNEL,
  closeOf,
  dial,
  KIB,
  MEMBERS,
  MIB,
  OpenCalls,
  padding,
  ROLES,
  SERVED,
  TOKEN,
  write,
  writePieces,
} from './attack.ts'
import { MAX_RESPONSE_BYTES, STORED_BYTES } from './requests.ts'

const IN_CHANNEL = `/channels/${CHANNEL}`
const IN_CHAINCODE = `${IN_CHANNEL}/chaincodes/${CHAINCODE}`

type Authorize = (approach: Approach, request: { method: string; uri: string; body: Uint8Array }) => string

const bearer: Authorize = ({ role }) => `Bearer ${role === 'outsider' ? TOKEN.toUpperCase() : TOKEN}`
const signature: Authorize = ({ key }, request) => createToken(key.certificate, request, (message) => signLow(message, key.key))
const guess: Authorize = () => `Basic ${btoa('nobody:secret')}`

/** The request is the body of a POST, or a header of a GET. */
function http(method: 'GET' | 'POST', uri: string, authorize = bearer, headers = ''): Attack['connect'] {
  return async (approach) => {
    const { port, shape } = approach
    const socket = await dial(approach)
    const closed = closeOf(socket)
    const calls = new OpenCalls(closed)
    if (shape.manner !== 'unread')
      socket.on('data', (data: Buffer) => {
        for (const [, status] of data.toString('latin1').matchAll(/HTTP\/1\.1 (\d+)/g))
          calls.settle(Number(status) < 300 ? SERVED : `HTTP ${status}`)
      })
    return {
      closed,
      close: () => socket.destroy(),
      async send(body) {
        const { outcome } = calls.add()
        const head = `${method} ${uri} HTTP/1.1\r\nhost: 127.0.0.1:${port}\r\n${headers}authorization: ${authorize(approach, { method, uri, body })}\r\n`
        if (method === 'GET') await writePieces(socket, Buffer.from(`${head}padding: ${body}\r\n\r\n`), shape)
        else {
          await write(socket, Buffer.from(`${head}content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n`))
          await writePieces(socket, body, shape)
        }
        // The next request would complete this one.
        if (shape.manner === 'incomplete') await closed
        return { outcome, cancel: () => socket.destroy() }
      },
    }
  }
}

const json = (value: object): Buffer => Buffer.from(JSON.stringify(value))

const get = (uri: string) => ({
  connect: http('GET', uri),
  request: (_: unknown, bytes: number) => padding(bytes),
  maxBytes: 7 * KIB,
})
const post = (uri: string, authorize?: Authorize) => ({
  connect: http('POST', uri, authorize),
  request: (_: unknown, bytes: number) => json({ args: [`${padding(bytes)}`] }),
})

const rest = { listeners: ['rest'], serves: MEMBERS, refusal: /^HTTP 401/, maxBytes: MIB - KIB } as const
const explorer = { ...rest, listeners: ['explorer'] } as const
const ca = { listeners: ['ca'], serves: [], refusal: /^HTTP 40[13]/, maxBytes: 127 * KIB } as const
const operations = { listeners: ['operations'], serves: ROLES } as const

export const HTTP_ATTACKS: readonly Attack[] = [
  { name: 'evaluate', ...rest, ...post(`${IN_CHAINCODE}/evaluate/ignore`) },
  { name: 'submit', ...rest, ...post(`${IN_CHAINCODE}/submit/ignore`) },
  {
    name: 'responses',
    ...rest,
    ...post(`${IN_CHAINCODE}/evaluate/fill`),
    request: (_, bytes) => json({ args: [`${bytes}`] }),
    maxBytes: MAX_RESPONSE_BYTES,
  },
  // Unlike those of the other attacks, these transactions change the state.
  {
    name: 'commits',
    ...rest,
    ...post(`${IN_CHAINCODE}/submit/put`),
    request: (_, bytes) => json({ args: [`${bytes}`] }),
    maxBytes: STORED_BYTES,
  },
  { name: 'events', ...rest, ...get(`${IN_CHAINCODE}/events?startBlock=0`) },
  { name: 'status', ...rest, ...get(`${IN_CHANNEL}/transactions/${'0'.repeat(64)}/status`), isNeverAnswered: true },
  { name: 'transactions', ...explorer, ...get(`/api${IN_CHANNEL}/transactions`) },
  { name: 'page', ...explorer, ...get('/'), serves: ROLES },
  { name: 'info', ...ca, ...post('/api/v1/cainfo'), serves: ROLES },
  { name: 'enroll', ...ca, ...post('/api/v1/enroll', guess) },
  { name: 'signed', ...ca, ...post('/api/v1/gencrl', signature) },
  { name: 'metrics', ...operations, ...get('/metrics') },
  // Node would answer this header by itself.
  { name: 'expectation', ...operations, ...get('/readyz'), connect: http('GET', '/readyz', bearer, 'expect: more\r\n') },
  { name: 'readiness', ...operations, ...get('/readyz') },
  // Only the orderer's own administrators get past the TLS handshake.
  {
    name: 'join',
    listeners: ['admin'],
    ...post('/participation/v1/channels'),
    serves: [],
    refusal: /^closed|^HTTP 403/,
    maxBytes: 99 * MIB,
  },
]
